version: 1
name: ring-future-heartbeat
description: future heartbeat
seeds: 2
duration: 2m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16}}
timeline:
  - {at: 5s, id: planted, clock: {nodes: node-3, offset: 24h}}
  - {at: 30s, crash: node-3}
  - {at: 60s, forget: node-3}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {ring.gone: count == 0}

version: 1
name: ring-clock
description: clock offset
seeds: 2
duration: 3m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16}}
timeline:
  - {at: 10s, id: planted, clock: {nodes: node-3, offset: -90s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {ring.unhealthy: count == 0}

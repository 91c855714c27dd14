version: 1
name: ring-partition
description: partition
seeds: 2
duration: 3m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16}}
timeline:
  - {at: 10s, id: planted, partition: {nodes: node-3}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {ring.unhealthy: count == 0}

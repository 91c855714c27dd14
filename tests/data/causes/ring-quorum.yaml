version: 1
name: ring-quorum
description: instances down
seeds: 2
duration: 3m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16}}
timeline:
  - {at: 10s, id: planted, crash: {nodes: [node-2, node-3]}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}

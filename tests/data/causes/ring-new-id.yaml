version: 1
name: ring-new-id
description: new instance ID
seeds: 2
duration: 4m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16}}
timeline:
  - {at: 10s, id: planted, restart: {nodes: node-3, name: new, instance_id: new, address: new, delay: 5s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}

version: 1
name: ring-heartbeat-timeout
description: short heartbeat timeout
seeds: 2
duration: 2m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16, heartbeat_timeout: 15s}}
timeline:
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {ring.unhealthy: count == 0}

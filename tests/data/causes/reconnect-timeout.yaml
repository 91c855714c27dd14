version: 1
name: reconnect-timeout
description: reconnect timeout
seeds: 4
duration: 3m
cluster: {preset: serf-lan, nodes: 16, config: {reconnect_timeout: 20s}}
timeline:
  - {at: 5s, for: 110s, partition: {nodes: [node-01, node-02, node-03, node-04]}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}

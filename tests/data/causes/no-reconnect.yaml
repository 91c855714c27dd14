version: 1
name: no-reconnect
description: no reconnect
seeds: 4
duration: 3m
cluster: {preset: memberlist-lan, nodes: 16}
timeline:
  - {at: 5s, for: 100s, partition: {nodes: [node-01, node-02, node-03, node-04]}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}

version: 1
name: slow-node
description: slow node
seeds: 4
duration: 60s
cluster: {preset: memberlist-lan, nodes: 16, config: {disable_tcp_pings: true}}
timeline:
  - {at: 5s, for: 45s, id: planted, slow: {nodes: node-03, service: 2s}}
  - {at: 4s, for: 2s, id: distraction, pause: node-09}

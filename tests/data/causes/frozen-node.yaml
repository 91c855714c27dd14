version: 1
name: frozen-node
description: frozen node
seeds: 4
duration: 40s
cluster: {preset: memberlist-lan, nodes: 16}
timeline:
  - {at: 5s, for: 15s, id: planted, pause: node-03}
  - {at: 3s, id: distraction, crash: node-13}

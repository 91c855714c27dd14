version: 1
name: no-relaying
description: no relaying
seeds: 4
duration: 30s
cluster: {preset: memberlist-lan, nodes: 32}
timeline:
  - {at: 5s, broadcast: {nodes: node-00}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}

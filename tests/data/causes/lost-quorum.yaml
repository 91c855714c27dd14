version: 1
name: lost-quorum
description: lost quorum
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 1}}
timeline:
  - {at: 5s, id: planted, crash: followers}
  - {at: 3s, id: distraction, crash: node-5}

version: 1
name: stopped-leader
description: stopped leader
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 1}}
timeline:
  - {at: 5s, id: planted, crash: leader}
  - {at: 3s, id: distraction, crash: node-5}

version: 1
name: lost-lock
description: partition
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}
locks: {job: {nodes: [node-3, node-4]}}
timeline:
  - {at: 5s, id: planted, block: {nodes: node-3, port: gossip}}
  - {at: 3s, id: distraction, crash: node-5}

version: 1
name: unaware-holder
description: unaware holder
seeds: 2
duration: 70s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}
locks: {job: {nodes: [node-3, node-4]}}
timeline:
  - {at: 5s, id: planted, partition: holder}
  - {at: 3s, id: distraction, crash: node-5}

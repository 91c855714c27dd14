version: 1
name: isolated-nomad-client
description: isolated client
seeds: 2
duration: 60s
cluster: {preset: nomad, nodes: 6, nomad: {servers: 3, writers: 0}}
timeline:
  - {at: 25s, id: planted, partition: node-3}
  - {at: 3s, id: distraction, crash: node-5}

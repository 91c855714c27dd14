version: 1
name: nomad
seeds: 2
duration: 60s
cluster: {preset: nomad, nodes: 5, nomad: {servers: 3, writers: 0}}
network: {latency: 2ms, loss: 1%}
timeline:
  - {at: 2s, crash: leader}
  - {at: 25s, partition: node-3}

version: 1
name: consul-wan
seeds: 2
duration: 90s
cluster:
  preset: consul-lan
  coordinates: false
  groups:
    - {name: east, nodes: 3, labels: {datacenter: dc1}}
    - {name: west, nodes: 1, labels: {datacenter: dc2}}
  consul: {servers: [east, west], writers: 0}
network: {latency: 2ms, loss: 1%}
timeline:
  - {at: 2s, crash: east-2}
  - {at: 5s, for: 60s, partition: {nodes: {datacenter: dc2}}}

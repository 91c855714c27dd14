version: 1
name: serf
seeds: 2
duration: 30s
cluster: {preset: serf-lan, nodes: 6}
network: {latency: 2ms, loss: 5%}
timeline:
  - {at: 1s, user-event: {nodes: node-0, name: deploy}}
  - {at: 2s, query: {nodes: node-1, name: load}}
  - {at: 4s, for: 12s, partition: node-3}
  - {at: 6s, crash: node-5}
  - {at: 20s, leave: node-4}

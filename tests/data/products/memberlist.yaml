version: 1
name: memberlist
seeds: 2
duration: 30s
cluster: {preset: memberlist-lan, nodes: 6, config: {pass_on: true}}
network: {latency: 2ms, loss: 5%}
timeline:
  - {at: 1s, update: {nodes: node-0, meta_bytes: 64}}
  - {at: 2s, broadcast: {nodes: node-1}}
  - {at: 3s, send: {nodes: node-1, to: node-2, by: stream}}
  - {at: 4s, for: 12s, pause: node-3}
  - {at: 6s, crash: node-5}
  - {at: 20s, leave: node-4}

version: 1
name: blocked-rpc
description: blocked RPC port
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 1}}
timeline:
  - {at: 5s, for: 20s, id: planted, block: {nodes: node-3, port: rpc}}
  - {at: 3s, id: distraction, crash: node-5}

version: 1
name: hanging-rpc
description: hanging RPC
seeds: 2
duration: 50s
cluster: {preset: consul-lan, nodes: 9, consul: {servers: 3}}
timeline:
  - {at: 5s, id: planted, crash: {nodes: {nodes: followers, pick: 1}, kind: host}}
  - {at: 3s, id: distraction, loss: {between: [node-4, node-5], probability: 30%}}

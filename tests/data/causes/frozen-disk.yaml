version: 1
name: frozen-disk
description: stuck disk
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 1}}
timeline:
  - {at: 5s, for: 20s, id: planted, disk: {nodes: leader}}
  - {at: 3s, id: distraction, delay: {nodes: servers, latency: 5ms}}

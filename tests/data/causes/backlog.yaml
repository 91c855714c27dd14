version: 1
name: backlog
description: gossip queue backlog
seeds: 4
duration: 90s
cluster: {preset: memberlist-lan, nodes: 48, config: {enable_compression: false}}
timeline:
  - {at: 2s, id: planted, update: {nodes: all, meta_bytes: 512}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}

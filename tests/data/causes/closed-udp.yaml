version: 1
name: closed-udp
description: closed UDP port
seeds: 4
duration: 40s
cluster: {preset: memberlist-lan, nodes: 16, config: {disable_tcp_pings: true}}
timeline:
  - {at: 5s, id: planted, block: {nodes: node-03}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}
thresholds: {false_positives.episodes: count == 0}

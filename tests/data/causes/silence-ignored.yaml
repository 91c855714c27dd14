version: 1
name: silence-ignored
description: closed UDP port
seeds: 4
duration: 90s
cluster: {preset: alertmanager, nodes: 3, config: {group_wait: 5s}}
timeline:
  - {at: 0s, id: planted, block: {nodes: node-0, protocol: udp}}
  - {at: 5s, silence: {nodes: node-2}}
  - {at: 6s, alert: {silenced: true}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}

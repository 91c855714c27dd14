version: 1
name: wrong-key
description: wrong key
seeds: 4
duration: 40s
cluster: {preset: memberlist-lan, nodes: 16, encryption: v1}
timeline:
  - {at: 5s, id: planted, set-config: {nodes: node-03, config: {encryption: {keys: [1], primary: 1}}, by: live}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}
thresholds: {partition_deaths: count == 0}

version: 1
name: leader-failed-in-gossip
description: leader failed in gossip
seeds: 2
duration: 50s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 1}}
timeline:
  - {at: 5s, id: planted, block: {nodes: leader, port: gossip}}
  - {at: 3s, id: distraction, loss: {between: [node-4, node-5], probability: 30%}}
thresholds: {writes.outage: max < 1s}

version: 1
name: blip-before-broadcast
description: A 1ms partition ends before the first copy of a broadcast is sent.
duration: 60s
seeds: 10
cluster: {nodes: 9, config: {broadcast_mult: 1}}
timeline:
  - {at: 10s, id: blip, for: 1ms, partition: node-0}
  - {at: 10s, broadcast: node-0}
thresholds:
  broadcast.missed: count == 0

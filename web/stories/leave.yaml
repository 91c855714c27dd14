# How long must a node keep running after it leaves?
version: 1
name: leave
description: Three nodes start a graceful leave and are killed 50ms later, before the leave message has spread.
seeds: 20
duration: 40s
cluster:
  preset: memberlist-lan
  nodes: 32
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 5s, id: goodbye, leave: {nodes: {pick: 3}, timeout: 50ms}}

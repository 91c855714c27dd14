# How quickly do all nodes detect a crash?
version: 1
name: crash
description: One node crashes. It is marked dead only after a probe fails and the suspicion times out.
seeds: 20
duration: 40s
cluster:
  preset: memberlist-lan
  nodes: 32
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 5s, id: crash, crash: {nodes: {pick: 1}}}

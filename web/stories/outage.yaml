# Which settings tolerate an 8-second network outage?
version: 1
name: outage
description: One node loses all connectivity, as during a virtual machine migration.
seeds: 20
duration: 90s
cluster:
  preset: memberlist-lan
  nodes: 30
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 8s, id: outage, loss: {probability: 100%, nodes: {pick: 1}}}

# Does packet loss cause false positives?
version: 1
name: lossy
description: All nodes are healthy, but the network drops 25% of UDP packets.
seeds: 20
duration: 2m
cluster:
  preset: memberlist-lan
  nodes: 40
  config: {suspicion_mult: 2}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 25%

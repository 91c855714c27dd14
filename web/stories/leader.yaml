# Leader crash: how long can Consul clients not write?
version: 1
name: leader
description: >-
  The leader of three Consul servers crashes. Writes fail until a follower times out and wins an election.
  Lower the Raft multiplier to shorten the outage.
seeds: 20
duration: 1m
cluster:
  preset: consul-lan
  nodes: 10 # 3 servers and 7 clients
  consul: {version: "1.7.3", servers: 3, raft_multiplier: 5}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: {from: 10s, to: 15s}, id: crash, crash: {nodes: leader}}

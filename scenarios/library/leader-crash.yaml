# yaml-language-server: $schema=./scenario.schema.json
#
# A follower notices a dead leader after 5s to 15s. Without pre-vote, the other follower refuses
# the first candidate because it still knows a leader, so the election takes two terms.
version: 1
name: leader-crash
description: The Consul leader crashes
seeds: 20
duration: 2m
cluster:
  preset: consul-lan
  nodes: 10 # 3 servers and 7 clients
  consul: {version: "1.7.3", servers: 3, raft_multiplier: 5}
timeline:
  - {at: {from: 30s, to: 40s}, crash: {nodes: leader}}
thresholds:
  leader.election_time: ["p(99) < 30s"]

# yaml-language-server: $schema=./scenario.schema.json
#
# A scheduler replaces 60 of 64 nodes, four at a time. After a graceful leave, a name can be
# reused at any address immediately. After a crash, other nodes reject the new address and log a
# conflict until the dead record expires (gossip_to_the_dead_time plus up to one probe round) or
# dead_node_reclaim_time passes.
#
# Watch name_conflicts and dissemination.t999. A node that misses a leave also rejects the
# replacement, which is why retransmit_mult is raised.
version: 1
name: restart-new-addresses
description: Rolling restart with same names and new addresses
seeds: 5
duration: 2m
cluster:
  preset: memberlist-lan
  config:
    retransmit_mult: 6           # with 4, a node occasionally misses a leave
  groups:
    - {name: server, nodes: 4}
    - {name: pod, nodes: 60}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - at: 10s
    id: rollout
    rolling-restart: {nodes: {group: pod}, parallel: 4, every: 5s, down: 2s, leave: true, address: new}   # leave: false fails both thresholds
thresholds:
  # A few nodes may still miss one of the 60 leaves. Without leaves, there are thousands of conflicts.
  name_conflicts: ["count < 200"]
  dissemination.t999: ["p(90) < 3s"]

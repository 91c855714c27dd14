# yaml-language-server: $schema=./scenario.schema.json
#
# After a one-minute partition, each side has marked the other dead (see partition-heals).
# memberlist cannot recover on its own, so the application must join again, as Serf's reconnect,
# Consul's retry-join and dskit's rejoin interval do.
#
# One join is not enough. A node ignores an alive record for a dead member with the same
# incarnation, until that member refutes or the dead record expires (gossip_to_the_dead_time plus
# up to one probe round). The join therefore repeats every 30s. Watch heal and via_pushpull.
version: 1
name: partition-rejoin
description: Healing a long partition by joining again
seeds: 10
duration: 4m
cluster:
  preset: memberlist-lan
  config: {retransmit_mult: 6}
  groups:
    - {name: a, nodes: 40, labels: {zone: east}}
    - {name: b, nodes: 24, labels: {zone: west}}
network:
  latency: 500us
timeline:
  - {at: 10s, for: 60s, id: split, partition: {groups: [{zone: west}, rest]}}
  - {at: 90s, every: 30s, id: rejoin, join: {nodes: b-00, via: [a-00]}}   # at: 235s fails heal
thresholds:
  heal: ["max < 150s"]

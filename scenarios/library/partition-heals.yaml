# yaml-language-server: $schema=./scenario.schema.json
#
# memberlist heals a partition only while some nodes are still suspect, because suspects are
# probed and can refute. Once each side has marked the other dead and finished gossiping that, the
# split is permanent.
#
# The outcome depends on the suspicion timeout. With suspicion_mult: 12 the minimum is 22s, and
# enough suspects remain after 30s. With the default of 4 it is 7s, and the cluster stays split.
# Watch heal, the plot of dead records, and refutation.time.
version: 1
name: partition-heals
description: Recovery from a 30-second partition
seeds: 10
duration: 5m
cluster:
  preset: memberlist-lan
  config:
    suspicion_mult: 12           # 4 fails heal, as does a 60s partition
    retransmit_mult: 6           # extra retransmits, because many nodes refute together
  groups:
    - {name: a, nodes: 40, labels: {zone: east}}
    - {name: b, nodes: 24, labels: {zone: west}}
network:
  latency: 500us
  links:
    - {between: [{zone: east}, {zone: west}], latency: {distribution: lognormal, median: 12ms, p99: 30ms, min: 5ms}}
timeline:
  - {at: 10s, for: 30s, id: split, partition: {groups: [{zone: west}, rest]}}
thresholds:
  # One probe round (63s) reaches every suspect, and refutations take a few more seconds.
  heal: ["max < 90s"]

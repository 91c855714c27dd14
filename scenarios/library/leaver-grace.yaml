# yaml-language-server: $schema=./scenario.schema.json
#
# Five of 100 nodes leave, and each exits as soon as its leave returns. A leave returns after 12
# transmissions, which take four gossip rounds (800ms), but one round is enough for the cluster to
# spread it.
#
# If the process exits before that first round, it is declared dead about 10s later and every node
# records a failure (left_as_failed). Allow at least one gossip interval, plus time to drain the
# node's broadcast queue.
version: 1
name: leaver-grace
description: Shutdown grace period needed for a clean leave
seeds: 10
duration: 60s
cluster:
  preset: memberlist-lan
  nodes: 100
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: 10s, id: goodbye, leave: {nodes: {pick: 5}, timeout: 5s, stop_after: 0s}}   # timeout: 100ms fails left_as_failed
thresholds:
  left_as_failed: ["count == 0"]
  leave.time: ["max < 3s"]

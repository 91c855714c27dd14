# yaml-language-server: $schema=./scenario.schema.json
#
# One of ten agents leaves, and another crashes 30s later. The first broadcasts a Serf leave
# intent and a memberlist leave, waits leave_propagate_delay, and is never suspected. The second
# is probed, suspected and marked failed within seconds.
#
# Serf retries a failed member every reconnect_interval until reconnect_timeout. It keeps a left
# member for tombstone_timeout, and during that time push/pull syncs keep advancing the Lamport
# clocks (clock.member.skew).
#
# Watch serf.member.left, serf.member.failed, leave.time and detection.all. left_as_failed is not
# always 0, because a push/pull sync can make the leave intent look stale.
version: 1
name: serf-leave-and-crash
description: A graceful leave compared with a crash in Serf
seeds: 10
duration: 90s
cluster:
  preset: serf-lan
  nodes: 10
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, id: goodbye, leave: {nodes: node-7}}
  - {at: 40s, id: kill, crash: {nodes: node-8}}
thresholds:
  left_as_failed: ["count <= 5"]   # across 10 leaves
  leave.time: ["max < 3s"]      # fails with Consul's leave_propagate_delay of 3s
  detection.all: ["max < 20s"]
  false_positives.episodes: ["count == 0"]

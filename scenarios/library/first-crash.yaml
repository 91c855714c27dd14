# yaml-language-server: $schema=./scenario.schema.json
#
# Compare how long a crash takes to detect with how fast an update spreads. A probe must first
# reach the crashed node, and then the suspicion must time out before any node declares it dead.
version: 1
name: first-crash
description: A crash and a metadata update in a 64-node cluster
seeds: 72
duration: 60s
cluster:
  preset: memberlist-lan
  nodes: 64
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: {from: 5s, to: 6s}, id: crash, crash: {nodes: {pick: 1, as: victim}}}
  - {at: {from: 40s, to: 41s}, id: change, update: {nodes: {pick: 1}, meta_bytes: 64}}
thresholds:
  # 7.2s of suspicion (suspicion_mult 4 * log10(64) * 1s), plus the time until a probe fails.
  detection.first: ["med < 12s"]
  detection.all: ["max < 20s"]
  # t90, not t100: with 8 retransmits, about 1 update in 30 misses a node (see update-straggler).
  dissemination.t90: ["max < 2s"]
  false_positives.episodes: ["count == 0"]

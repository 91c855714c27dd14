# yaml-language-server: $schema=./scenario.schema.json
#
# Three of 200 hosts fail silently at the same time. Detection has three phases: a probe fails
# (detection.suspect, about 1.5 probe intervals), the suspicion times out (detection.first), and
# gossip reaches all nodes (detection.all, under a second more).
#
# The suspicion timeout dominates. After two confirmations it is suspicion_mult * log10(nodes) *
# probe_interval, or 9.2s here. Tune those two settings to change detection time; gossip settings
# barely matter.
version: 1
name: crash-to-everyone
description: Time from a crash until all nodes detect it
seeds: 20
duration: 90s
cluster:
  preset: memberlist-lan
  nodes: 200
  config:
    suspicion_mult: 4            # 8 doubles the suspicion timeout and fails detection.first
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: {from: 5s, to: 10s}, id: crash, crash: {nodes: {pick: 3}, kind: host}}
thresholds:
  detection.suspect: ["med < 3s"]
  # 9.2s of suspicion, plus a few seconds until a probe reaches the crashed node.
  detection.first: ["p(90) < 16s"]
  detection.all: ["p(99) < 25s"]

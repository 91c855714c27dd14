# yaml-language-server: $schema=./scenario.schema.json
#
# All nodes are healthy until one crashes near the end, which shows the trade-off with detection
# time. Suspicions are common at this loss rate. A false positive occurs when a node receives a
# suspicion but misses every copy of the refutation.
#
# Compare suspicions with false_positives.episodes. suspicion_mult: 2 detects crashes 4s sooner
# but multiplies false positives, because the timeout expires before a push/pull sync can deliver
# the refutation. retransmit_mult: 8 makes them rare without slowing detection.
version: 1
name: false-alarms
description: False-positive rate at 20% packet loss
seeds: 6
duration: 4m
cluster:
  preset: memberlist-lan
  nodes: 100
  config:
    suspicion_mult: 4            # 2 fails false_positives.episodes; so does retransmit_mult: 2
network:
  latency: {distribution: lognormal, median: 500us, p99: 5ms}
  loss: 20%                      # replace with your network's loss rate
timeline:
  - {at: 150s, crash: {nodes: {pick: 1}}}
thresholds:
  # Per node-hour; about 0.35 with these settings, 1.6 with suspicion_mult 2.
  false_positives.episodes: ["rate < 0.8"]
  # The minimum suspicion timeout is 8s at 100 nodes, plus the time until a probe fails.
  detection.all: ["med < 15s"]

# yaml-language-server: $schema=./scenario.schema.json
#
# Thirty agents leave and restart, 10s apart. A restarted agent tries the members in its snapshot
# in random order until one responds. A leave clears the snapshot unless rejoin_after_leave is
# set, so without that setting the agent never rejoins.
#
# Watch convergence and left_as_failed. A few agents record a failure because memberlist's leave
# message reaches them before Serf's leave intent.
version: 1
name: serf-snapshot-restart
description: Serf agents rejoin from snapshots after a restart
seeds: 5
duration: 8m
cluster:
  preset: serf-lan
  nodes: 30
  config: {snapshot: true, rejoin_after_leave: true}   # rejoin_after_leave: false fails convergence
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 20s, id: rollout, rolling-restart: {nodes: all, every: 10s, down: 2s, leave: true, state: snapshot}}
thresholds:
  convergence: ["max < 30s"]
  left_as_failed: ["count < 100"]   # out of 5 runs * 30 leaves * 29 observers

# yaml-language-server: $schema=./scenario.schema.json
#
# Ingesters restart one at a time. Each leaves the hash ring and registers again, so every write
# still finds a quorum of its three replicas. Heartbeats account for most of the bandwidth.
version: 1
name: mimir-rollout
description: A rolling restart of six Mimir ingesters
seeds: 72
duration: 4m
cluster: {preset: mimir, nodes: 6}
timeline:
  - {at: 20s, id: rollout, rolling-restart: {nodes: all, every: 30s, down: 15s, leave: true, name: new}}
thresholds:
  ring.quorum_lost: ["count == 0"]
  convergence: ["max < 1m"]
  bandwidth.node: ["avg < 3kB/s"]

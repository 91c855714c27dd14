version: 1
name: restart-erases-lost-event
description: Some nodes miss a user event. All nodes restart five minutes later.
duration: 10m
seeds: 20
cluster: {preset: serf-lan, nodes: 30, config: {retransmit_mult: 1, push_pull_interval: 0s}}
timeline:
  - {at: 10s, user-event: {nodes: node-00, name: deploy}}
  - {at: 5m, id: roll, rolling-restart: {nodes: all, every: 5s}}
thresholds:
  event.missed: count == 0
  event.t100: max < 5s

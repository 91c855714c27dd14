# Why does Alertmanager send duplicate notifications?
version: 1
name: twice
description: >-
  Two sites with two Alertmanagers each are partitioned for a minute while alerts fire. Both sides send notifications.
seeds: 20
duration: 3m
cluster:
  preset: alertmanager
  groups:
    - {name: east, nodes: 2}
    - {name: west, nodes: 2}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 1m, id: split, partition: {nodes: {group: west}}}
  - {at: 5s, id: alerts, alert: {groups: 30, over: 1m}}

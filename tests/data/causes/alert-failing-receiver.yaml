version: 1
name: alert-failing-receiver
description: failing receiver
seeds: 2
duration: 3m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 0s, for: 60s, id: planted, receiver: {fails: 100%}}
  - {at: 5s, id: alerts, alert: {groups: 10, over: 20s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

version: 1
name: alert-storm
description: alert storm
seeds: 2
duration: 3m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 5s, id: planted, alert: {groups: 400, entry_bytes: 600}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

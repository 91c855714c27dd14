version: 1
name: alert-oversize
description: oversize messages
seeds: 3
duration: 3m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 5s, id: planted, alert: {groups: 400, alerts: 100}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

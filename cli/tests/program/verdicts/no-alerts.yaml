version: 1
name: no-alerts
description: The thresholds are about notifications, but no alert fires.
seeds: 1
duration: 2m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 10s, silence: node-0}
thresholds:
  notifications.duplicates: count == 0
  notifications.missed: count == 0

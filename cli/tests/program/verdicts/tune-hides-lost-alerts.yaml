version: 1
name: tune-hides-lost-alerts
description: The receiver rejects every notification, so no peer setting can help.
seeds: 1
duration: 3m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 0s, receiver: {fails: 100%}}
  - {at: 10s, alert: {groups: 20}}
thresholds:
  notifications.missed: count == 0

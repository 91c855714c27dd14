version: 1
name: notification-time-of-lost-alerts
description: One alert group is notified, and 99 are not.
seeds: 1
duration: 30m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 10s, alert: {groups: 1}}
  - {at: 2m, id: outage, receiver: {fails: 100%}}
  - {at: 3m, alert: {groups: 99}}
thresholds:
  notifications.time: max < 1m

version: 1
name: lost-resolved-notifications
seeds: 1
duration: 30m
cluster: {nodes: 3, preset: alertmanager}
timeline:
  - {at: 1s, for: 2m, alert: {groups: 20}}
  - {at: 90s, receiver: {fails: 100%}}
thresholds: {notifications.missed: count == 0, notifications.time: max < 1m}

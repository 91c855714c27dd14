version: 1
name: alert-restart
description: restarted peer
seeds: 2
duration: 4m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 5s, id: alerts, alert: {groups: 10, over: 20s}}
  - {at: 90s, id: planted, restart: {nodes: all, name: new, delay: 5s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

version: 1
name: alert-skew
description: skewed alerts
seeds: 8
duration: 2m
cluster: {preset: alertmanager, nodes: 3, config: {peer_timeout: 2s}}
timeline:
  - {at: 0s, receiver: {takes: 500ms}}
  - {at: 5s, id: planted, alert: {groups: 10, over: 20s, servers: 3, paired: true, evaluation_interval: 5s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

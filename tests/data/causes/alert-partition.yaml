version: 1
name: alert-partition
description: partition
seeds: 2
duration: 3m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 2s, id: planted, partition: {nodes: node-0}}
  - {at: 5s, id: alerts, alert: {groups: 10, over: 20s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

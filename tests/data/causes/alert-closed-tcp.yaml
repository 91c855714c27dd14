version: 1
name: alert-closed-tcp
description: closed TCP port
seeds: 2
duration: 3m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 0s, id: planted, block: {nodes: all, protocol: tcp}}
  - {at: 5s, id: alerts, alert: {groups: 10, alerts: 100, over: 20s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

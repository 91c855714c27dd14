version: 1
name: alert-peer-timeout
description: short peer timeout
seeds: 2
duration: 90s
cluster: {preset: alertmanager, nodes: 3, config: {peer_timeout: 150ms}}
timeline:
  - {at: 5s, id: alerts, alert: {groups: 10, over: 20s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

version: 1
name: alert-few-copies
description: few gossip nodes
seeds: 2
duration: 5m
cluster: {preset: alertmanager, nodes: 5, config: {gossip_nodes: 1}}
timeline:
  - {at: 5s, id: alerts, alert: {groups: 10, over: 20s}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
thresholds: {notifications.duplicates: count == 0}

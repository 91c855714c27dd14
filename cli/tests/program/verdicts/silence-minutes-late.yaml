version: 1
name: silence-minutes-late
description: Silences queue behind notification log entries and arrive minutes late.
seeds: 1
duration: 5m
cluster: {preset: alertmanager, nodes: 3, config: {push_pull_interval: 0s}}
timeline:
  - {at: 1s, alert: {groups: 10000}}
  - {at: 32s, every: 1s, times: 10, silence: {nodes: node-0, bytes: 600}}
thresholds:
  silences.late: count == 0

version: 1
name: udp-closed-silences
description: A firewall allows only TCP between two Alertmanager peers.
seeds: 3
duration: 15m
cluster: {preset: alertmanager, nodes: 2}
timeline:
  - {at: 0s, block: {nodes: all, protocol: udp}}
  - {at: 2m, every: 20s, until: 10m, silence: {nodes: node-0}}
thresholds:
  silences.late: count == 0

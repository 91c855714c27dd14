version: 1
name: alertmanager
seeds: 2
duration: 60s
cluster: {preset: alertmanager, nodes: 3, config: {group_wait: 3s, group_interval: 10s, peer_timeout: 2s}}
network: {latency: 2ms, loss: 5%}
timeline:
  - {at: 1s, silence: node-1}
  - {at: 12s, for: 30s, partition: node-0}
  - {at: 15s, for: 20s, alert: {groups: 3, over: 5s}}

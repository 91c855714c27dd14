version: 1
name: dskit
seeds: 2
duration: 50s
cluster: {preset: dskit, nodes: 4, config: {tokens: 16, heartbeat_period: 5s, heartbeat_timeout: 12s}}
network: {latency: 2ms}
timeline:
  - {at: 1s, ring-change: node-1}
  - {at: 5s, for: 25s, partition: node-3}
  - {at: 32s, leave: node-2}

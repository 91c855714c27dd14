version: 1
name: consul
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 1, raft_multiplier: 1}}
network: {latency: 2ms, loss: 1%}
services: {web: {nodes: [node-3, node-4], check: {interval: 2s, timeout: 1s}}}
dns: {interval: 1s}
locks: {job: {nodes: [node-3, node-4], lock_delay: 1s}}
timeline:
  - {at: 2s, for: 6s, fail-service: {service: web, nodes: node-4}}
  - {at: 5s, crash: leader}
  - {at: 15s, partition: {nodes: holder}}

version: 1
name: docker
seeds: 2
duration: 40s
cluster: {preset: docker-networkdb, nodes: 4}
network: {latency: 2ms, loss: 5%}
timeline:
  - {at: 2s, start-container: {nodes: all}}
  - {at: 8s, for: 20s, block: {nodes: node-2, protocol: udp}}
  - {at: 10s, stop-container: {nodes: node-3, how: killed}}

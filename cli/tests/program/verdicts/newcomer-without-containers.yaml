version: 1
name: newcomer-without-containers
description: A node with blocked TCP joins a network and never learns of its containers.
seeds: 1
duration: 5m
cluster: {preset: docker-networkdb, nodes: 5}
timeline:
  - {at: 5s, start-container: {nodes: [node-0, node-1], network: web}}
  - {at: 50s, block: {nodes: node-4, protocol: tcp}}
  - {at: 60s, join-network: {nodes: node-4, network: web}}
thresholds:
  endpoints.lost: count == 0
  endpoints.missed: count == 0

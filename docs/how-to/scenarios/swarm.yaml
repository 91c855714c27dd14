version: 1
name: swarm
description: One of ten Swarm nodes is disconnected for 20s
seeds: 10
duration: 4m
cluster:
  preset: docker-networkdb
  nodes: 10
timeline:
  - {at: 5s, start-container: {nodes: all}}
  - {at: 1m, id: cable, partition: {nodes: {pick: 1}}, for: 20s}

version: 1
name: swarm
description: Each of ten nodes runs a container. One node's cable is out for 20 s.
seeds: 10
duration: 4m
cluster:
  preset: docker-networkdb
  nodes: 10
timeline:
  - {at: 5s, start-container: {nodes: all}}
  - {at: 1m, id: cable, partition: {nodes: {pick: 1}}, for: 20s}

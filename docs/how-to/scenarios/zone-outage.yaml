version: 1
name: zone-outage
description: One of three zones is unreachable for 30 seconds
seeds: 5
duration: 5m
cluster:
  preset: consul-lan
  groups:
    - {name: a, nodes: 167, labels: {zone: a}}
    - {name: b, nodes: 167, labels: {zone: b}}
    - {name: c, nodes: 166, labels: {zone: c}}
network: {latency: 1ms}
timeline:
  - {at: 10s, for: 30s, id: outage, partition: {nodes: {zone: a}}}

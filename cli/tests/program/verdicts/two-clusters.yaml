version: 1
name: two-clusters
description: A new pod gets the address of a dead pod from a separate cluster.
duration: 15m
cluster:
  preset: alertmanager
  start: empty
  groups:
    - {name: a, nodes: 3, labels: {service: a}}
    - {name: b, nodes: 3, labels: {service: b}}
    - {name: b-new, nodes: 1, labels: {service: b}, start: stopped}
timeline:
  - {at: 1s, join: {nodes: {group: a}, via: a-0}}
  - {at: 1s, join: {nodes: {group: b}, via: b-0}}
  - {at: 2m, crash: {nodes: a-2, kind: host}}
  - {at: 10m, id: reuse, join: {nodes: b-new-0, address_of: a-2, via: b-0}}

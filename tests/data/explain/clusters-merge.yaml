version: 1
name: clusters-merge
seeds: 5
duration: 7m
cluster:
  preset: alertmanager
  release: "0.20.0"
  groups:
    - {name: team-a, nodes: 3, labels: {service: a}}
    - {name: team-b, nodes: 3, labels: {service: b}}
  start: empty
timeline:
  - {at: 1s, join: {nodes: {group: team-a}, via: team-a-0}}
  - {at: 1s, join: {nodes: {group: team-b}, via: team-b-0}}
  - {at: 2m, crash: {nodes: team-a-2, kind: host}}
  - {at: 130s, restart: {nodes: team-a-2, address: new, name: new, via: team-a-0}}
  - {at: 5m, crash: {nodes: team-b-2, kind: host}}
  - {at: 310s, join: {nodes: team-b-2, address_of: team-a-2, via: team-b-0}}
  - {at: 3m, every: 30s, until: 6m, alert: {}}

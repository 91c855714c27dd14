version: 1
name: mimir-zone-loss
seeds: 5
duration: 15m
cluster:
  preset: dskit
  config: {zone_awareness_enabled: true, heartbeat_period: 2m, heartbeat_timeout: 10m}
  groups:
    - {name: a, nodes: 10, labels: {zone: a}}
    - {name: b, nodes: 10, labels: {zone: b}}
    - {name: c, nodes: 10, labels: {zone: c}}
timeline:
  - {at: 30s, crash: {nodes: {zone: a}, kind: host}}
thresholds:
  ring.quorum_lost: ["count == 0"]

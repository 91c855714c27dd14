version: 1
name: frozen-holder
duration: 2m
cluster: {preset: consul-lan, nodes: 7, consul: {servers: 3}}
locks: {job: {nodes: clients}}
timeline:
  - {at: 20s, for: 40s, id: freeze, pause: holder}
thresholds: {locks.overlaps: count == 0}

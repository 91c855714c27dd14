version: 1
name: two-causes
duration: 2m
cluster: {preset: consul-lan, nodes: 10, consul: {servers: 3}}
timeline:
  - {at: 30s, for: 60s, id: a, disk: servers}
  - {at: 30s, for: 60s, id: b, block: {nodes: clients, port: rpc}}
thresholds:
  writes.outage: max < 5s

version: 1
name: tiny-loss
duration: 100s
cluster: {preset: consul-lan, nodes: 9, consul: {servers: 3, writers: 0}}
services:
  web: {nodes: clients, check: {interval: 10s}}
timeline:
  - {at: 5s, id: noise, loss: 0.001%}
  - {at: 20s, id: culprit, disk: {nodes: node-2}}
  - {at: 40s, id: f, fail-service: {service: web, nodes: node-4}}
thresholds:
  dns.stale_time: max < 15s

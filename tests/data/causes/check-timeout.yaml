version: 1
name: check-timeout
description: check timeout
seeds: 2
duration: 30s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}
services: {web: {nodes: [node-3, node-4], check: {interval: 2s}}}
timeline:
  - {at: 5s, fail-service: {service: web, nodes: node-3, mode: hang}}
  - {at: 3s, id: distraction, crash: node-5}

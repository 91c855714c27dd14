version: 1
name: dns-ttl
description: DNS TTL
seeds: 2
duration: 40s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}
services: {web: {nodes: [node-3, node-4], check: {interval: 1s}}}
dns: {ttl: 20s}
timeline:
  - {at: 5s, fail-service: {service: web, nodes: node-3}}
  - {at: 3s, id: distraction, crash: node-5}

version: 1
name: service-hangs
seeds: 40
duration: 2m
cluster:
  preset: consul-lan
  nodes: 8
  consul: {version: "1.7.3", servers: 3}
services:
  web: {nodes: clients, check: {interval: 10s, timeout: 10s}}
dns: {ttl: 5s}
timeline:
  - {at: {from: 30s, to: 50s}, fail-service: {service: web, nodes: {pick: 1}, mode: hang}}

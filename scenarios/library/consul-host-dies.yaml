# yaml-language-server: $schema=./scenario.schema.json
#
# The agent that runs the service's check dies with its host, so the check stays passing and the
# catalog keeps the instance. DNS drops it once gossip has failed the node (serfHealth).
version: 1
name: consul-host-dies
description: A host dies under a service
seeds: 20
duration: 90s
cluster:
  preset: consul-lan
  nodes: 10 # 3 servers and 7 clients
  consul: {servers: 3}
services:
  web: {nodes: clients, check: {interval: 10s}}
dns: {ttl: 5s}
timeline:
  - {at: {from: 10s, to: 20s}, crash: {nodes: {nodes: clients, pick: 1}, kind: host}}
thresholds:
  dns.stale_time: ["max < 20s"]

# Hung service: how long does Consul's DNS return a dead instance?
version: 1
name: dns
description: >-
  One instance of a service hangs. DNS returns it until its next check times out.
  Shorten the check's interval and timeout to remove it sooner.
seeds: 20
duration: 1m
cluster:
  preset: consul-lan
  nodes: 8 # 3 servers and 5 clients
  consul: {version: "1.7.3", servers: 3}
services:
  web: {nodes: clients, check: {interval: 10s, timeout: 10s}}
timeline:
  - {at: {from: 10s, to: 20s}, id: hang, fail-service: {service: web, nodes: {pick: 1}, mode: hang}}

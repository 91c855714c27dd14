# yaml-language-server: $schema=./scenario.schema.json
#
# The end of a walkthrough from 2015 with Consul 0.5.2. The service web3 runs on a server and a
# client. Its processes start, one dies and returns, and then the other one's agent stops. See the
# SRV records with `--view n1-0`.
version: 1
name: consul-web3
description: "Consul 0.5.2: a service in DNS, as its instances fail"
seeds: 10
duration: 2m
cluster:
  preset: consul-lan
  config: {lifeguard: none}
  groups:
    - {name: n1, nodes: 1}
    - {name: n2, nodes: 1, labels: {app: web3}}
    - {name: n3, nodes: 1, labels: {app: web3}}
  consul: {version: "0.5.2", servers: [n1, n2], writers: 0}
services:
  web3: {nodes: {app: web3}, port: 10000, check: {interval: 10s}}
dns: {nodes: {group: n1}}
timeline:
  - {at: 0s, for: 15s, id: not-started, fail-service: {service: web3}}
  - {at: 45s, for: 25s, id: kill, fail-service: {service: web3, nodes: {group: n2}}}
  - {at: 100s, crash: {nodes: {group: n3}}}
thresholds:
  dns.stale_time: ["max < 11s"]

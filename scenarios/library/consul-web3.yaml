# yaml-language-server: $schema=./scenario.schema.json
#
# The end of a walkthrough from 2015 with Consul 0.5.2. The service web3 runs on a server and a
# client. Its processes start, one dies and returns, and then the other one's agent stops. See the
# SRV records with `--view n-0`.
version: 1
name: consul-web3
description: "Consul 0.5.2: a service in DNS, as its instances fail"
seeds: 10
duration: 2m
cluster:
  preset: consul-lan
  groups:
    - {name: n, nodes: 2}
    - {name: client, nodes: 1}
  consul: {version: "0.5.2", servers: n, writers: 0}
services:
  web3: {nodes: [n-1, client-0], port: 10000, check: {interval: 10s}}
dns: {nodes: n-0}
timeline:
  - {at: 0s, for: 15s, id: not-started, fail-service: {service: web3}}
  - {at: 45s, for: 25s, id: kill, fail-service: {service: web3, nodes: n-1}}
  - {at: 100s, crash: client-0}
thresholds:
  dns.stale_time: ["max < 11s"]

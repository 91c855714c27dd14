# yaml-language-server: $schema=./scenario.schema.json
#
# All servers restart with their data but on new addresses. Consul finds its Raft peers by node ID
# through gossip. Releases before 1.9 then remove and add each server, including the leader.
version: 1
name: servers-new-addresses
description: All Consul servers restart on new addresses
seeds: 20
duration: 3m
cluster:
  preset: consul-lan
  nodes: 10 # 3 servers and 7 clients
  consul: {servers: 3}
timeline:
  - {at: 10s, restart: {nodes: servers, delay: 2s, address: new}}
thresholds:
  leader.downtime: ["med < 20s"]

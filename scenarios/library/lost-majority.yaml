# yaml-language-server: $schema=./scenario.schema.json
#
# Two of three servers are lost for good. The survivor cannot win an election until it restarts
# with a peers.json file that lists only itself.
version: 1
name: lost-majority
description: Recovery from a lost majority with peers.json
seeds: 20
duration: 2m
cluster:
  preset: consul-lan
  nodes: 10 # 3 servers and 7 clients
  consul: {servers: 3}
timeline:
  - {at: 10s, crash: {nodes: [node-1, node-2], kind: host}}
  - {at: 60s, id: recovery, restart: {nodes: node-0, data: recovered}}
thresholds:
  leader.downtime: ["max < 65s"]

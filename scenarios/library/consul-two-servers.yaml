# yaml-language-server: $schema=./scenario.schema.json
#
# A walkthrough from 2015 with Consul 0.5.2. After the leader leaves, the other server never elects
# itself. Joining the two again does not help; only peers.json does. Follow it with `--view n-0`,
# and compare it with `--set cluster.consul.version=1.21`.
version: 1
name: consul-two-servers
description: "Consul 0.5.2: two servers need peers.json to recover"
seeds: 10
duration: 2m
cluster:
  preset: consul-lan
  start: empty
  retry_join: none
  config: {replay_on_join: true, lifeguard: none}
  groups:
    - {name: n, nodes: 2}
    - {name: client, nodes: 1, start: stopped}
  consul: {version: "0.5.2", servers: n, writers: 0}
timeline:
  - {at: 10s, join: {nodes: n-0, via: n-1}}
  - {at: 30s, leave: {nodes: {nodes: leader, pick: 1, as: leaver}}}
  - {at: 50s, restart: {nodes: {picked: leaver}}}
  - {at: 60s, id: rejoin, join: {nodes: {picked: leaver}, via: servers}}
  - {at: 80s, id: recovery, restart: {nodes: servers, data: recovered, via: servers}}
  - {at: 100s, join: {nodes: client-0, via: n-0}}
thresholds:
  leader.downtime: ["max < 80s"]

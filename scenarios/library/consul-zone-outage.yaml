# yaml-language-server: $schema=./scenario.schema.json
#
# Three of the five servers survive, so the cluster keeps its quorum. Writes can still hang for up
# to 40s, because only a keep-alive ends a call to a dead host. DNS returns the zone's instances
# until gossip has failed their nodes and the leader has updated the catalog.
version: 1
name: consul-zone-outage
description: A zone with two of five Consul servers goes down
seeds: 72
duration: 2m
cluster:
  preset: consul
  groups:
    - {name: server-a, nodes: 2, labels: {zone: a}}
    - {name: server-b, nodes: 2, labels: {zone: b}}
    - {name: server-c, nodes: 1, labels: {zone: c}}
    - {name: client-a, nodes: 5, labels: {zone: a}}
    - {name: client-b, nodes: 5, labels: {zone: b}}
    - {name: client-c, nodes: 5, labels: {zone: c}}
  consul: {servers: [server-a, server-b, server-c]}
services:
  web: {nodes: clients, check: {interval: 10s}}
timeline:
  - {at: 30s, id: outage, crash: {nodes: {zone: a}, kind: host}}
thresholds:
  writes.outage: ["max < 45s"]
  dns.stale_time: ["max < 30s"]
  problems.leader: ["count == 0"]

# yaml-language-server: $schema=./scenario.schema.json
#
# Every Swarm node runs a container, and one node loses its network for 20 seconds. Both sides mark
# the other failed and drop its DNS records. The nodes soon reconnect, but records can stay missing
# until a bulk sync restores them.
version: 1
name: docker-node-offline
description: A Docker Swarm node is offline for 20 seconds
seeds: 72
duration: 5m
cluster: {preset: docker, nodes: 10}
timeline:
  - {at: 5s, start-container: {nodes: all}}
  - {at: 1m, for: 20s, id: offline, partition: {nodes: {pick: 1}}}
thresholds:
  heal: ["max < 10s"]
  endpoints.lost.time: ["p(90) < 1m"]
  problems.endpoints: ["count == 0"]

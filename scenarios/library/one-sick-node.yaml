# yaml-language-server: $schema=./scenario.schema.json
#
# For two minutes, one of 64 nodes cannot send or receive UDP, as with a bad firewall rule or
# container port mapping. TCP fallback pings rescue every failed probe (probes.saved_by_tcp).
#
# With disable_tcp_pings, the node is declared dead and declares healthy nodes dead in turn. Its
# push/pull syncs spread those verdicts until they are refuted. Watch suspicions and resurrections
# (a node seen alive after being marked dead). For CPU starvation, see starved-nodes.
version: 1
name: one-sick-node
description: One node has UDP blocked while TCP still works
seeds: 10
duration: 3m
cluster:
  preset: memberlist-lan
  nodes: 64
  config:
    disable_tcp_pings: false     # true fails both thresholds
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 2m, id: sick, block: {nodes: {pick: 1}, protocol: udp, direction: both}}
thresholds:
  suspicions: ["count == 0"]
  resurrections: ["count == 0"]

# How many false positives can one faulty node cause?
version: 1
name: sick
description: >-
  One node cannot send or receive UDP packets, and TCP fallback pings are disabled, as in some products.
  The node suspects its peers, and push/pull syncs spread those suspicions.
seeds: 20
duration: 2m
cluster:
  preset: memberlist-lan
  nodes: 32
  config: {disable_tcp_pings: true}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 80s, id: sick, block: {nodes: {pick: 1}, protocol: udp}}

# yaml-language-server: $schema=./scenario.schema.json
#
# All nodes join through three seed nodes. Each one receives the seed's full member list and
# rebroadcasts every entry, so every queue holds thousands of messages.
#
# Watch convergence and queue.depth. Member lists are complete long before the queues drain, and
# until they drain, a crash spreads slowly.
version: 1
name: ten-thousand
description: 10,000 nodes join within a minute
duration: 7m
cluster:
  preset: memberlist-lan         # tcp_timeout: 1ms fails convergence
  start: joining
  join: {via: {group: seed}, every: 6ms}   # joining ten times slower barely helps
  groups:
    - {name: seed, nodes: 3}
    - {name: node, nodes: 9997}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline: []
thresholds:
  convergence: ["max < 6m"]

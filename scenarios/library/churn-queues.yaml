# yaml-language-server: $schema=./scenario.schema.json
#
# One of 128 nodes restarts every second. A joining node rebroadcasts every member it learns
# about, so the cost of a restart grows with cluster size, but gossip capacity (gossip_nodes
# packets per gossip_interval) does not.
#
# Watch queue.depth and queue.depth.max. Four times the restart rate, four times the nodes or
# slower gossip fills the queues. That delays failure detection most, because the largest unsent
# messages go first and suspicions are small.
version: 1
name: churn-queues
description: Broadcast queue depth with one restart per second
seeds: 5
duration: 2m
cluster:
  preset: memberlist-lan
  nodes: 128                     # try --nodes 512
  meta_bytes: 64
  config:
    gossip_interval: 200ms       # 1s fails queue.depth
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, every: {mean: 1s}, id: churn, restart: {nodes: {pick: 1, repick: true}, delay: 1s}}
  - {at: 60s, every: 5s, id: change, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}
thresholds:
  # About 9 messages with these settings, and three times that when churn outruns gossip.
  queue.depth: ["avg < 15"]

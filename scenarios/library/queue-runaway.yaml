# yaml-language-server: $schema=./scenario.schema.json
#
# Operators have reported intent queues of 160,000 messages in a 20,000-agent pool with heavy
# churn. Each restart produces four messages that every node transmits 20 times, and gossip
# carries only a few hundred messages per second. Serf's intents wait behind all memberlist
# broadcasts.
#
# Check whether queue.depth levels off or keeps rising. The run stops early if the average reaches
# 2,000 messages per node. Try --nodes 66000, or split the pool.
version: 1
name: queue-runaway
description: Queue growth under churn with 20,000 Serf agents
duration: 60s
cluster:
  preset: serf-lan               # churn.every.mean: 50ms fails queue.depth
  nodes: 20000
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 2s, every: {mean: 250ms}, id: churn, restart: {nodes: {pick: 1, repick: true}, delay: 1s}}
most_queued: 2000
thresholds:
  queue.depth: ["avg < 250"]

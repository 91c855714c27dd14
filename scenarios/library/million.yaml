# yaml-language-server: $schema=./scenario.schema.json
#
# Dissemination stays fast: each tenfold increase in size adds 100-200ms. Detection slows down
# more, because the minimum suspicion timeout is suspicion_mult * log10(nodes) * probe_interval,
# or 24s here.
#
# This scenario takes about 2 minutes and 1.4 GB of memory.
version: 1
name: million
description: A crash and an update in a 1,000,000-node cluster
duration: 60s
cluster:
  preset: memberlist-lan
  nodes: 1000000
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 2s, id: crash, crash: {nodes: {pick: 1}, kind: host}}
  - {at: 40s, id: change, update: {nodes: {pick: 1}, meta_bytes: 64}}
thresholds:
  detection.all: ["max < 45s"]   # fails with suspicion_mult: 20
  dissemination.t999: ["max < 5s"]

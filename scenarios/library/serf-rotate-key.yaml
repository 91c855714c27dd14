# yaml-language-server: $schema=./scenario.schema.json
#
# Rotation takes three queries: install the new key, use it, and remove the old one. An agent that
# misses the install cannot decrypt traffic after the switch, and it and the other agents mark
# each other dead.
#
# Serf never redelivers a missed query, and a 4s UDP outage is enough to miss one. Wait until all
# nodes report success before each next step. Watch keys.failed and convergence.
version: 1
name: serf-rotate-key
description: Rotating the encryption key in a live Serf cluster
seeds: 5
duration: 3m
cluster:
  preset: serf-lan
  nodes: 30
  encryption: {version: 1, keys: [0], primary: 0}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 20s, for: 4s, id: deaf, block: node-07}
  - {at: 30s, id: install, rotate-key: {nodes: node-00, key: 1, operation: install}}   # at: 21s fails both thresholds
  - {at: 60s, id: use, rotate-key: {nodes: node-00, key: 1, operation: use}}
  - {at: 90s, id: remove, rotate-key: {nodes: node-00, key: 0, operation: remove}}
thresholds:
  keys.failed: ["count == 0"]
  convergence: ["max < 10s"]

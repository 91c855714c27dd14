# yaml-language-server: $schema=./scenario.schema.json
#
# Half of the nodes already encrypt with the new key. This is safe as long as every node has both
# keys: install a key everywhere, then use it, then remove the old one.
#
# If the old half lacks the new key, or only one half has a cluster label, each half marks the
# other dead within seconds. Watch convergence, the time until all nodes have the correct member
# list.
version: 1
name: key-rollout
description: Halfway through an encryption key rollout
seeds: 5
duration: 2m
cluster:
  preset: memberlist-lan
  groups:
    - {name: old, nodes: 30, config: {encryption: {version: 1, keys: [0, 1], primary: 0}}}   # keys: [0] fails both thresholds
    - {name: new, nodes: 30, config: {encryption: {version: 1, keys: [0, 1], primary: 1}}}   # label: blue fails both thresholds
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 60s, id: change, update: {nodes: {group: new, pick: 1}, meta_bytes: 64}}
thresholds:
  convergence: ["max < 5s"]
  false_positives.episodes: ["count == 0"]

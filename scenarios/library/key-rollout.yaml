# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: key-rollout
description: >-
  What happens midway through a rollout, when half of the nodes already encrypt with the new key?
  Nothing, if all of them can read both: keys have to be added everywhere first, then used, and only then
  removed. If the old half does not have the new key yet, it reads nothing of what the new half sends,
  and each half buries the other within seconds; so does a cluster label on one half alone.
  Look at convergence: the time until all members have the same, true list.
seeds: 5
duration: 2m
cluster:
  preset: memberlist-lan
  groups:
    - {name: old, nodes: 30, config: {encryption: {version: 1, keys: [0, 1], primary: 0}}}   # keys: [0] fails both
    - {name: new, nodes: 30, config: {encryption: {version: 1, keys: [0, 1], primary: 1}}}   # label: blue fails both
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 60s, id: change, update: {nodes: {group: new, pick: 1}, meta_bytes: 64}}
thresholds:
  convergence: ["max < 5s"]
  false_positives.episodes: ["count == 0"]

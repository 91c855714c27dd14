version: 1
name: stop-erases-unknown-container
description: Gossip is so slow that most containers stop before all nodes know them.
duration: 5m
seeds: 10
cluster: {preset: docker-networkdb, nodes: 8, config: {gossip_interval: 20s}}
timeline:
  - {at: 10s, id: job, every: 5s, until: 3m, for: 10s, start-container: {nodes: {pick: 1, repick: true}}}
thresholds:
  endpoints.missed: count == 0
  endpoints.t100: max < 15s

version: 1
name: spare-hides-late-silences
description: Six peers run. A seventh has slow gossip and never starts.
duration: 5m
seeds: 5
cluster:
  preset: alertmanager
  config: {gossip_nodes: 3}
  groups:
    - {name: am, nodes: 6}
    - {name: spare, nodes: 1, start: stopped, config: {gossip_interval: 1m}}
timeline:
  - {at: 10s, every: 5s, until: 3m, silence: {nodes: {group: am, pick: 1, repick: true}}}
thresholds:
  silences.late: count == 0

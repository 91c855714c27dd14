# yaml-language-server: $schema=./scenario.schema.json
#
# Three peers share silences and their notification log by gossip. Each message reaches both other
# peers, so silences arrive in time and only one peer notifies. Try `--nodes 7` to see gossip miss
# some of the peers.
version: 1
name: alertmanager-silences
description: Silences and notifications with three Alertmanagers
seeds: 72
duration: 5m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 10s, every: {mean: 2s}, until: 3m, silence: {nodes: {pick: 1, repick: true}}}
  - {at: 10s, alert: {groups: 50, over: 3m}}
thresholds:
  silences.late: ["count == 0"]
  notifications.duplicates: ["count == 0"]
  notifications.missed: ["count == 0"]

# Does a silence reach every Alertmanager promptly?
version: 1
name: silence
description: >-
  Seven healthy Alertmanagers run with default flags. Each gossips a silence to three peers, so one is sometimes missed.
  This is rare with four Alertmanagers, and listing each peer twice in the flags prevents it.
seeds: 20
duration: 3m
cluster: {preset: alertmanager, nodes: 7}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 5s, every: 3s, until: 2m, id: silence, silence: {nodes: {pick: 1, repick: true}}}

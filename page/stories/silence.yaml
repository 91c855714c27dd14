# How many Alertmanagers, and is a silence everywhere at once?
version: 1
name: silence
description: >-
  Seven healthy Alertmanagers with default flags. Who gets a silence passes it on to three others, and now and then
  somebody is left out. With four Alertmanagers that is rare, and with each peer named twice in the flags nobody is.
seeds: 20
duration: 3m
cluster: {preset: alertmanager, nodes: 7}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 5s, every: 3s, until: 2m, id: silence, silence: {nodes: {pick: 1, repick: true}}}

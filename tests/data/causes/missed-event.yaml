version: 1
name: missed-event
description: one-way block
seeds: 4
duration: 30s
cluster: {preset: serf-lan, nodes: 16}
timeline:
  - {at: 2s, id: planted, block: {nodes: node-03, direction: in}}
  - {at: 5s, user-event: {nodes: node-00, name: deploy}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}
thresholds: {event.missed: count == 0}

version: 1
name: full-queue
description: full queue
seeds: 4
duration: 60s
cluster: {preset: memberlist-lan, nodes: 24, config: {handoff_queue_depth: 2}}
timeline:
  - {at: 2s, update: {nodes: all}}
  - {at: 1s, id: distraction, delay: {nodes: node-12, latency: 20ms}}
thresholds: {dissemination.t100: max < 5s}

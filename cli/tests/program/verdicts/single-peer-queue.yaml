version: 1
name: single-peer-queue
description: A single Alertmanager with clustering enabled queues messages that no peer receives.
duration: 2h
cluster: {preset: alertmanager, nodes: 1}
timeline:
  - {at: 10.5s, every: 1s, silence: {nodes: node-0}}

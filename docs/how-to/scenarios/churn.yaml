version: 1
name: churn
description: Constant agent restarts, with a user event every 5s
seeds: 5
duration: 3m
cluster:
  preset: consul-lan
  nodes: 128
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, every: {mean: 1s}, id: churn, restart: {nodes: {pick: 1, repick: true}, delay: 1s}}
  - {at: 60s, every: 5s, until: 160s, id: news, user-event: {nodes: {pick: 1, repick: true}, name: deploy, payload_bytes: 100}}
thresholds:
  # An idle cluster delivers an event in under a second.
  event.t99: ["p(90) < 2s"]

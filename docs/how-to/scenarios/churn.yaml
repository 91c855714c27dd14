version: 1
name: churn
description: >-
  Agents are killed and started again all the time; every five seconds a user event asks how long news takes.
seeds: 5
duration: 3m
cluster:
  preset: consul-lan
  address_bytes: 4                    # what a client says of itself
  meta_bytes: 118
  nodes: 128
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, every: {mean: 1s}, id: churn, restart: {nodes: {pick: 1, repick: true}, delay: 1s}}
  - {at: 60s, every: 5s, until: 160s, id: news, user-event: {nodes: {pick: 1, repick: true}, name: deploy, payload_bytes: 100}}
thresholds:
  # A second of work for the gossip of an idle cluster.
  event.t99: ["p(90) < 2s"]

# yaml-language-server: $schema=./scenario.schema.json
#
# A query is gossiped and reaches nearly all 100 agents, but each ack and response is a single UDP
# packet, so 1% are lost. With relay_factor: 3, each is also relayed through three other agents,
# and is lost only if all four copies are.
#
# Watch query.acks.missing, query.responses.missing and query.duplicates (the cost of relaying).
# Compare query.response.time with the 9.6s query timeout.
version: 1
name: serf-query
description: Serf query responses at 1% loss, with relays
seeds: 10
duration: 2m
cluster:
  preset: serf-lan
  nodes: 100
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - at: 5s
    every: 20s
    times: 5
    id: ask
    # relay_factor: 0 fails both *.missing thresholds
    query: {nodes: {pick: 1, repick: true}, name: load, relay_factor: 3, answer: {payload: "0.42", after: {from: 1ms, to: 20ms}}}
thresholds:
  query.acks.missing: ["count <= 5"]
  query.responses.missing: ["count <= 5"]
  query.t99: ["max < 5s"]

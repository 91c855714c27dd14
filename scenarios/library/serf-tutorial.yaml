# yaml-language-server: $schema=./scenario.schema.json
#
# Agent 2 joins agent 1, and then agent 1 joins agent 3. All member lists are complete within two
# gossip rounds. All three agents handle the `log` event 1s after it arrives
# (user_quiescent_period). The `greet` query filters on role=ui, so only agent 2 acks and
# responds.
#
# Watch query.acks, query.responses and serf.handler.user (two events on three agents). The
# response arrives immediately, although `serf query` waits for its full 3.2s timeout.
version: 1
name: serf-tutorial
description: "The Serf tutorial: join, user events and a query"
seeds: 1                         # the counts in `thresholds` assume a single run
duration: 60s
cluster:
  preset: serf-lan
  start: empty
  names: "{group}"
  groups:
    - {name: node1, nodes: 1, tags: {role: apiserver}}
    - {name: node2, nodes: 1, tags: {role: ui}}
    - {name: node3, nodes: 1, tags: {role: apiserver}}
network:
  latency: 200us
timeline:
  - {at: 5s, id: two-to-one, join: {nodes: node2, via: node1}}
  - {at: 7s, id: one-to-three, join: {nodes: node1, via: node3}}
  - {at: 15s, id: log, user-event: {nodes: node1, name: log, payload: payload}}
  - at: 25s
    id: greet
    query: {nodes: node1, name: greet, payload: payload, filters: {tags: {role: ui}}, answer: {payload: "hello,node2"}}   # role: apiserver fails both query counts
  - {at: 35s, id: memresponse, user-event: {nodes: node1, name: memresponse, payload: xcxx}}
thresholds:
  # The lists stay incomplete for the 2s between the two joins.
  convergence: ["max < 3s"]
  event.t100: ["max < 500ms"]
  event.missed: ["count == 0"]
  serf.handler.user: ["count == 6"]
  query.acks: ["count == 1"]
  query.responses: ["count == 1"]
  query.response.time: ["max < 500ms"]

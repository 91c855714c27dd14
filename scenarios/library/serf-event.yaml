# yaml-language-server: $schema=./scenario.schema.json
#
# Each agent forwards the event to three others every 200ms until it has sent 12 copies, so
# dissemination time grows logarithmically with cluster size. Handlers see the event 1s later
# because of coalescing, which the event.t50 to event.t100 metrics exclude.
#
# Compare event.t999 with event.t50, and check event.pushpull. An agent that misses every copy
# gets the event in its next push/pull sync, up to two minutes later.
version: 1
name: serf-event
description: A Serf user event spreads to 200 agents
seeds: 20
duration: 60s
cluster:
  preset: serf-lan               # retransmit_mult: 1 fails event.t99 and event.missed
  nodes: 200
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: {from: 5s, to: 10s}, id: deploy, user-event: {nodes: {pick: 1}, name: deploy, payload: v2}}
thresholds:
  event.t50: ["p(99) < 1s"]
  event.t99: ["p(99) < 3s"]
  event.missed: ["count == 0"]

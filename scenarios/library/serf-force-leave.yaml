# yaml-language-server: $schema=./scenario.schema.json
#
# Serf retries a failed agent for a day. force-leave marks it as left on all agents in about a
# second, which stops the retries. A live agent refutes a force-leave with a newer join intent and
# is alive again within two gossip exchanges.
#
# With prune, the mistake cannot be refuted: the other agents erase the member, and it keeps
# running without appearing in their lists. Both stuck_leaving and serf.member.reap should be 0.
version: 1
name: serf-force-leave
description: force-leave on a crashed agent and on a live one
seeds: 10
duration: 90s
cluster:
  preset: serf-lan
  nodes: 30
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 5s, id: kill, crash: {nodes: node-07}}
  - {at: 40s, id: clean-up, force-leave: {nodes: node-07, by: node-00}}
  - {at: 60s, id: mistake, force-leave: {nodes: node-08, by: node-00}}   # prune: true fails serf.member.reap
thresholds:
  stuck_leaving: ["count == 0"]
  serf.member.reap: ["count == 0"]
  false_positives.episodes: ["count == 0"]

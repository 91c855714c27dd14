# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: serf-force-leave
description: >-
  What does force-leave do to a crashed agent, and to one that is alive after all?
  A crashed one is failed and would be tried again for a day; force-leave makes it left in all lists within a second or so, and
  nobody tries it any more. Told of a live agent, the others hold it leaving until it hears of that and refutes with a
  join intent of a later Lamport time: back to alive within two gossip exchanges.
  With prune the same mistake is beyond refutation: the others erase the member from their lists, and it goes on among
  them without being in any list but its own.
  Look at stuck_leaving (nobody) and at serf.member.reap (nobody forgotten).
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

# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: serf-leave-and-crash
description: >-
  How does an agent that left differ from one that crashed, and for how long?
  One of ten agents leaves, half a minute later another one crashes.
  The leaver tells twice: an intent of Serf's, which makes it leaving in all lists, then memberlist's own farewell,
  which makes it left. It is done after two broadcasts and one second of leave_propagate_delay, and nobody ever suspects it.
  The crashed one says nothing; it is probed, suspected, and failed in all lists after some seconds.
  What follows differs too: a failed member is tried again every reconnect_interval and kept for reconnect_timeout, a
  left one is not tried and kept for tombstone_timeout; and while it is kept, state exchanges make the members'
  clocks run on their own (clock.member.skew), though nothing happens any more.
  Look at serf.member.left and serf.member.failed, the leaver's own list included, at leave.time, at detection.all, and
  at left_as_failed: now and then a state exchange outdates the intent at somebody, who then notes a failure.
seeds: 10
duration: 90s
cluster:
  preset: serf-lan
  nodes: 10
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, id: goodbye, leave: {nodes: node-7}}
  - {at: 40s, id: kill, crash: {nodes: node-8}}
thresholds:
  left_as_failed: ["count <= 5"]   # of 10 leaves
  leave.time: ["max < 3s"]      # leave_propagate_delay: 3s, as Consul has it, fails
  detection.all: ["max < 20s"]
  false_positives.episodes: ["count == 0"]

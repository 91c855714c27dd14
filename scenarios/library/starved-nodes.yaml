# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: starved-nodes
description: >-
  What do nodes that get hardly any processor time do to the others?
  Eight of 100 nodes freeze for 16 s, wake for a moment and freeze again, as on an overcommitted host.
  When such a node wakes, all its timers have run out and none of the answers has been read yet: it suspects whom it
  had probed, and buries whom it had suspected. Lifeguard's answer is to give an unconfirmed
  suspicion six times as long (suspicion_max_timeout_mult): an accuser that nobody joins waits, and hears the
  refutation at one of its next wakings. With 1 every suspicion has the short time, as in plain SWIM.
  Look at false_positives.episodes with both values; false_positives.records.unimpaired leaves out what involves the frozen nodes.
seeds: 5
duration: 3m
cluster:
  preset: memberlist-lan
  nodes: 100
  config:
    suspicion_max_timeout_mult: 6    # 1 fails
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 16s, every: 16064ms, until: 130s, id: starve, pause: {nodes: {pick: 8}}}
thresholds:
  # Per node-hour; about 2.2 with these settings, 12 with suspicion_max_timeout_mult 1.
  false_positives.episodes: ["rate < 5"]

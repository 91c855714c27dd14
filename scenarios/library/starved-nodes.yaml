# yaml-language-server: $schema=./scenario.schema.json
#
# Eight of 100 nodes repeatedly freeze for 16s and resume briefly, as on an overcommitted host.
# When one resumes, its timers fire before it reads any acks, so it suspects the nodes it probed
# and marks its suspects dead.
#
# Lifeguard gives unconfirmed suspicions six times as long (suspicion_max_timeout_mult), which
# leaves time for the refutation to arrive. A value of 1 behaves like plain SWIM. Compare
# false_positives.episodes for both values. false_positives.records.unimpaired excludes the paused
# nodes.
version: 1
name: starved-nodes
description: False positives caused by CPU-starved nodes
seeds: 5
duration: 3m
cluster:
  preset: memberlist-lan
  nodes: 100
  config:
    suspicion_max_timeout_mult: 6    # 1 fails false_positives.episodes
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 16s, every: 16064ms, until: 130s, id: starve, pause: {nodes: {pick: 8}}}
thresholds:
  # Per node-hour; about 2.2 with these settings, 12 with suspicion_max_timeout_mult 1.
  false_positives.episodes: ["rate < 5"]

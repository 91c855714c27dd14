# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: first-crash
description: >-
  One of 64 nodes crashes, and a little later another one changes its metadata.
  Look at how long the crash stays unnoticed (a probe must hit the victim), how long the suspicion runs
  before anybody declares the victim dead, and how much faster plain news travels than bad news.
seeds: 20
duration: 60s
cluster:
  preset: memberlist-lan
  nodes: 64
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: {from: 5s, to: 6s}, id: crash, crash: {nodes: {pick: 1, as: victim}}}
  - {at: {from: 40s, to: 41s}, id: change, update: {nodes: {pick: 1}, meta_bytes: 64}}
thresholds:
  # 7.2 s of suspicion (suspicion_mult 4 x log10(64) x 1 s), and the time until a probe hits the victim.
  detection.first: ["med < 12s"]
  detection.all: ["p(99) < 20s"]
  # Not t100: with 8 copies of a message, one update in thirty misses somebody (see update-straggler).
  dissemination.t90: ["p(99) < 2s"]
  false_positives.episodes: ["count == 0"]

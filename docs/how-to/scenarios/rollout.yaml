version: 1
name: rollout
description: A crash midway through a settings rollout, at 10% packet loss
seeds: 40
duration: 4m
cluster:
  preset: consul-lan
  nodes: 60
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 10%
timeline:
  - at: 1s
    id: rollout
    set-config:
      nodes: {pick: 30}
      config: {probe_interval: 500ms, probe_timeout: 200ms, suspicion_mult: 3}
      by: live
  - {at: {from: 2m, to: 2m10s}, id: crash, crash: {nodes: {pick: 1}}}
thresholds:
  detection.all: ["p(90) < 15s"]
  false_positives.episodes: ["rate < 0.1"]

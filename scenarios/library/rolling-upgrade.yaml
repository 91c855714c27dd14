# yaml-language-server: $schema=./scenario.schema.json
#
# Each server leaves gracefully and restarts, and the rollout waits for autopilot. The leader hands
# over before it leaves. Releases before 1.8.17 cannot do that and need a full election.
version: 1
name: rolling-upgrade
description: A graceful rolling restart of Consul servers
seeds: 20
duration: 3m
cluster:
  preset: consul-lan
  nodes: 10 # 3 servers and 7 clients
  consul: {servers: 3}
timeline:
  - at: 10s
    rolling-restart: {nodes: servers, leave: true, down: 2s, order: leader-last, wait: healthy}
thresholds:
  leader.downtime: ["max < 1s"]

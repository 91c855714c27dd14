# yaml-language-server: $schema=./scenario.schema.json
#
# The isolated holder's query hangs, so the holder keeps working after its session has ended. The
# rival starts after the lock-delay, and both run at once. To make the holder stop in time, add
# `--set locks.job.renew_timeout=15s`.
version: 1
name: consul-lock-partition
description: The holder of a Consul lock is partitioned
seeds: 20
duration: 4m
cluster:
  preset: consul-lan
  nodes: 6 # 3 servers and 3 clients
  consul: {version: "1.7.3", servers: 3, writers: 0}
locks:
  job: {nodes: clients, preset: consul-lock}
timeline:
  - {at: {from: 10s, to: 40s}, for: 90s, partition: holder}
thresholds:
  locks.failover_time: ["max < 30s"]

# yaml-language-server: $schema=./scenario.schema.json
#
# The isolated holder's query hangs, so the holder keeps working after its session has ended. The
# longest lock-delay makes the rival wait until the holder has stopped. With the default of 15s
# (`--set locks.job.lock_delay=15s`), both run at once.
version: 1
name: consul-lock-partition
description: The holder of a Consul lock is partitioned
seeds: 20
duration: 3m
cluster:
  preset: consul-lan
  nodes: 6 # 3 servers and 3 clients
  consul: {version: "1.7.3", servers: 3, writers: 0}
locks:
  job: {nodes: clients, preset: consul-lock, lock_delay: 60s}
timeline:
  - {at: {from: 10s, to: 40s}, partition: holder}
thresholds:
  locks.overlaps: ["count == 0"]

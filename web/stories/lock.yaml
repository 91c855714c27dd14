# Partitioned holder: can two processes hold a Consul lock?
version: 1
name: lock
description: >-
  The holder of a lock is partitioned. Consul frees the lock, and another process acquires it
  before the old holder notices. Raise the lock-delay to shorten the overlap.
seeds: 20
duration: 3m
cluster:
  preset: consul-lan
  nodes: 6 # 3 servers and 3 clients
  consul: {version: "1.7.3", servers: 3}
locks:
  job: {nodes: clients}
timeline:
  - {at: {from: 20s, to: 50s}, id: partition, partition: {nodes: holder}}

# yaml-language-server: $schema=./scenario.schema.json
#
# A walkthrough from 2018 with Consul 1.4.0. The third server starts the first election, and
# autopilot promotes two more. It then removes two crashed leaders, but not a third, because this
# release never removes one voter of three. Follow it with `--view first-0`.
version: 1
name: consul-autopilot
description: "Consul 1.4.0: autopilot promotes and removes servers"
seeds: 10
duration: 5m
cluster:
  preset: consul-lan
  start: empty
  retry_join: first-0
  groups:
    - {name: first, nodes: 1}
    - {name: later, nodes: 4, start: stopped}
  consul: {version: "1.4.0", servers: [first, later], bootstrap_expect: 3, writers: 0}
timeline:
  - {at: 20s, join: later-0}
  - {at: 24s, join: later-1}
  - {at: 61s, join: later-2}
  - {at: 64s, join: later-3}
  - {at: 2m, every: 1m, times: 3, id: crashes, crash: leader}
thresholds:
  leader.downtime: ["max < 3m"]

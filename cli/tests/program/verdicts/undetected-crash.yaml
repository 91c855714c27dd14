version: 1
name: undetected-crash
description: A crash goes undetected for 50s, and then all other nodes restart.
duration: 5m
cluster: {nodes: 8, config: {suspicion_mult: 100}}
timeline:
  - {at: 10s, crash: node-7}
  - {at: 60s, rolling-restart: {nodes: all, every: 1s}}

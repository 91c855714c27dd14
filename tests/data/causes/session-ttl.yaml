version: 1
name: session-ttl
description: session TTL
seeds: 2
duration: 90s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}
locks: {job: {nodes: [node-3, node-4], ttl: 30s}}
timeline:
  - {at: 5s, release-lock: {lock: job, mode: kill}}
  - {at: 3s, id: distraction, crash: node-5}

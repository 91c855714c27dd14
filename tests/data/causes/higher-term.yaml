version: 1
name: higher-term
description: higher term
seeds: 2
duration: 80s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, version: "1.7.3", cleanup_dead_servers: false, writers: 0}}
timeline:
  - {at: 5s, for: 40s, id: planted, partition: {groups: [{nodes: followers, pick: 1}, rest]}}
  - {at: 3s, id: distraction, crash: node-5}
thresholds: {leader.downtime: ["max < 1s"]}

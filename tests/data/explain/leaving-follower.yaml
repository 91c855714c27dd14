version: 1
name: leaving-follower
seeds: 20
duration: 50s
cluster: {preset: consul-lan, nodes: 5, retry_join: servers, consul: {version: "1.7.2", servers: 5}}
timeline:
  - {at: {from: 10s, to: 20s}, id: cycle, rolling-restart: {nodes: {nodes: followers, pick: 1}, leave: true, down: 2s, every: 1s}}

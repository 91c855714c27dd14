version: 1
name: tiny-delay
duration: 4m
cluster: {preset: consul-lan, nodes: 8, consul: {servers: 3, raft_multiplier: 1}}
network: {loss: 25%}
timeline:
  - {at: 5s, id: noise, delay: 1ms}
thresholds:
  leader.elections: count == 0

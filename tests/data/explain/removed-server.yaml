version: 1
name: removed-server
duration: 3m
cluster: {preset: consul-lan, nodes: 3, consul: {version: "1.7.3", servers: 3}}
timeline:
  - {at: 10s, id: first, crash: {nodes: {nodes: followers, pick: 1, as: first}}}
  - {at: 70s, id: second, crash: leader}
  - {at: 100s, id: back, restart: {nodes: {picked: first}}}

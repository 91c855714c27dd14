version: 1
name: all-servers-leave
duration: 3m
cluster: {preset: consul-lan, nodes: 3, consul: {version: "0.6.4", servers: 3, bootstrap_expect: 3}}
timeline:
  - {at: 20s, leave: node-0}
  - {at: 50s, leave: node-1}
  - {at: 80s, leave: node-2}
  - {at: 2m, restart: {nodes: all, via: node-0}}

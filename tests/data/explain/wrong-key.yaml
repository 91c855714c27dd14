version: 1
name: wrong-key
duration: 3m
cluster:
  preset: consul-lan
  encryption: v1
  groups:
    - {name: server, nodes: 3}
    - {name: reinstalled, nodes: 1, start: stopped, config: {encryption: {keys: [1], primary: 1}}}
  consul: {version: "1.7.4", servers: [server, reinstalled], bootstrap_expect: 3}
timeline:
  - {at: 30s, crash: {nodes: server-2, kind: host}}
  - {at: 60s, join: reinstalled-0}

version: 1
name: new-addresses
description: new server addresses
seeds: 2
duration: 40s
cluster: {preset: nomad, nodes: 6, nomad: {servers: 3, writers: 1}}
timeline:
  - {at: 5s, id: planted, restart: {nodes: servers, delay: 2s, address: new}}
  - {at: 3s, id: distraction, crash: node-5}

version: 1
name: failed-push
description: failed push
seeds: 4
duration: 130s
cluster: {preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}
services: {web: {nodes: [node-3, node-4], check: {interval: 1s}}}
dns: {interval: 1s}
timeline:
  - {at: 5s, id: planted, crash: {nodes: {nodes: followers, pick: 1}}}
  - {at: 5s, fail-service: {service: web}}
  - {at: 3s, id: distraction, loss: {between: [node-4, node-5], probability: 30%}}

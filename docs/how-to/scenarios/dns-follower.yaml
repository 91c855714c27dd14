version: 1
name: follower-dies
seeds: 20
duration: 3m
cluster:
  preset: consul-lan
  nodes: 11
  consul: {version: "1.7.3", servers: 3, writers: 0}
services:
  web: {nodes: clients, check: {interval: 1s}}
timeline:
  - {at: 10s, crash: {nodes: {nodes: followers, pick: 1}}}
  - {at: 10s, fail-service: {service: web}}

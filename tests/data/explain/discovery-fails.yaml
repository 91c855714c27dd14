version: 1
name: discovery-fails
duration: 10m
cluster: {preset: dskit, nodes: 3, start: joining, retry_join: {nodes: all, discovery: dns}}
timeline:
  - {at: 0s, discovery-outage: all}

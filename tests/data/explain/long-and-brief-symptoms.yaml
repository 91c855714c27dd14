version: 1
name: long-and-brief-symptoms
seeds: 10
duration: 3m
cluster: {preset: dskit, nodes: 12}
timeline:
  - {at: 1m, every: 3m, for: 40s, partition: {nodes: {pick: 1, repick: true}}}

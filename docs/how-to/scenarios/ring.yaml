version: 1
name: ring
description: Random instances update their ring entries
seeds: 2
duration: 2m
cluster: {preset: dskit, nodes: 10}
timeline:
  - {at: 10s, every: {mean: 5s}, until: 110s, ring-change: {nodes: {pick: 1, repick: true}}}

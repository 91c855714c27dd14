version: 1
name: updates-hide-split
seeds: 1
duration: 10m
cluster: {nodes: 8}
timeline:
  - {at: 10s, for: 2m, partition: [[node-0,node-1,node-2,node-3], rest]}
  - {at: 140s, every: 10s, until: 9m, update: node-0}
  - {at: 9m, join: {nodes: node-0, via: node-7}}
thresholds: {convergence: max < 30s}

version: 1
name: no-ring-left
seeds: 1
duration: 10m
cluster: {nodes: 4, preset: dskit}
timeline:
  - {at: 10s, crash: node-3}
  - {at: 9m, crash: all}
thresholds: {ring.gone: count == 0}

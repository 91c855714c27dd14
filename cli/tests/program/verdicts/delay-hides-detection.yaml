version: 1
name: delay-hides-detection
seeds: 1
duration: 10m
cluster: {nodes: 8, config: {suspicion_mult: 100}}
timeline:
  - {at: 10s, crash: node-7}
  - {at: 11s, for: 5m, delay: 1ms}
thresholds: {convergence: max < 20s}

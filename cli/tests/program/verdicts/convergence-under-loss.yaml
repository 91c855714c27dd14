version: 1
name: convergence-under-loss
description: After 10s, 90% of UDP packets are lost, and the cluster never recovers.
duration: 10m
seeds: 3
cluster: {nodes: 16}
timeline:
  - {at: 10s, loss: 90%}
thresholds:
  convergence: max < 1s

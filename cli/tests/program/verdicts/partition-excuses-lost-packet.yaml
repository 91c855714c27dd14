version: 1
name: partition-excuses-lost-packet
seeds: 1
duration: 3m
cluster: {nodes: 4}
timeline:
  - {at: 5s, send: {nodes: node-0, to: node-1}}
  - {at: 10s, for: 100ms, block: {nodes: node-1, protocol: udp}}
  - {at: 10.01s, send: {nodes: node-0, to: node-1}}
  - {at: 11s, id: split, partition: node-1}
thresholds: {direct.missed: count == 0, direct.t100: max < 5s}

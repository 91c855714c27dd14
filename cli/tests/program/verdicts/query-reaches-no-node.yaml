version: 1
name: query-reaches-no-node
seeds: 1
duration: 2m
cluster: {nodes: 8, preset: serf-lan}
timeline:
  - {at: 10s, block: {nodes: all, protocol: udp}}
  - {at: 11s, query: {nodes: node-0, name: q}}
thresholds: {query.responses.missing: count == 0, query.response.time: max < 5s}

version: 1
name: restart-excuses-lost-acks
seeds: 1
duration: 2m
cluster: {nodes: 8, preset: serf-lan}
timeline:
  - {at: 5s, for: 15s, block: {nodes: node-0, protocol: udp, direction: in}}
  - {at: 10s, query: {nodes: node-0, name: q, timeout: 60s}}
  - {at: 65s, id: later, restart: node-0}
thresholds: {query.acks.missing: count == 0, query.responses.missing: count == 0, query.ack.time: max < 5s}

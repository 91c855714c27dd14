target: all
memberlist:
  cluster_label: mimir-prod
  join_members: [mimir-gossip-ring.monitoring.svc.cluster.local:7946]
  gossip_interval: 200ms
  pull_push_interval: 30s
  retransmit_factor: 2

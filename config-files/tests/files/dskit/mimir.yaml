# A metrics store of one zone, three writers.
multitenancy_enabled: true
target: all
common:
  storage:
    backend: s3
    s3:
      endpoint: minio:9000
      secret_access_key: ${S3_SECRET}
blocks_storage:
  tsdb:
    dir: /data/ingester
ingester:
  ring:
    replication_factor: 3
    kvstore:
      store: memberlist
memberlist:
  cluster_label: metrics-prod
  join_members:
    - mimir-gossip-ring.metrics.svc.cluster.local:7946
  gossip_interval: 500ms
  gossip_nodes: 4
  pull_push_interval: 1m
  rejoin_interval: 90s
server:
  http_listen_port: 8080

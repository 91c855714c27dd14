auth_enabled: false
server: {http_listen_port: 3100, log_level: info}
common:
  path_prefix: /loki
  replication_factor: 3
  ring: {kvstore: {store: memberlist}}
memberlist:
  abort_if_cluster_join_fails: false
  bind_port: 7946
  join_members: [loki-0.loki:7946, loki-1.loki:7946, loki-2.loki:7946]
  max_join_backoff: 1m
  max_join_retries: 10
  min_join_backoff: 1s
  dead_node_reclaim_time: 30s
  gossip_to_dead_nodes_time: 15s
  left_ingesters_timeout: 30s
  randomize_node_name: false
schema_config:
  configs: []

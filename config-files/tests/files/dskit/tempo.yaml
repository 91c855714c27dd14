distributor:
  receivers: {otlp: {protocols: {grpc: {}}}}
ingester: {max_block_duration: 5m}
memberlist:
  node_name: tempo-a
  stream_timeout: 10s
  retransmit_factor: 2
  compression_enabled: false
  received_messages_queue_size: 4096
  abort_if_cluster_join_fails: true
  tls_enabled: true
  tls_cert_path: /etc/tls/tls.crt
  tls_key_path: /etc/tls/tls.key

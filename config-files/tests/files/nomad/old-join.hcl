server {
  enabled        = true
  retry_join     = ["nomad.service.consul"]
  start_join     = ["10.0.0.5"]
  retry_max      = 0
  retry_interval = "30s"
}
consul { address = "127.0.0.1:8500" }
telemetry { prometheus_metrics = true }

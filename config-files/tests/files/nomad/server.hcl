region     = "europe"
datacenter = "fra1"
data_dir   = "/opt/nomad"
server {
  enabled          = true
  bootstrap_expect = 5
  encrypt          = "aPlaceholderKeyOf32Bytes0123456789abcdefgh="
  server_join {
    retry_join     = ["10.5.0.2:4648", "10.5.0.3:4648"]
    retry_max      = 3
    retry_interval = "15s"
  }
  heartbeat_grace           = "1m"
  min_heartbeat_ttl         = "30s"
  max_heartbeats_per_second = 20.0
}
acl { enabled = true }

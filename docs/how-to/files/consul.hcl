# A Consul agent with custom gossip settings.
datacenter  = "fra1"
data_dir    = "/opt/consul"
retry_join  = ["10.20.0.11", "10.20.0.12", "10.20.0.13"]
encrypt     = "an example, not a key"

# Tuned for faster failure detection.
gossip_lan {
  probe_interval = "500ms"
  probe_timeout  = "200ms"
  suspicion_mult = 3
}

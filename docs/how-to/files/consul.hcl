# Servers and clients of one data centre.
datacenter  = "fra1"
data_dir    = "/opt/consul"
retry_join  = ["10.20.0.11", "10.20.0.12", "10.20.0.13"]
encrypt     = "an example, not a key"

# Somebody wanted failures to be seen sooner.
gossip_lan {
  probe_interval = "500ms"
  probe_timeout  = "200ms"
  suspicion_mult = 3
}

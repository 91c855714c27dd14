# A Consul agent with the default gossip settings.
datacenter = "fra1"
data_dir   = "/opt/consul"
retry_join = ["10.20.0.11", "10.20.0.12", "10.20.0.13"]
encrypt    = "an example, not a key"

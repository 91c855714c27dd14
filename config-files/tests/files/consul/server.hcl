# A server of a three-server datacenter.
datacenter       = "eu-west-1"
node_name        = "consul-server-a"
data_dir         = "/opt/consul"
log_level        = "INFO"
server           = true
bootstrap_expect = 3
bind_addr        = "{{ GetInterfaceIP \"eth0\" }}"
client_addr      = "127.0.0.1"
retry_join       = ["10.20.0.11", "10.20.0.12", "10.20.0.13"]
encrypt          = "aPlaceholderThatLooksLikeAKey0123456789abcdE="

ui_config { enabled = true }
connect { enabled = true }

performance {
  raft_multiplier  = 1
  leave_drain_time = "10s"
}

gossip_lan {
  probe_timeout  = "1s"
  suspicion_mult = 6
}

acl = {
  enabled        = true
  default_policy = "deny"
  tokens {
    agent = "00000000-0000-0000-0000-00000000000a"
  }
}

autopilot { cleanup_dead_servers = true, last_contact_threshold = "1s", }

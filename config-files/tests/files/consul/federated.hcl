# A server that is also in the WAN pool of nine datacenters.
datacenter         = "ap-south-1"
primary_datacenter = "us-east-1"
server             = true
retry_join_wan     = ["10.1.0.10", "10.2.0.10"]
reconnect_timeout_wan = "168h"
translate_wan_addrs   = true
gossip_wan {
  gossip_nodes    = 5
  gossip_interval = "1s"
  probe_interval  = "7s500ms"
  probe_timeout   = "5s"
  retransmit_mult = 5
  suspicion_mult  = 8
}
gossip_lan { gossip_nodes = 5 }
tls {
  defaults {
    ca_file   = "/etc/consul/ca.pem"
    cert_file = "/etc/consul/server.pem"
    key_file  = "/etc/consul/server-key.pem"
  }
}

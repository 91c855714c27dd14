region               = "asia"
name                 = "sgp-1"
server {
  enabled              = true
  authoritative_region = "global"
  rejoin_after_leave   = true
  num_schedulers       = 4
  raft_multiplier      = 5
  redundancy_zone      = "a"
}
advertise { serf = "203.0.113.7:4648" }
ports { http = 4646, rpc = 4647, serf = 4648, }
tls {
  http = true
  rpc  = true
  ca_file   = "/etc/nomad/ca.pem"
  key_file  = "/etc/nomad/key.pem"
  cert_file = "/etc/nomad/cert.pem"
}

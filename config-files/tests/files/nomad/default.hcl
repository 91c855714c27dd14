# Nothing of gossip can be said; these are defaults of its surroundings.
data_dir  = "/opt/nomad/data"
bind_addr = "0.0.0.0"
server {
  enabled            = true
  bootstrap_expect   = 3
  rejoin_after_leave = false
}

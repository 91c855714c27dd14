# A small installation: server and client in one agent.
data_dir = "/var/nomad"
server {
  enabled            = true
  bootstrap_expect   = 1
  rejoin_after_leave = true
}
client {
  enabled = true
  host_volume "data" { path = "/srv/data" }
}
plugin "docker" {
  config { allow_privileged = false }
}
leave_on_interrupt = true
leave_on_terminate = true

# Many small agents behind thin lines: slower, quieter, slow to give up.
datacenter = "stores"
data_dir   = "/data/consul"
gossip_lan {
  gossip_interval = "1s"
  probe_interval  = "5s"
  probe_timeout   = "3s"
  suspicion_mult  = 5
}
reconnect_timeout   = "8h"
disable_coordinates = true

# The published defaults of both pools, as the documentation prints them.
gossip_lan {
  gossip_nodes    = 3
  gossip_interval = "200ms"
  probe_interval  = "1s"
  probe_timeout   = "500ms"
  retransmit_mult = 4
  suspicion_mult  = 4
}
gossip_wan {
  gossip_nodes    = 3
  gossip_interval = "500ms"
  probe_interval  = "5s"
  probe_timeout   = "3s"
  retransmit_mult = 4
  suspicion_mult  = 6
}
reconnect_timeout       = "72h"
reconnect_timeout_wan   = "72h"
rejoin_after_leave      = false
disable_coordinates     = false
encrypt_verify_incoming = true
encrypt_verify_outgoing = true

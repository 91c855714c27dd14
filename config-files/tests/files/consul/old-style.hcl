// Quoted keys, `=` before a block, trailing commas and a heredoc: what HCL 1 lets through.
"datacenter" = "dc2",
"server"     = true,
"gossip_wan" = {
  "suspicion_mult" = 8,
  "probe_interval" = "10s",
}
"gossip_lan" = {
  "retransmit_mult" = 6,
  "gossip_interval" = "100ms",
},
/* the banner of the
   login shell */
"node_meta" = { "note" = <<-EOF
    owned by the platform team
    EOF
}
check "mem" {
  args     = ["/usr/local/bin/check_mem.sh"]
  interval = "30s"
}
watches = [
  { type = "key", key = "foo", handler_type = "script", args = ["/bin/true"], },
]

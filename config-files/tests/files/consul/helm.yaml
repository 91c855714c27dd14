# Values of the chart, with the agents' own settings as JSON.
global:
  name: consul
  datacenter: k8s-a
  gossipEncryption:
    secretName: consul-gossip
    secretKey: key
server:
  replicas: 3
  extraConfig: |
    {
      "gossip_lan": {"suspicion_mult": 5},
      "gossip_wan": {"probe_timeout": "4s"},
      "reconnect_timeout": "48h",
      "performance": {"raft_multiplier": 2}
    }
client:
  enabled: true
  extraConfig: |
    {"gossip_lan": {"suspicion_mult": 6}}

# Values of a chart: the application's file is below.
image: {repository: example/mimir, tag: "3.0"}
mimir:
  structuredConfig:
    limits: {max_global_series_per_user: 0}
    memberlist:
      join_members: [dns+gossip-ring:7946]
      gossip_nodes: 5
      zone_aware_routing:
        enabled: true
        instance_availability_zone: zone-a
ingester: {replicas: 12}

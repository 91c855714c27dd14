//! The topics that group metrics.

/// Declares [`Topic`] from rows of variant and display name.
macro_rules! topics {
    ($($topic:ident $name:literal)*) => {
        /// A subject that one or more metrics measure. A comparison names each topic once, and a
        /// summary lists symptoms in this order.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Topic {
            $(#[doc = concat!("Metrics about ", $name, ".")] $topic,)*
        }

        impl Topic {
            /// Returns the name to use in a sentence.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$topic => $name,)*
                }
            }
        }
    };
}

topics! {
    Problems "problems"
    Splits "splits"
    Exits "agent exits"
    MemberLists "wrong member lists"
    Udp "UDP outages"
    QuorumLoss "write quorum failures"
    PartitionDeaths "partition deaths"
    PostPartition "post-partition false positives"
    Flapping "flapping"
    PrunedBroadcasts "pruned broadcasts"
    MissedNotifications "missed notifications"
    IgnoredSilences "pages for silenced alerts"
    UnhealthyInstances "unhealthy instances"
    DroppedMessages "dropped messages"
    StaleInstances "stale ring instances"
    MissedUpdates "missed updates"
    MissedEvents "missed events"
    MissedQueries "missed queries"
    MissedBroadcasts "missed broadcasts"
    LostMessages "lost direct messages"
    MissedSilences "missed silences"
    MissedRingUpdates "missed ring updates"
    MissedContainers "missed containers"
    StaleContainers "stale containers in DNS"
    LostContainers "containers missing from DNS"
    MissedLeaves "leaves seen as failures"
    StuckLeaves "stuck leaves"
    NameConflicts "name conflicts"
    FalsePositives "false positives"
    MergedClusters "merged clusters"
    Detection "failure detection"
    Dissemination "dissemination"
    Convergence "convergence"
    Recovery "partition recovery"
    Joins "joins"
    Suspicions "suspicions"
    Probes "probes"
    Bandwidth "bandwidth"
    ZoneBandwidth "cross-zone bandwidth"
    Network "network traffic"
    Queues "queue depth"
    EventDelivery "event delivery"
    QueryDelivery "query delivery"
    QueryReplies "query replies"
    Keys "key operations"
    Clocks "Lamport clocks"
    Coordinates "coordinates"
    Broadcasts "broadcasts"
    DirectMessages "direct messages"
    SilenceDelivery "silence delivery"
    LateSilences "late silences"
    NotificationTime "notification time"
    Duplicates "duplicate notifications"
    RingUpdates "ring updates"
    NewContainers "new containers in DNS"
    NetworkJoins "network joins"
    RaftSafety "Raft safety"
    Writes "write availability"
    WriteLatency "write latency"
    Leadership "leadership"
    FailureTolerance "failure tolerance"
    DownClients "Nomad clients marked down"
    ClientDetection "Nomad client detection"
    WanFalsePositives "WAN false positives"
    WanDetection "WAN failure detection"
    DnsStaleness "DNS staleness"
    MissedDnsChanges "missed DNS changes"
    MissingInstances "instances missing from DNS"
    FailedDnsQueries "failed DNS queries"
    SlowDnsQueries "slow DNS queries"
    Deregistration "deregistration"
    TwoHolders "two lock holders"
    LostLocks "lost locks"
    LockFailover "lock failover"
    RealAgents "real agents"
    Activity "routine activity"
}

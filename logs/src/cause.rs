//! The causes that logs can show. Their names are those of [`wavetank::explain::all_causes`], except
//! for three faults that the simulator lacks.

macro_rules! causes {
    ($($id:ident $name:literal $sentence:literal $check:literal)*) => {
        /// A cause of an incident.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Cause {
            $(#[doc = $sentence] $id,)*
        }

        impl Cause {
            /// All causes.
            pub const ALL: &[Self] = &[$(Self::$id),*];

            const fn texts(self) -> [&'static str; 3] {
                match self {
                    $(Self::$id => [$name, $sentence, $check],)*
                }
            }
        }
    };
}

causes! {
    Frozen "frozen node" "NODE froze: its host accepted connections, but the process did not answer."
        "Look for VM pauses, swapping, CPU throttling or long garbage collections."
    Starved "CPU starvation" "NODE answered late and irregularly, as a process without enough CPU does."
        "Check the CPU usage, steal time and throttling."
    Stopped "stopped node" "NODE stopped without a graceful leave."
        "Look for an exit, an OOM kill or a reboot in the system log."
    Partition "partition" "The network separated NODE from the other nodes."
        "Look for link, route or firewall changes."
    Link "partition" "NODE could not reach each other, but reached the other nodes."
        "Check the route and the firewall rules between the two."
    OneWay "one-way block" "Traffic of NODE passed in only one direction."
        "Check the inbound and outbound firewall rules for the gossip port."
    ClosedUdp "closed UDP port" "UDP was blocked for NODE, while TCP worked."
        "Allow UDP on the gossip port in both directions."
    ClosedTcp "closed TCP port" "TCP connections to NODE failed, while UDP worked."
        "Allow TCP on the gossip port."
    UnreachableAddress "unreachable address" "NODE advertised an address that other nodes cannot reach."
        "Check the advertise address, NAT and the inbound firewall rules."
    LossyPath "lossy path" "Many packets to or from NODE were lost."
        "Check the interface's drop counters, and run `mtr` to the node."
    Loss "packet loss" "Packets were lost throughout the network."
        "Estimate the loss with `wavetank import`."
    Latency "high latency" "Packets to and from NODE took longer than the probe timeout."
        "Measure the round-trip time, and compare it with `probe_timeout`."
    WrongKey "wrong key" "NODE used a different gossip key from the other nodes."
        "Compare the `encrypt` setting and the keyring file in the data directory."
    WrongLabel "wrong label" "NODE used a different cluster label from the other nodes."
        "Compare the labels, or check whether the node belongs to another cluster."
    ReusedName "reused name" "The name NODE was claimed at two addresses."
        "Give each node its own name, and a new name if its address changes."
    ReusedAddress "reused address" "Another process had the address of NODE."
        "Leave gracefully before an address is reused, and check NAT."
    RefusedMerge "refused merge" "NODE was refused for its datacenter, or for a node ID that another node had."
        "Compare the `datacenter` settings. For a duplicate ID, delete `node-id` from the data directory of the copy."
    FailedJoin "failed join" "The agent reached none of the addresses that it tried to join."
        "Check the join addresses and the firewall. Each address needs the gossip port, not the HTTP port."
    Discovery "discovery outage" "The names of the nodes to join did not resolve."
        "Check the join names and the DNS service. A headless Kubernetes service needs `publishNotReadyAddresses`."
    FullQueue "full queue" "Messages exceeded the limit of a queue or of their size."
        "Look for a burst of joins, events or alerts. An Alertmanager without peers never drains its queue: turn off its clustering."
    ForeignCluster "foreign cluster" "The ring had instances of another cluster."
        "Set a different cluster label in each cluster."
    StoppedLeader "stopped leader" "The leader NODE stopped, and the other servers held an election."
        "Look for an exit, an OOM kill or a reboot in the system log."
    FrozenLeader "frozen leader" "The leader NODE froze, and the other servers held an election."
        "Look for VM pauses, swapping, CPU throttling or a slow disk."
    IsolatedLeader "isolated leader" "The leader NODE could not reach a quorum."
        "Look for link, route or firewall changes."
    HigherTerm "higher term" "NODE raised its term while it was isolated, and deposed the leader when it returned."
        "Upgrade to a release with Raft pre-vote."
    LostQuorum "lost quorum" "No server could reach a majority of the voters."
        "Compare `operator raft list-peers -stale` with the running servers."
    NoVote "server without a vote" "NODE was running, but it was not a voter."
        "Compare `operator raft list-peers -stale` with the running servers, and set `min_quorum`."
    NoPeers "no Raft peers" "The servers had cleared their lists of Raft peers."
        "Recover with `peers.json`."
    NewAddresses "new server addresses" "The address of NODE changed in a restart, and Raft still had the old one."
        "Restart servers one at a time, or recover with `peers.json`."
    WipedData "wiped data" "NODE started without Raft data, so a majority of the voters no longer existed."
        "Recover with `peers.json`. Replace one server at a time, and wait until it is a voter."
    Bootstrap "bootstrap" "The servers never formed a Raft cluster."
        "Check that `bootstrap_expect` servers have joined, and that all have the same value."
    SeveralBootstrap "several bootstrap servers" "More than one server ran in bootstrap mode."
        "Replace `bootstrap` with the same `bootstrap_expect` on all servers."
    LeaderFailedInGossip "leader failed in gossip" "Gossip marked the leader NODE as failed, while Raft still worked."
        "Check the firewall rules for the gossip port."
    BlockedRpc "blocked RPC port" "RPC connections to or from NODE failed, while gossip worked."
        "Check the firewall rules and the bind address of the RPC port."
    NoServers "no known servers" "The agent's gossip pool had no live server."
        "Check the join addresses, and the servers in the member list."
    NoAutoForget "no auto-forget" "The ring kept instances that had stopped without unregistering."
        "Forget them on the ring page."
    InstancesDown "instances down" "Too many replicas were down at once."
        "Compare the ring page with the running instances."
    SmallRing "small ring" "The ring had fewer instances than its replication factor needs."
        "Compare the ring page with `replication_factor`."
    Disk "stuck disk" "NODE could not write the Raft log."
        "Check the free space and the errors of the data directory's disk."
    Certificate "TLS error" "RPC connections failed because a certificate was not accepted."
        "Check the certificates' expiry, CA and names, and the clocks."
    SendError "send error" "The host of NODE could not send UDP packets."
        "Check the bind address, the size of the ARP table and the socket buffers."
    NoStart "failed start" "NODE could not start gossip."
        "Check the bind and advertise addresses, and whether the port is in use."
    FailingReceiver "failing receiver" "The receiver rejected notifications."
        "Check the receiver's own log."
}

impl Cause {
    /// Returns the name, such as `packet loss`.
    pub const fn name(self) -> &'static str {
        self.texts()[0]
    }

    /// Returns what happened to `nodes`, which is a list for people.
    pub fn sentence(self, nodes: &str) -> String {
        let sentence = self.texts()[1]
            .replace("leader NODE", if nodes.is_empty() { "leader" } else { "leader NODE" });
        let nodes = match (nodes, sentence.starts_with("NODE")) {
            ("", true) => "A node",
            ("", false) => "a node",
            ("this node", true) => "This node",
            _ => nodes,
        };
        sentence.replace("NODE", nodes)
    }

    /// Returns what confirms or fixes the cause, outside the logs.
    pub const fn advice(self) -> &'static str {
        self.texts()[2]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn causes_have_the_names_of_simulated_ones() {
        let is_known =
            |cause: &&Cause| wavetank::explain::all_causes().any(|c| c.name == cause.name());
        let unknown: Vec<_> = Cause::ALL.iter().filter(|cause| !is_known(cause)).collect();
        assert_eq!(unknown, [&Cause::Certificate, &Cause::SendError, &Cause::NoStart]);
    }
}

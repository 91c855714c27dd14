//! Turns the agents' events into log lines, with the wording of the real agents, and into words for
//! the digest.

use wavetank_protocol::{
    belief::Interner,
    consul::Event,
    raft::{self, Change, Role, ServerId},
};

use super::Agents;
use crate::{runtime::Hosts, watch::Severity};

impl Agents {
    /// Returns an event's kind and value for the digest.
    pub fn digest_words(event: Event) -> (u64, u64) {
        match event {
            Event::Raft(raft::Event::Entered(role, term)) => (role as u64, term),
            Event::Raft(raft::Event::LeaseExpired(since)) => (3, since.0),
            Event::Raft(raft::Event::NewerTerm(id)) => (4, id.0),
            Event::Raft(raft::Event::RefusedVote(id)) => (5, id.0),
            Event::Raft(raft::Event::Changed(Change::AddVoter(id, _))) => (6, id.0),
            Event::Raft(raft::Event::Changed(Change::AddNonvoter(id, _))) => (7, id.0),
            Event::Raft(raft::Event::Changed(Change::Remove(id))) => (8, id.0),
            Event::Raft(raft::Event::Committed(index)) => (9, index),
            Event::Bootstrapped => (10, 0),
            Event::BootstrapDisabled => (11, 0),
            Event::RemovingFailed(member) => (12, member.0.into()),
            Event::CleanupDenied => (13, 0),
            Event::Leaving => (14, 0),
            Event::WriteStarted => (15, 0),
            Event::WriteEnded(result) => (16, result.err().map_or(0, |error| error as u64 + 1)),
            Event::ClientDown(member) => (17, member.0.into()),
            Event::ClientReady(member) => (18, member.0.into()),
        }
    }

    /// Returns an event's log line, or `None` if the real agent logs nothing.
    pub fn log_line(
        hosts: &dyn Hosts,
        names: &Interner,
        event: Event,
    ) -> Option<(Severity, String)> {
        use Severity::{Error, Info, Warning};
        let name = |id: ServerId| names.name(hosts.host(Self::slot_of(id)).member());
        Some(match event {
            Event::Raft(raft::Event::Entered(role, term)) => {
                let role = match role {
                    Role::Follower => "follower",
                    Role::Candidate => "candidate",
                    Role::Leader => "leader",
                };
                (Info, format!("raft: entering {role} state: term={term}"))
            }
            Event::Raft(raft::Event::LeaseExpired(_)) => {
                (Warning, "raft: failed to contact quorum of nodes, stepping down".to_owned())
            }
            Event::Raft(raft::Event::NewerTerm(id)) => (
                Error,
                format!("raft: peer has newer term, stopping replication: peer={}", name(id)),
            ),
            Event::Raft(raft::Event::RefusedVote(id)) => (
                Warning,
                format!("raft: rejecting vote request since we have a leader: from={}", name(id)),
            ),
            Event::Raft(raft::Event::Changed(change)) => {
                let (command, id) = match change {
                    Change::AddVoter(id, _) => ("AddVoter", id),
                    Change::AddNonvoter(id, _) => ("AddNonvoter", id),
                    Change::Remove(id) => ("RemoveServer", id),
                };
                (
                    Info,
                    format!("raft: updating configuration: command={command} server={}", name(id)),
                )
            }
            Event::Bootstrapped => {
                (Info, "server: Found expected number of peers, attempting bootstrap".to_owned())
            }
            Event::BootstrapDisabled => {
                (Info, "server: Existing Raft peers reported, disabling bootstrap mode".to_owned())
            }
            Event::RemovingFailed(member) => (
                Info,
                format!(
                    "autopilot: Attempting removal of failed server node: name={}",
                    names.name(member)
                ),
            ),
            Event::CleanupDenied => (
                Warning,
                "autopilot: Failed to remove dead servers: too few voters would remain".to_owned(),
            ),
            Event::Leaving => (Info, "server: server starting leave".to_owned()),
            Event::WriteEnded(Err(error)) => {
                (Error, format!("agent: RPC failed: error=\"{}\"", error.text()))
            }
            Event::ClientDown(member) => {
                (Warning, format!("heartbeat: node TTL expired: node={}", names.name(member)))
            }
            Event::Raft(raft::Event::Committed(_))
            | Event::ClientReady(_)
            | Event::WriteStarted
            | Event::WriteEnded(Ok(())) => return None,
        })
    }
}

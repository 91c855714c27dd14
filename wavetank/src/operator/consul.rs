//! The log lines of Consul and Nomad agents, in the wording of the real agents.

use wavetank_applications::consul::{Event, Health};
use wavetank_protocol::serf::Status;
use wavetank_sim_core::{
    consul::Agents,
    plan::Cluster,
    watch::{EventContext, Record},
};

use super::Level;
use crate::trace::{Body, Word, agent_body};

/// Returns the line that an agent logs for a record, if any.
pub(super) fn log_line(
    cluster: &Cluster,
    context: EventContext<'_>,
    record: &Record,
) -> Option<(Level, String)> {
    macro_rules! log_lines {
        ($($pattern:pat $(if $guard:expr)? => $level:ident $text:literal $(, $value:expr)*;)*) => {
            match (agent_body(cluster, context, record)?, record) {
                $(($pattern, _) $(if $guard)? => (Level::$level, format!($text $(, $value)*)),)*
                (Body::WanMember(l), &Record::Event(Event::WanMember(id, _), _)) => {
                    let datacenter = cluster.datacenter_name(Agents::slot_of(id));
                    let event = member_event(l.status);
                    (Level::Info, format!("serf.wan: EventMember{event}: {}.{datacenter}", l.about))
                }
                _ => return None,
            }
        };
    }
    Some(log_lines! {
        Body::RaftRole(l) => Info "raft: entering {} state: term={}", l.role.word(), l.term;
        Body::LeaseExpired(_) => Warn "raft: failed to contact quorum of nodes, stepping down";
        Body::NewerTerm(l) => Err "raft: peer has newer term, stopping replication: peer={}", l.about;
        Body::VoteRefused(l) => Warn "raft: rejecting vote request since we have a leader: from={}", l.about;
        Body::RaftConfiguration(l) => Info "raft: updating configuration: command={} server={}", l.command.word(), l.about;
        Body::NoPeers(_) => Warn "raft: no known peers, aborting election";
        Body::Restoring(l) => Info "raft: copied to local snapshot: index={}", l.index;
        Body::Restored(_) => Info "raft: Installed remote snapshot";
        Body::Bootstrapped(_) => Info "server: Found expected number of peers, attempting bootstrap";
        Body::BootstrapDisabled(_) => Info "server: Existing Raft peers reported, disabling bootstrap mode";
        Body::RemovingServer(l) => Info "autopilot: Attempting removal of failed server node: name={}", l.about;
        Body::CleanupDenied(_) => Warn "autopilot: Failed to remove dead servers: too few voters would remain";
        Body::ServerLeaving(_) => Info "server: server starting leave";
        Body::NewLeader(l) => Info "agent: New leader elected: payload={}", l.about;
        Body::WriteFailed(l) => Err "agent: RPC failed: error=\"{}\"", l.error.text();
        Body::ClientDown(l) => Warn "heartbeat: node TTL expired: node={}", l.about;
        Body::CheckChanged(l) if l.status == Health::Passing => Info "agent: Check is now passing: check=service:{}", l.service;
        Body::CheckChanged(l) => Warn "agent: Check is now {}: check=service:{}", l.status.name(), l.service;
        Body::ServiceRemoved(l) => Info "agent: Deregistered service: service={}", l.service;
        Body::Synced(l) => Info "agent: Synced check: check=service:{}", l.service;
        Body::SyncFailed(l) => Err "agent.anti_entropy: failed to sync {}: error=\"{}\"", l.scope.word(), l.error.text();
        Body::Reconciled(l) => Info "server: {}: member={}", l.change.word(), l.about;
        Body::SessionExpired(l) => Info "server: Session TTL expired: node={}", l.about;
        Body::LockDelayed(l) => Warn "server.kvs: Rejecting lock of key due to lock-delay: key={}", l.lock;
        Body::LockAcquired(l) => Info "lock: Lock acquired: key={}", l.lock;
        Body::LockLost(l) => Err "lock: Lock lost, killing child: key={} reason=\"{}\"", l.lock, l.reason.word();
        Body::DnsFailed(l) => Err "agent.dns: rpc error: error=\"{}\"", l.error.text();
    })
}

/// Returns Serf's name for the event that leads to a status.
const fn member_event(status: Status) -> &'static str {
    match status {
        Status::Alive | Status::Leaving => "Join",
        Status::Failed => "Failed",
        Status::Left => "Leave",
        Status::None => "Reap",
    }
}

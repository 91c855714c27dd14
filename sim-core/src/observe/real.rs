//! What the collector knows of real agents (`wavetank serve`).
//!
//! The collector passes on each change to a node's record of an agent, and says whether a partition
//! explains it. The caller combines these changes with the agent's traffic, and reports back which
//! agents are members. Expectations apply to those agents.

use std::collections::{BTreeMap, VecDeque};

use wavetank_protocol::{
    Nanos, Time,
    formulas::retransmit_limit,
    member::{MemberState, Status},
    serf::payloads::Tags,
};

use super::{ClusterRef, MetricsCollector, measures::MeasureSet};
use crate::Slot;

/// An upper estimate of an alive message's length without its metadata, in bytes.
const ALIVE_BYTES: u64 = 128;

/// A change to a simulated node's record of a real agent.
#[derive(Clone, Copy, Debug)]
pub struct RealChange {
    /// When the record changed.
    pub at: Time,
    /// The agent's slot.
    pub slot: Slot,
    /// The previous status, or `None` if the node had no record.
    pub old: Option<Status>,
    /// The new record.
    pub new: MemberState,
    /// Whether the record is a suspicion or death that a partition explains.
    pub is_excused: bool,
}

/// A real agent that is a member of the cluster.
#[derive(Debug)]
pub struct RealMember {
    /// When the agent joined, or came back after it was dead or had left.
    pub since: Time,
    /// The tags that the agent announced last.
    pub tags: Tags,
}

/// The real agents of a run.
#[derive(Debug, Default)]
pub struct RealMembers {
    /// The agents that are alive or suspect.
    pub members: BTreeMap<Slot, RealMember>,
    /// The changes that the caller has not taken yet, oldest first.
    pub changes: VecDeque<RealChange>,
}

impl<M: MeasureSet> MetricsCollector<M> {
    /// Handles a change to an observer's record of a real agent.
    #[cold]
    pub(super) fn real_state_changed(
        &mut self,
        observer: Slot,
        old: Option<Status>,
        new: MemberState,
        cluster: &ClusterRef<'_>,
    ) {
        let (slot, reach) = (cluster.slot_of[new.member.index()], &self.reachability);
        let is_partitioned = reach.is_partitioned(observer, slot) && !self.is_isolated_real(slot);
        let is_post_partition = reach.epoch() > 0
            && !self.accusations.contains(new.member, new.incarnation, Time::ZERO);
        let is_excused = matches!(new.status, Status::Suspect | Status::Dead)
            && (is_partitioned || is_post_partition);
        self.real.changes.push_back(RealChange { at: cluster.now, slot, old, new, is_excused });
    }

    /// Returns whether a slot belongs to a real agent that no running node can reach. A partition
    /// does not excuse such an agent, because no node is left to confirm that it is alive.
    pub(super) fn is_isolated_real(&self, slot: Slot) -> bool {
        self.is_real(slot) && self.reachability.is_isolated(slot)
    }

    /// Returns the real agents that are members of a slot's cluster.
    pub(crate) fn real_peers(&self, slot: Slot) -> impl Iterator<Item = (Slot, &RealMember)> {
        let members = self.real.members.iter().map(|(&agent, member)| (agent, member));
        let reach = &self.reachability;
        members.filter(move |&(agent, _)| reach.cluster_of(agent) == reach.cluster_of(slot))
    }

    /// Returns how long an agent that joins a slot's cluster takes to gossip about all the members
    /// that it learned of. memberlist sends those messages before any of Serf's.
    pub(crate) fn join_backlog(&self, slot: Slot, cluster: &ClusterRef<'_>) -> Nanos {
        let (config, nodes) = (cluster.config(slot), self.levels.processes.running().len());
        let own = cluster.member_state_of(slot, slot);
        let meta = own.map_or(0, |own| cluster.interner.attributes(own.attributes).meta_len);
        let transmissions = u64::from(retransmit_limit(config.retransmit_mult, nodes));
        let bytes = u64::from(nodes) * (ALIVE_BYTES + u64::from(meta)) * transmissions;
        let bytes_per_round = u64::from(config.udp_buffer_size) * u64::from(config.gossip_nodes);
        bytes.div_ceil(bytes_per_round.max(1)).saturating_mul(config.gossip_interval)
    }
}

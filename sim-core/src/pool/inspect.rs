//! Read access to simulation state for tests and `run --view`, and consistency audits.

use wavetank_protocol::member::{Interner, MemberId, MemberState};

use super::{Host, Pool};
use crate::Slot;

/// Audits run only when the effect count (see `digest.rs`) is a multiple of this value, because an
/// audit reads every record in a node.
const AUDIT_INTERVAL: u64 = 1 << 14;

/// Counts of resources that are in use and must eventually be released.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResourceUse {
    /// UDP packets that are in flight, queued at a process or blocked in a paused process.
    pub packets: usize,
    /// The subset of `packets` that paused processes will send when they resume.
    pub blocked: usize,
    /// Open TCP connections.
    pub connections: usize,
    /// Push/pull states in flight.
    pub push_pull_states: usize,
}

impl Pool<'_> {
    /// Returns the interner for names, attributes and member states.
    pub fn interner(&self) -> &Interner {
        &self.world.interner
    }

    /// Returns the kernel's state for a slot.
    pub fn host(&self, slot: Slot) -> &Host {
        &self.kernel.hosts[slot.index()]
    }

    /// Returns the member that a slot runs, or last ran.
    pub(crate) fn member(&self, slot: Slot) -> MemberId {
        self.host(slot).member()
    }

    /// Returns a member's state in the view of the process on a slot, or `None` if the process is
    /// not running or does not know the member.
    pub fn member_state(&self, slot: Slot, member: MemberId) -> Option<MemberState> {
        self.node(slot)?;
        let id = self.views.get(slot, member)?;
        Some(self.world.interner.state(id))
    }

    /// Counts the resources in use.
    pub fn resource_use(&self) -> ResourceUse {
        let blocked =
            self.kernel.host_faults.iter().flatten().map(|faults| faults.blocked.len()).sum();
        ResourceUse {
            packets: self.kernel.arena.used_blocks(),
            blocked,
            connections: self.kernel.connections.open_count(),
            push_pull_states: self.views.push_pull_states_in_use(),
        }
    }

    /// Checks each running node's internal state against its view (`Node::audit`).
    ///
    /// # Errors
    ///
    /// Returns a description of the first inconsistency.
    pub fn audit(&mut self) -> Result<(), String> {
        for slot in Slot::all(self.nodes.len()) {
            self.exit_idle(slot);
            self.audit_node(slot)?;
        }
        Ok(())
    }

    fn audit_node(&mut self, slot: Slot) -> Result<(), String> {
        let i = slot.index();
        let Some(node) = &self.nodes[i] else { return Ok(()) };
        let config = &self.configs[usize::from(self.kernel.hosts[i].hot.config)];
        let view = self.views.view(slot);
        let audit = node.audit(config, &self.world, &view);
        let audit = audit.and_then(|()| self.audit_delegate(slot));
        audit.map_err(|why| format!("at {} ns on slot {slot}: {why}", self.kernel.now))
    }

    /// Audits the node that was just called, if an audit is due ([`AUDIT_INTERVAL`]).
    #[inline]
    pub(crate) fn audit_sometimes(&mut self, slot: Slot) {
        if self.audits && self.kernel.digest.effects().is_multiple_of(AUDIT_INTERVAL) {
            let audit = self.audit_node(slot);
            assert!(audit.is_ok(), "{audit:?}");
        }
    }
}

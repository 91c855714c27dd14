//! Read access to the state of a simulation, for tests and for `run --view`, and its audit.

use wavetank_protocol::belief::{Belief, Interner, MemberId};

use super::{Host, Simulation};
use crate::{Slot, watch::Watch};

/// An audit reads every record of a node, so there is one only when the number of effects (steps
/// that others can observe, see `digest.rs`) is a multiple of this.
const AUDIT_INTERVAL: u64 = 1 << 14;

/// Resources in use that have to be released in the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResourceUse {
    /// Datagrams in flight, waiting at a process, or blocked in a frozen one; and messages on
    /// streams between machines that are no gossip members.
    pub packets: usize,
    /// Of these, those that a frozen process sends when it thaws.
    pub blocked: usize,
    /// Connections.
    pub connections: usize,
    /// States of push/pulls in flight.
    pub push_pull_states: usize,
}

impl<W: Watch> Simulation<'_, W> {
    /// Names, attributes, beliefs.
    pub fn interner(&self) -> &Interner {
        &self.world.interner
    }

    /// What the kernel knows of a slot.
    pub fn host(&self, slot: Slot) -> &Host {
        &self.kernel.hosts[slot.index()]
    }

    /// What the process on a slot believes about a member, if it runs and knows it.
    pub fn belief(&self, slot: Slot, member: MemberId) -> Option<Belief> {
        self.node(slot)?;
        let id = self.views.get(slot, member)?;
        Some(self.world.interner.belief(id))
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

    /// Compares what each running node keeps with its view (`Node::audit`).
    /// Errors: the first disagreement, in words.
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

    /// Audits the node that was just called, if its turn has come ([`AUDIT_INTERVAL`]).
    #[inline]
    pub(super) fn audit_sometimes(&mut self, slot: Slot) {
        if self.audits && self.kernel.digest.effects().is_multiple_of(AUDIT_INTERVAL) {
            let audit = self.audit_node(slot);
            assert!(audit.is_ok(), "{audit:?}");
        }
    }
}

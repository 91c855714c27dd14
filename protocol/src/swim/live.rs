//! Garbage collection support for a node on a real network.

use super::Node;
use crate::{intern::LiveIds, view::View};

impl Node {
    /// Adds the IDs that the node and its view refer to. Call it only between inputs.
    pub fn mark_live(&self, view: &impl View, live: &mut LiveIds) {
        live.members.insert(self.identity.me.0);
        live.attributes.insert(self.identity.attributes.0);
        for member in (0..self.order.len()).map(|position| self.order.at(position)) {
            view.get(member).into_iter().for_each(|state| live.states.insert(state.0));
        }
        self.queue.mark_live(live);
        self.waiting_messages().for_each(|message| message.mark_live(live));
        self.non_alive.mark_live(live);
        self.mark_probes_live(live);
        self.mark_syncs_live(live);
    }

    /// Drops the broadcasts and indirect probes beyond `limit` each. memberlist does not limit
    /// either.
    pub fn shed_load(&mut self, limit: u32) {
        self.queue.prune(limit, false);
        self.relayed_pings.truncate(limit as usize);
    }
}

//! dskit's zone-aware routing (`kv/memberlist/node_zone_aware_routing.go`).
//!
//! Members gossip and run push/pull syncs within their zone. Bridges also do so with the bridges in
//! other zones.

use wavetank_protocol::member::{MemberId, Status};

/// The zone and bridge role of each member.
#[derive(Debug, Default)]
pub struct Zones {
    /// The zone of each member; 0 if it has none.
    by_member: Vec<u16>,
    /// Zones that contain members other than bridges.
    populated: Vec<u16>,
    bridges: Vec<MemberId>,
}

impl Zones {
    /// Sets the zone of a member, and whether it is a bridge.
    pub(super) fn set_member(&mut self, member: MemberId, zone: u16, bridge: bool) {
        if self.by_member.len() <= member.index() {
            self.by_member.resize(member.index() + 1, 0);
        }
        self.by_member[member.index()] = zone;
        self.bridges.retain(|&known| known != member);
        if bridge {
            self.bridges.push(member);
        } else if zone > 0 && !self.populated.contains(&zone) {
            self.populated.push(zone);
        }
    }

    fn zone(&self, member: MemberId) -> u16 {
        self.by_member.get(member.index()).copied().unwrap_or(0)
    }

    /// Returns whether a member chooses its targets by zone, given the statuses in its view.
    ///
    /// The member must have a zone, and must see a live bridge in every zone in which it knows
    /// other members. Otherwise it gossips with all nodes.
    pub(super) fn routes_by_zone(
        &self,
        member: MemberId,
        status: impl Fn(MemberId) -> Option<Status>,
    ) -> bool {
        let is_bridged = |&zone: &u16| {
            let is_alive = |&bridge: &MemberId| status(bridge) == Some(Status::Alive);
            let mut others = (0..self.by_member.len() as u32).map(MemberId);
            self.bridges.iter().any(|bridge| self.zone(*bridge) == zone && is_alive(bridge))
                || !others.any(|other| {
                    self.zone(other) == zone
                        && !self.bridges.contains(&other)
                        && status(other).is_some()
                })
        };
        self.zone(member) > 0 && self.populated.iter().all(is_bridged)
    }

    /// Returns whether `from` may choose `to` as a target when routing by zone.
    pub(super) fn may_select(&self, from: MemberId, to: MemberId) -> bool {
        let is_bridge = |member| self.bridges.contains(member);
        let zone = self.zone(to);
        zone == 0 || zone == self.zone(from) || is_bridge(&from) && is_bridge(&to)
    }

    /// Returns the bridges in all zones other than that of `from`.
    pub(super) fn bridges_elsewhere(&self, from: MemberId) -> impl Iterator<Item = MemberId> + '_ {
        let zone = self.zone(from);
        self.bridges.iter().copied().filter(move |&bridge| self.zone(bridge) != zone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_route_by_zone_while_every_zone_has_a_bridge() {
        let mut zones = Zones::default();
        // 0 and 1 are the bridges.
        (0..6).for_each(|i| zones.set_member(MemberId(i), 1 + i as u16 % 2, i < 2));
        let without = |dead| {
            let status = |m| Some(if m == MemberId(dead) { Status::Dead } else { Status::Alive });
            zones.routes_by_zone(MemberId(2), status)
        };
        assert!(without(4) && !without(1));
        let may_select = |from, to| zones.may_select(MemberId(from), MemberId(to));
        assert!(may_select(2, 4) && may_select(0, 1));
        assert!(!may_select(2, 3) && !may_select(2, 1) && !may_select(0, 3));
    }
}

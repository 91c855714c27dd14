//! Maps addresses to slots. A slot has one address at a time, and no process listens on an address
//! that its slot has abandoned.
//!
//! A UDP packet carries its destination [`Endpoint`] and is delivered only if the slot still has
//! that address on arrival. A TCP connection to an abandoned address is refused if the host is
//! still up without its process. Otherwise, the attempt gets no response.

use wavetank_protocol::member::AddressId;

use crate::{Slot, host::Presence, queue::MAX_SOURCES};

/// The low bits of an endpoint hold the slot. The high bits count the slot's address changes.
const SLOT_MASK: u32 = MAX_SOURCES - 1;
/// The increment that advances an endpoint to the slot's next address.
const NEXT_ADDRESS: u32 = MAX_SOURCES;
/// The two highest counter values mark an abandoned address, whose host either is silent or refuses
/// TCP connections.
const SILENT: u32 = !SLOT_MASK;
const REFUSING: u32 = SILENT - NEXT_ADDRESS;

/// A slot combined with one of its addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Endpoint(u32);

impl Endpoint {
    /// Returns the endpoint for a slot's initial address.
    #[inline]
    pub const fn of_slot(slot: Slot) -> Self {
        Self(slot.0)
    }

    /// Returns the endpoint's slot.
    #[inline]
    pub const fn slot(self) -> Slot {
        Slot(self.0 & SLOT_MASK)
    }

    /// Encodes the endpoint in the upper half of an event payload.
    #[inline]
    pub const fn to_payload(self) -> u64 {
        (self.0 as u64) << 32
    }

    /// Decodes the endpoint from an event payload.
    #[inline]
    pub const fn from_payload(payload: u64) -> Self {
        Self((payload >> 32) as u32)
    }

    /// Returns the endpoint for the slot's next address.
    const fn next(self) -> Self {
        let next = Self(self.0 + NEXT_ADDRESS);
        if next.0 >= REFUSING { Self::of_slot(self.slot()) } else { next }
    }

    /// Returns the endpoint for an address that the slot abandons while its host has the given
    /// presence.
    const fn abandoned(self, presence: Presence) -> Self {
        Self(self.slot().0 | if matches!(presence, Presence::Stopped) { REFUSING } else { SILENT })
    }
}

/// The address table. Initially, each slot's address equals its slot number.
#[derive(Debug)]
pub struct Addresses {
    endpoints: Vec<Endpoint>,
    any_moved: bool,
}

impl Addresses {
    /// Creates the address table for `slots` slots.
    pub fn new(slots: u32) -> Self {
        Self { endpoints: (0..slots).map(Slot).map(Endpoint::of_slot).collect(), any_moved: false }
    }

    /// Returns whether any slot has changed its address.
    #[inline]
    pub const fn any_moved(&self) -> bool {
        self.any_moved
    }

    /// Returns the endpoint that an address currently resolves to.
    #[inline]
    pub fn endpoint(&self, address: AddressId) -> Endpoint {
        if self.any_moved { self.endpoints[address.index()] } else { Endpoint(address.0) }
    }

    /// Returns whether an address was abandoned by a slot whose host still refuses TCP connections.
    pub fn refuses_connections(&self, address: AddressId) -> bool {
        self.endpoint(address).0 & !SLOT_MASK == REFUSING
    }

    /// Replaces a slot's address `old` with a new, never-used address and returns it. The old
    /// address refuses TCP connections if `presence` is [`Presence::Stopped`], and is silent
    /// otherwise.
    pub fn change_address(&mut self, old: AddressId, presence: Presence) -> AddressId {
        let endpoint = self.endpoints[old.index()];
        self.endpoints[old.index()] = endpoint.abandoned(presence);
        self.endpoints.push(endpoint.next());
        self.any_moved = true;
        AddressId(self.endpoints.len() as u32 - 1)
    }

    /// Gives the slot whose newest address is `own` one more address, and returns it.
    pub fn add_alias(&mut self, own: AddressId) -> AddressId {
        self.endpoints.push(self.endpoints[own.index()].next());
        self.any_moved = true;
        AddressId(self.endpoints.len() as u32 - 1)
    }

    /// Returns the address that resolves to an endpoint, if any.
    pub fn address_of(&self, endpoint: Endpoint) -> Option<AddressId> {
        self.endpoints.iter().rposition(|&other| other == endpoint).map(|i| AddressId(i as u32))
    }

    /// Moves the slot at address `own` to address `given_up`, which previously belonged to another
    /// slot.
    pub fn hand_over(&mut self, given_up: AddressId, own: AddressId) {
        let endpoint = self.endpoints[own.index()];
        self.endpoints[own.index()] = endpoint.abandoned(Presence::Silent);
        self.endpoints[given_up.index()] = endpoint.next();
        self.any_moved = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_slot_can_take_a_released_address() {
        let mut addresses = Addresses::new(3);
        let (dead, newcomer) = (AddressId(1), AddressId(2));
        let sent = addresses.endpoint(dead);
        addresses.change_address(dead, Presence::Stopped);
        addresses.hand_over(dead, newcomer);
        assert_eq!(addresses.endpoint(dead).slot(), Slot(2));
        assert!(addresses.endpoint(dead) != sent && !addresses.refuses_connections(dead));
        assert_ne!(addresses.endpoint(newcomer), addresses.endpoint(dead));
    }

    #[test]
    fn packets_to_a_former_address_do_not_reach_the_slot() {
        let mut addresses = Addresses::new(3);
        let mut own = AddressId(2);
        let mut sent = vec![addresses.endpoint(own)];
        for i in 0..5000 {
            let presence = [Presence::Stopped, Presence::Silent][i % 2];
            let next = addresses.change_address(own, presence);
            let old = std::mem::replace(&mut own, next);
            assert!(
                addresses.refuses_connections(old) == (i % 2 == 0)
                    && !addresses.refuses_connections(own)
            );
            let here = addresses.endpoint(own);
            assert_eq!((here.slot(), addresses.endpoint(AddressId(1)).slot()), (Slot(2), Slot(1)));
            // This holds both for new packets and for packets that were already in flight.
            assert!(addresses.endpoint(old) != here && addresses.endpoint(AddressId(2)) != here);
            assert!(sent.iter().rev().take(2000).all(|&endpoint| endpoint != here));
            sent.push(here);
        }
    }
}

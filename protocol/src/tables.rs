//! The state machine's shared tables, as the codec borrows them.

use crate::{
    member::Interner,
    serf::{Shared, coordinate::CoordinateStore},
    view::Snapshots,
};

/// The tables that the IDs in messages refer to.
pub struct Tables<'a> {
    /// Names, attributes and member states.
    pub interner: &'a mut Interner,
    /// The member lists of push/pull syncs.
    pub lists: &'a mut dyn Snapshots,
    /// Serf's messages, records and states.
    pub serf: &'a mut Shared,
    /// Serf's member tables in push/pull syncs.
    pub serf_lists: &'a mut dyn Snapshots,
    /// Network coordinates.
    pub coordinates: &'a mut CoordinateStore,
}

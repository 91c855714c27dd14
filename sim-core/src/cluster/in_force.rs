//! Tracks active faults. When several faults of the same kind overlap, the most recent one applies.

use crate::observe::Occurrence;

/// The occurrences that currently impose a fault, oldest first, each with its fault value.
#[derive(Debug, Default)]
pub struct InForce<V>(Vec<(Occurrence, V)>);

impl<V: Copy + Default> InForce<V> {
    /// Records that an occurrence imposes the fault.
    pub fn begin(&mut self, occurrence: Occurrence, value: V) {
        self.0.push((occurrence, value));
    }

    /// Ends an occurrence's fault. Returns the value of the most recent remaining fault, or the
    /// default if there is none.
    pub fn end(&mut self, occurrence: Occurrence) -> V {
        self.0.retain(|one| one.0 != occurrence);
        self.0.last().map(|one| one.1).unwrap_or_default()
    }
}

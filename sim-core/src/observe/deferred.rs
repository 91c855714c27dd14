//! Applies the updates of a measurement in batches.
//!
//! In a large outage, each update reads memory that is not in the CPU cache. In a batch, these reads
//! overlap. The updates keep their order, so the result is the same.

/// Number of updates in a batch.
const BATCH: usize = 256;

/// A measurement whose updates can be deferred.
pub trait Deferrable {
    /// An update.
    type Update: Copy + std::fmt::Debug;

    /// Prefetches the memory for an update. This is called twice, and the second call (`is_second`)
    /// can follow the pointers that the first one fetched.
    fn prefetch(&self, _update: Self::Update, _is_second: bool) {}

    /// Applies an update.
    fn apply(&mut self, update: Self::Update);
}

/// A measurement and its pending updates.
#[derive(Debug)]
pub struct Deferred<T: Deferrable> {
    measurement: T,
    pending: Vec<T::Update>,
}

impl<T: Deferrable + Default> Default for Deferred<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T: Deferrable> Deferred<T> {
    /// Wraps a measurement.
    pub const fn new(measurement: T) -> Self {
        Self { measurement, pending: Vec::new() }
    }

    /// Adds an update.
    #[inline]
    pub fn push(&mut self, update: T::Update) {
        self.pending.push(update);
        if self.pending.len() == BATCH {
            self.current();
        }
    }

    /// Applies the pending updates and returns the measurement.
    #[inline(never)]
    pub fn current(&mut self) -> &mut T {
        self.pending.iter().for_each(|update| self.measurement.prefetch(*update, false));
        self.pending.iter().for_each(|update| self.measurement.prefetch(*update, true));
        self.pending.drain(..).for_each(|update| self.measurement.apply(update));
        &mut self.measurement
    }
}

//! Estimates of compressed state list lengths.
//!
//! LZW compresses each record better as a list grows, until its table fills up and is cleared. To
//! capture this, the real encoder compresses all members' records once in each of a few random
//! orders, and the compressed length after each record is stored. The resulting *growth curve*
//! gives the length of any list.
//!
//! There is one curve per metadata length. If a list mixes two metadata lengths, their ratio is
//! inferred from the uncompressed length, and curves for that mixture are used.
//!
//! A curve depends only on the members in the interner at the first call. It is measured again when
//! the member count doubles.

use std::{collections::BTreeSet, sync::Arc};

use rustc_hash::FxHashMap;

use super::{
    content::{self, NodeInfo},
    measured::MeasuredLengths,
};
use crate::{
    config::Compat,
    member::{AttributesId, Interner, MemberId},
    rng::{Rng, RngKeys},
    wire::{len, lzw::Meter, message::PushPullHeader},
};

/// Number of records in the longest curve. Beyond it, each record adds the average of the curve's
/// second half. LZW clears its table about every 400 records, so a curve covers many clears.
const MAX_MEASURED: usize = 8192;
/// The number of member orders to compress. A curve stores the sum over all orders.
const ORDERS: usize = 4;
/// The seed of the orders, the same in all runs.
const SEED: u64 = 0x57a7e;

/// LZW never clears its table in lists shorter than this, so the cost of longer metadata can be
/// measured separately.
const ADDITIVE_BELOW: u32 = 32;
/// Mixtures are measured only for metadata lengths that differ by at least this many bytes.
const MIN_MIXED_STEP: u64 = 32;
/// In a measured mixture, the fraction of members with the longer metadata is a multiple of
/// `1 / PARTS`.
const PARTS: u64 = 16;

/// The metadata lengths for a curve: a single length, or two lengths in a given ratio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct MetaMix {
    shorter: u16,
    longer: u16,
    /// The number of members out of every [`PARTS`] that have the longer metadata.
    longer_parts: u64,
}

impl MetaMix {
    const fn all(len: u16) -> Self {
        Self { shorter: len, longer: len, longer_parts: 0 }
    }

    /// Length of the metadata of the member at an index.
    const fn len_at(self, index: usize) -> u16 {
        let index = index as u64;
        let is_longer = (index + 1) * self.longer_parts / PARTS > index * self.longer_parts / PARTS;
        if is_longer { self.longer } else { self.shorter }
    }
}

/// The growth curves measured so far.
#[derive(Debug, Default)]
pub struct GrowthCurves {
    /// The cache shared with other runs.
    pub(super) shared: Arc<MeasuredLengths>,
    /// The member count when the curves were last reset.
    members: u32,
    /// The [`Interner::fingerprint`] when the curves were last reset.
    fingerprint: u64,
    /// The members of the curves in a random order.
    order: Vec<MemberId>,
    /// Uncompressed length of the first records without metadata, summed over the orders, by number
    /// of records.
    lens_without_meta: Vec<u32>,
    /// Compressed length of the first records, summed over the orders, by number of records.
    curves: FxHashMap<MetaMix, Arc<[u32]>>,
    /// The distinct metadata lengths in the interner.
    meta_lens: BTreeSet<u16>,
    /// The number of interned attribute sets already included in `meta_lens`.
    attributes: u32,
}

impl GrowthCurves {
    /// Returns the compressed length of a list of `n` records totaling `records_len` bytes.
    pub fn lzw_len(
        &mut self,
        interner: &Interner,
        n: u32,
        records_len: u64,
        compat: Compat,
    ) -> u32 {
        self.refresh(interner);
        let (shorter, longer) = self.neighbours(n, records_len);
        let (mut len, mut raw) =
            (self.measured(interner, n, MetaMix::all(shorter)), self.uncompressed_len(n, shorter));
        if let Some(longer) = longer {
            // Each record with the longer metadata adds `step` bytes to the uncompressed length.
            let step = u64::from(len::raw_len(longer.into()) - len::raw_len(shorter.into()));
            // The excess over a list in which every record has the shorter metadata.
            let mut excess = records_len - raw;
            raw = records_len;
            let (low, high);
            if n < ADDITIVE_BELOW || step < MIN_MIXED_STEP {
                // Longer metadata on `k` records adds as much as it would in a list of just `k`.
                let mut extra = |k| {
                    let with = self.measured(interner, k, MetaMix::all(longer));
                    with.saturating_sub(self.measured(interner, k, MetaMix::all(shorter)))
                };
                let k = (excess / step) as u32;
                (low, high) = (len + extra(k), len + extra(k + 1));
                excess %= step;
            } else {
                let parts = excess * PARTS / (step * u64::from(n));
                let mix = |longer_parts| MetaMix { shorter, longer, longer_parts };
                low = self.measured(interner, n, mix(parts));
                high = self.measured(interner, n, mix(parts + 1));
                excess = (excess * PARTS - parts * step * u64::from(n)) / u64::from(n);
            }
            len = low + high.saturating_sub(low) * excess / step;
        }
        // Any remaining difference comes from longer names and incarnations, and is added
        // uncompressed. The header was measured with a one-byte count.
        let wider_count = u64::from(len::int_len(n.into(), compat) - 1);
        (len + wider_count + records_len).saturating_sub(raw) as u32
    }

    /// Picks up the members and attributes interned since the last call.
    fn refresh(&mut self, interner: &Interner) {
        if self.order.is_empty()
            || u64::from(interner.member_count()) >= 2 * u64::from(self.members)
        {
            self.members = interner.member_count();
            self.fingerprint = interner.fingerprint();
            self.order = (0..self.members).map(MemberId).collect();
            RngKeys::new(SEED).stream(0).shuffle(&mut self.order);
            self.order.truncate(MAX_MEASURED);
            self.order.shrink_to_fit();
            self.lens_without_meta = lens_without_meta(interner, &self.order);
            self.curves.clear();
        }
        for id in self.attributes..interner.attributes_count() {
            let len = interner.attributes(AttributesId(id)).meta_len;
            self.meta_lens.insert(len);
        }
        self.attributes = interner.attributes_count();
        if self.meta_lens.is_empty() {
            self.meta_lens.insert(0);
        }
    }

    /// Returns the two metadata lengths that bracket a list's average, or only the nearest length
    /// if the average is out of range.
    fn neighbours(&self, n: u32, records_len: u64) -> (u16, Option<u16>) {
        let above =
            self.meta_lens.iter().position(|&meta| self.uncompressed_len(n, meta) > records_len);
        let mut from =
            self.meta_lens.iter().skip(above.unwrap_or(self.meta_lens.len()).saturating_sub(1));
        let first = *from.next().expect("there is a length");
        match above {
            None | Some(0) => (first, None),
            Some(_) => (first, from.next().copied()),
        }
    }

    /// Returns the compressed length of a list of `n` members with the given metadata mix.
    fn measured(&mut self, interner: &Interner, n: u32, mix: MetaMix) -> u64 {
        let wanted = (n as usize).next_power_of_two().min(self.order.len());
        let curve = self.curves.entry(mix).or_default();
        if curve.len() <= wanted {
            let measure = || measure(interner, &self.order, wanted, mix).into();
            *curve = self.shared.states.get((self.fingerprint, mix, wanted), measure);
        }
        curve_at(curve, n) / ORDERS as u64
    }

    /// Uncompressed length of `n` records with metadata of this length.
    fn uncompressed_len(&self, n: u32, meta: u16) -> u64 {
        curve_at(&self.lens_without_meta, n) / ORDERS as u64
            + u64::from(n) * u64::from(len::raw_len(meta.into()))
    }
}

/// Returns a curve's value at `n`. Past the end, extrapolates with the average slope of the curve's
/// second half.
fn curve_at(curve: &[u32], n: u32) -> u64 {
    let (n, last) = (n as usize, curve.len() - 1);
    if n <= last {
        return curve[n].into();
    }
    let half = last / 2;
    let (steps, rise) = ((last - half).max(1), curve[last] - curve[half]);
    u64::from(curve[last]) + u64::from(rise) * (n - last) as u64 / steps as u64
}

/// Returns the offset into the shuffled member list at which each order starts.
fn starts(len: usize) -> impl Iterator<Item = usize> {
    (0..ORDERS).map(move |i| i * len / ORDERS)
}

/// Measures [`GrowthCurves::lens_without_meta`].
fn lens_without_meta(interner: &Interner, order: &[MemberId]) -> Vec<u32> {
    let mut sums = vec![0; order.len() + 1];
    for start in starts(order.len()) {
        let mut sum = 0;
        for (i, &member) in order.iter().cycle().skip(start).take(order.len()).enumerate() {
            let name = interner.name_len(member);
            let without =
                len::push_node_state_len(0, interner.address_bytes(), 0, name) - len::raw_len(0);
            sum += without;
            sums[i + 1] += sum;
        }
    }
    sums
}

/// Measures the curve of the first `wanted` records.
fn measure(interner: &Interner, order: &[MemberId], wanted: usize, mix: MetaMix) -> Vec<u32> {
    let mut sums = vec![0; wanted + 1];
    let (mut meter, mut bytes, mut meta) = (Meter::default(), Vec::new(), Vec::new());
    for start in starts(order.len()) {
        meter.clear();
        bytes.clear();
        PushPullHeader { nodes: 1, user_state_len: 0, join: false }
            .encode(Compat::Head, &mut bytes);
        meter.feed(&bytes);
        sums[0] += meter.len_if_finished();
        for (i, &member) in order.iter().cycle().skip(start).take(wanted).enumerate() {
            content::meta(member.0, mix.len_at(i), &mut meta);
            bytes.clear();
            content::node_state(NodeInfo::of(interner, member), 1, &meta, &mut bytes);
            meter.feed(&bytes);
            sums[i + 1] += meter.len_if_finished();
        }
    }
    sums
}

//! Estimates how many bytes Serf's state adds to a compressed push/pull sync.
//!
//! The state is compressed together with memberlist's member list and repeats its names, so the
//! estimate compresses sample lists with and without the state. Four parts are measured separately
//! and summed: the empty event buffer, the events, the names of left members, and the status times.
//! Samples use counts rounded to five significant bits, and the measured lengths are scaled to the
//! exact counts.

use rustc_hash::FxHashMap;

use crate::{
    config::Compat,
    member::MemberId,
    rng::{CounterRng, Rng, RngKeys},
    serf::{
        Shared,
        payloads::{MessageBodyId, PayloadTable},
        wire::{BufferedEvent, EventsAtTime, State, StateLen, len as serf_len},
    },
    sizes::{
        Contents, content,
        packets::{bucket_middle, bucket_min, quantize},
    },
    wire::{Text, len, lzw::Meter, message::PushPullHeader},
};

/// Maximum number of members in a sample. Each additional member is assumed to add the sample's
/// average length.
const MAX_MEASURED: u32 = 4096;
/// Maximum number of members when measuring events. Beyond this, the encoder's table is full and
/// events add the same length.
const TABLE_FULL_AT: u32 = 256;
/// A fixed seed, so that samples are the same in all runs.
const SEED: u64 = 0xab07e;
/// Number of sample lists to average over.
const SAMPLES: u32 = 4;
/// Number of most recent events that a sample draws from.
const LATEST_BODIES: u32 = 512;

/// A cache of measured state lengths.
#[derive(Debug)]
pub struct SerfStates {
    /// The member count when `order` was built. `order` is rebuilt when the count doubles.
    members: u32,
    /// A subset of the members, in random order.
    order: Vec<MemberId>,
    /// Total encoded length of the names in `order`.
    names_len: u64,
    measured: FxHashMap<Shape, Measured>,
    keys: RngKeys,
}

impl Default for SerfStates {
    fn default() -> Self {
        let keys = RngKeys::new(SEED);
        Self { members: 0, order: Vec::new(), names_len: 0, measured: FxHashMap::default(), keys }
    }
}

/// The shape of a state. States with the same shape are estimated from the same samples. All counts
/// and lengths except `event_buffer` are rounded ([`quantize`]).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Shape {
    /// Number of members.
    members: u16,
    /// Metadata size per member, in bytes.
    meta: u16,
    /// Number of slots in the event buffer.
    event_buffer: u32,
    /// Number of bits in a status time.
    time_bits: u8,
    /// Number of members that left.
    left: u16,
    /// Number of filled slots in the event buffer.
    slots: u16,
    /// Size of each filled slot, in bytes.
    slot_len: u16,
    /// Number of distinct user events sent so far.
    bodies: u16,
}

/// The measured lengths for one shape, summed over all samples.
#[derive(Clone, Copy, Debug, Default)]
struct Measured {
    /// Compressed: everything before the status times.
    before_times: u64,
    /// Compressed: the status times with their names.
    times: u64,
    /// Uncompressed: the status times with their names.
    member_bytes: u64,
    /// Uncompressed: the names of members that left.
    left_bytes: u64,
    /// Uncompressed: the filled slots of the event buffer.
    slot_bytes: u64,
}

impl SerfStates {
    /// Returns how many bytes a state adds to an LZW-compressed member list with `n` records
    /// totaling `records_len` bytes.
    pub fn lzw_len(
        &mut self,
        contents: Contents<'_, Shared>,
        n: u32,
        records_len: u64,
        state: &StateLen,
    ) -> u32 {
        self.refresh(contents);
        let members = state.members.clamp(1, self.order.len() as u32);
        let name_len = self.names_len / self.order.len() as u64;
        // Length of a member's record without its name and metadata.
        let fixed_len =
            u64::from(len::push_node_state_len(1, contents.interner.address_bytes(), 0, 0));
        let meta = (records_len / u64::from(n.max(1))).saturating_sub(fixed_len + name_len);
        let shape = Shape {
            members: quantize(members),
            meta: quantize(meta as u32),
            event_buffer: state.event_buffer,
            time_bits: time_bits(state, name_len),
            ..Shape::default()
        };
        // The state without left members or events.
        let members_only = self.measured(contents, shape);
        let mut sum = members_only.before_times / u64::from(SAMPLES);
        // The measurement from which the length of the status times is taken.
        let mut times_from = members_only;
        if state.left > 0 {
            let left = quantize(state.left.min(members));
            let with = self.measured(contents, Shape { left, ..shape });
            let added = (with.before_times + with.times)
                .saturating_sub(members_only.before_times + members_only.times);
            sum += added * state.left_bytes / with.left_bytes.max(1);
        }
        if state.slots > 0 {
            let baseline = Shape { members: quantize(members.min(TABLE_FULL_AT)), ..shape };
            let shape = Shape {
                slots: quantize(state.slots),
                slot_len: quantize((state.slot_bytes / u64::from(state.slots)) as u32),
                bodies: quantize(contents.delegates.payloads.body_count()),
                ..baseline
            };
            let (without, with) =
                (self.measured(contents, baseline), self.measured(contents, shape));
            let added = with.before_times.saturating_sub(without.before_times);
            sum += added * state.slot_bytes / with.slot_bytes.max(1);
            if members <= TABLE_FULL_AT {
                // The events fill the encoder's table, which evicts the member list's names.
                times_from = with;
            }
        }
        sum += times_from.times * state.member_bytes / times_from.member_bytes.max(1);
        sum as u32
    }

    /// Draws the sample members on first use and whenever the member count has doubled.
    fn refresh(&mut self, contents: Contents<'_, Shared>) {
        let member_count = contents.interner.member_count();
        if self.order.is_empty() || u64::from(member_count) >= 2 * u64::from(self.members) {
            self.members = member_count;
            self.order = (0..member_count).map(MemberId).collect();
            self.keys.stream(0).shuffle(&mut self.order);
            self.order.truncate(MAX_MEASURED as usize);
            self.order.shrink_to_fit();
            let names = self.order.iter().map(|&m| len::raw_len(contents.interner.name_len(m)));
            self.names_len = names.map(u64::from).sum();
            self.measured.clear();
        }
    }

    /// Returns the lengths for a shape, measuring them on first use.
    fn measured(&mut self, contents: Contents<'_, Shared>, shape: Shape) -> Measured {
        if let Some(measured) = self.measured.get(&shape) {
            return *measured;
        }
        let measured = measure(contents, shape, &self.order, self.keys.stream(1));
        self.measured.insert(shape, measured);
        measured
    }
}

/// Estimates the number of bits in the status times from their mean encoded length and from the
/// clock, which is an upper bound.
fn time_bits(state: &StateLen, name_len: u64) -> u8 {
    let clock = state.clock.max(1).saturating_mul(3) / 2;
    // Lengths are in sixteenths of a byte.
    let entry_len = 16 * state.member_bytes / u64::from(state.members.max(1));
    let time_len = entry_len.saturating_sub(16 * name_len);
    // Mean encoded lengths of times below 2^8, 2^9 and so on.
    let mean_lens = [24, 36, 42, 45, 46, 47, 47, 48, 48];
    let bits = 7 + mean_lens.iter().take_while(|&&mean| mean <= time_len + 4).count() as u32;
    clock.ilog2().min(bits).min(20) as u8
}

/// Compresses samples of a shape.
fn measure(
    contents: Contents<'_, Shared>,
    shape: Shape,
    order: &[MemberId],
    mut rng: CounterRng,
) -> Measured {
    let interner = contents.interner;
    let mut sum = Measured::default();
    let (mut meter, mut bytes, mut meta) = (Meter::default(), Vec::new(), Vec::new());
    let count = (bucket_middle(shape.members) as usize).min(order.len());
    for sample in 0..SAMPLES as usize {
        let start = sample * order.len() / SAMPLES as usize;
        let mut members: Vec<_> = order.iter().cycle().skip(start).take(count).copied().collect();
        meter.clear();
        bytes.clear();
        PushPullHeader { nodes: count as i64, user_state_len: 1000, join: false }
            .encode(Compat::Head, &mut bytes);
        for &member in &members {
            content::meta(member.0, bucket_middle(shape.meta) as u16, &mut meta);
            content::node_state(contents.node_info(member), 1, &meta, &mut bytes);
        }
        meter.feed(&bytes);
        let list = meter.len_if_finished();

        let name = |member: MemberId| interner.name(member).as_bytes().into();
        rng.shuffle(&mut members);
        let left = members.iter().take(bucket_middle(shape.left) as usize).copied();
        let left: Vec<Text<'_>> = left.map(name).collect();
        sum.left_bytes += left.iter().map(|n| u64::from(len::raw_len(n.len() as u32))).sum::<u64>();
        rng.shuffle(&mut members);
        let clock = 1 << shape.time_bits;
        let mut state = State {
            ltime: clock,
            status_ltimes: Vec::new(),
            left_members: left,
            event_ltime: 1 + u64::from(bucket_middle(shape.slots)),
            events: event_buffer(&contents.delegates.payloads, shape, &mut rng),
            query_ltime: 1,
        };
        let slots = state.events.iter().flatten().map(|slot| {
            let payload = |e: &BufferedEvent<'_>| e.payload.as_ref().map(|p| p.len() as u32);
            let events = slot.events.iter();
            let events: u32 =
                events.map(|e| serf_len::slot_event(e.name.len() as u32, payload(e))).sum();
            u64::from(serf_len::slot(slot.ltime, slot.events.len() as u32, events))
        });
        sum.slot_bytes += slots.sum::<u64>();

        bytes.clear();
        state.encode(&mut bytes);
        // The last byte is the header of the map of status times, which is still empty.
        bytes.pop();
        let before_times = bytes.len();
        meter.feed(&bytes);
        let without_times = meter.len_if_finished();
        sum.before_times += u64::from(without_times - list);
        let times = members.iter().map(|&m| (name(m), rng.below(1 << shape.time_bits).into()));
        state.status_ltimes = times.collect();
        let entries =
            state.status_ltimes.iter().map(|(n, t)| serf_len::status_entry(n.len() as u32, *t));
        sum.member_bytes += entries.map(u64::from).sum::<u64>();
        bytes.clear();
        state.encode(&mut bytes);
        meter.feed(&bytes[before_times..]);
        sum.times += u64::from(meter.len_if_finished() - without_times);
    }
    sum
}

/// Builds a sample's event buffer from the most recent events.
fn event_buffer<'a>(
    payloads: &'a PayloadTable,
    shape: Shape,
    rng: &mut CounterRng,
) -> Vec<Option<EventsAtTime<'a>>> {
    let mut events = vec![None; shape.event_buffer as usize];
    let slots = bucket_middle(shape.slots).min(shape.event_buffer);
    let bodies = bucket_min(shape.bodies);
    let mut latest: Vec<_> =
        (bodies.saturating_sub(LATEST_BODIES)..bodies).map(MessageBodyId).collect();
    rng.shuffle(&mut latest);
    let mut latest = latest.iter().cycle();
    for ltime in 1..=u64::from(slots) {
        let event = if let Some(&body) = latest.next() {
            let body = payloads.body(body);
            let payload = body.payload.as_deref().map(Into::into);
            BufferedEvent { name: body.name.as_bytes().into(), payload }
        } else {
            let mut payload = Vec::new();
            // A slot has about 40 bytes of overhead in addition to the payload.
            let len = bucket_middle(shape.slot_len).saturating_sub(40);
            content::text_payload(rng.word() as u32, len, &mut payload);
            BufferedEvent { name: b"deploy"[..].into(), payload: Some(payload.into()) }
        };
        let slot = (ltime % u64::from(shape.event_buffer)) as usize;
        events[slot] = Some(EventsAtTime { ltime, events: vec![event] });
    }
    events
}

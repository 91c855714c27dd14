//! Estimates of compressed packet lengths.
//!
//! A packet's compressed length depends mainly on its *shape*: the number of messages of each kind,
//! their lengths, and the number of distinct names. For each shape, this module generates and
//! compresses a few sample packets and stores their average length. It then adjusts the estimate
//! for packets that are longer or shorter than the samples.
//!
//! The samples depend only on the shape and on the members in the interner at the first call, not
//! on the order of calls. A crash produces a few hundred shapes, and the size of a UDP packet
//! limits the total to a few thousand.

use std::{ops::Range, sync::Arc};

use rustc_hash::FxHashMap;

use super::{
    content,
    delegate_data::{Contents, MessageData},
    measured::MeasuredLengths,
};
use crate::{
    member::{Interner, MemberId},
    message::{Message, MessageKind, Primary},
    rng::{CounterRng, Rng, RngKeys},
    wire::{Ack, MessageType, Nack, compound, len, lzw::Encoder},
};

/// Packets shorter than this that contain only a primary message use a lookup table.
const PRIMARY_TABLE_LEN: usize = 512;
/// The number of sample packets per shape. Shapes with few messages use twice as many.
const SAMPLES: u32 = 8;
/// A shape stores message and name counts below this value exactly.
const EXACT_BELOW: u32 = 32;
/// Shapes with up to this many messages store exact counts of names, suspect messages and dead
/// messages.
const MAX_DETAILED: u32 = 4;
/// The maximum number of distinct names counted per packet.
const MAX_NAMES: u32 = 128;
/// The seed for sample packets, which is the same in every run.
const SEED: u64 = 0x5a9e5;

/// Computes compressed packet lengths and caches the measurements.
#[derive(Debug)]
pub struct Packets<D: MessageData> {
    pub(super) encoder: Encoder,
    /// Number of members at the first call; 0 before that.
    members: u32,
    /// The [`Interner::fingerprint`] at the first call.
    fingerprint: u64,
    /// The shared cache for packets without delegate messages.
    pub(super) shared: Arc<MeasuredLengths>,
    /// Compressed lengths of packets that contain only a primary message, by kind and uncompressed
    /// length. 0 means not measured yet.
    primary_lens: [Vec<u16>; PRIMARY_KINDS],
    /// Measurements for other packets without delegate messages.
    shapes: FxHashMap<ShapeKey, Measured>,
    /// Measurements for packets with delegate messages.
    user_shapes: FxHashMap<(ShapeKey, D::Shape), Measured>,
    /// Compressed lengths of packets with a single delegate message, by class and uncompressed
    /// length.
    single_user_lens: FxHashMap<(u8, u32), u32>,
    keys: RngKeys,
    /// One entry per member. The high half is the number of the last packet that contained the
    /// member's name, and the low half is the name's length.
    names: Vec<u32>,
    /// The number of the current packet.
    packet: u16,
}

const PRIMARY_KINDS: usize = 6;

impl<D: MessageData> Default for Packets<D> {
    fn default() -> Self {
        Self {
            encoder: Encoder::default(),
            members: 0,
            fingerprint: 0,
            shared: Arc::default(),
            primary_lens: <[_; PRIMARY_KINDS]>::default(),
            shapes: FxHashMap::default(),
            user_shapes: FxHashMap::default(),
            single_user_lens: FxHashMap::default(),
            keys: RngKeys::new(SEED),
            names: Vec::new(),
            packet: 0,
        }
    }
}

/// The shape of a packet. Packets with the same shape are assumed to compress equally well.
#[derive(Clone, Copy, Debug, Default)]
struct Shape {
    /// The kind of its primary message ([`primary_index`]).
    primary: u8,
    /// Number of messages of each [`MessageKind`].
    kinds: [u8; 4],
    /// Number of distinct names across all messages.
    names: u8,
    /// Whether the incarnations in its messages differ.
    has_mixed_incarnations: bool,
    /// Length of the longest metadata in its alive messages.
    meta: u16,
    /// Length of all metadata, in multiples of the longest.
    metas: u8,
    /// Length of all user messages, rounded by [`quantize`].
    user: u16,
}

impl Shape {
    /// Packs the shape into a two-word lookup key.
    #[inline]
    fn key(self) -> ShapeKey {
        let [alive, suspect, dead, user] = self.kinds.map(u64::from);
        let kinds = alive << 24 | suspect << 16 | dead << 8 | user;
        let (primary, mixed) = (u32::from(self.primary), u32::from(self.has_mixed_incarnations));
        let lens = u32::from(self.meta) << 10 | u32::from(self.user);
        let counts = u64::from(self.metas) << 8 | u64::from(self.names);
        (kinds << 32 | counts, primary << 21 | mixed << 20 | lens)
    }

    /// Returns the number of messages, excluding the primary message.
    #[inline]
    fn count(self) -> u32 {
        self.kinds.iter().map(|&kind| u32::from(kind)).sum()
    }
}

/// See [`Shape::key`].
pub(super) type ShapeKey = (u64, u32);

/// Byte counts summed over a shape's sample packets.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Measured {
    compressed: u32,
    /// Uncompressed.
    raw: u32,
    /// The metadata bytes in `raw`.
    meta: u32,
    /// The name bytes in `raw`, counting each name once per packet.
    names: u32,
    /// The user payload bytes in `raw`.
    user: u32,
    /// Number of packets.
    samples: u32,
}

/// How many bytes of an actual packet are metadata, payloads and names.
#[derive(Clone, Copy, Debug, Default)]
struct ByteCounts {
    meta: u32,
    user: u32,
    /// Names, each counted once.
    names: u32,
}

impl<D: MessageData> Packets<D> {
    /// Returns the compressed length of a packet of `raw` bytes, or `raw` if compression does not
    /// shrink it.
    #[inline]
    pub fn len(
        &mut self,
        contents: Contents<'_, D>,
        me: MemberId,
        primary: Primary,
        messages: &[Message],
        raw: u32,
    ) -> u32 {
        if self.members == 0 {
            self.start(contents.interner);
        }
        if messages.is_empty() && (raw as usize) < PRIMARY_TABLE_LEN {
            let known = self.known_primary_len(primary, raw);
            return known.unwrap_or_else(|| self.lone_primary(contents, primary, raw));
        }
        if let (Primary::None, &[message]) = (primary, messages)
            && message.kind() == MessageKind::User
            && let Some(class) = contents.delegates.standalone_class(message.state_id().0)
        {
            return self.single_user_len(contents, class, raw);
        }
        let (shape, user, bytes) = self.shape_of(contents, me, primary, messages);
        // LZW needs at least nine bits per random byte, so it expands mostly random packets.
        if user.is_none() && bytes.user / 8 > raw - bytes.user {
            return raw;
        }
        let measured = self.measured(contents, shape, user);
        raw.min(measured.len::<D>(shape, user, bytes, raw))
    }

    /// Returns the cached compressed length of a packet that contains only a primary message, or
    /// `None` if it has not been measured.
    #[inline]
    pub fn known_primary_len(&self, primary: Primary, raw: u32) -> Option<u32> {
        let len = *self.primary_lens[usize::from(primary_index(primary))].get(raw as usize)?;
        (len > 0).then_some(len.into())
    }

    /// Returns the measurements for a shape, computing them on first use.
    #[inline]
    fn measured(
        &mut self,
        contents: Contents<'_, D>,
        shape: Shape,
        user: Option<D::Shape>,
    ) -> Measured {
        let key = shape.key();
        let known = match user {
            None => self.shapes.get(&key),
            Some(user) => self.user_shapes.get(&(key, user)),
        };
        if let Some(measured) = known {
            return *measured;
        }
        if let Some(user) = user {
            let measured = self.measure(contents, shape, user);
            self.user_shapes.insert((key, user), measured);
            return measured;
        }
        let (shared, fingerprint) = (Arc::clone(&self.shared), self.fingerprint);
        let measure = || self.measure(contents, shape, D::Shape::default());
        let measured = shared.packets.get((fingerprint, key), measure);
        self.shapes.insert(key, measured);
        measured
    }

    /// Returns the compressed length of a packet with a single delegate message.
    fn single_user_len(&mut self, contents: Contents<'_, D>, class: u8, raw: u32) -> u32 {
        if let Some(&len) = self.single_user_lens.get(&(class, raw)) {
            return len;
        }
        let mut rng = self.keys.stream(u64::from(raw) << 8 | u64::from(class));
        let members = self.members;
        let (mut compressed, mut uncompressed) = (0, 0);
        for _ in 0..2 * SAMPLES {
            let mut member = || contents.node_info(MemberId(rng.below(members)));
            let (from, to) = (member(), member());
            let mut packet = vec![MessageType::User as u8];
            D::make_standalone(class, raw - 1, from, to, &mut rng, &mut packet);
            compressed += len::compress_len(self.encoder.encoded_len(&packet));
            uncompressed += packet.len() as u32;
        }
        let len =
            raw.min((u64::from(compressed) * u64::from(raw) / u64::from(uncompressed)) as u32);
        self.single_user_lens.insert((class, raw), len);
        len
    }

    /// Fixes the set of members used in sample packets. Runs on the first call.
    #[cold]
    fn start(&mut self, interner: &Interner) {
        self.members = interner.member_count();
        self.fingerprint = interner.fingerprint();
    }

    /// Returns the compressed length of a packet that contains only a primary message.
    fn lone_primary(&mut self, contents: Contents<'_, D>, primary: Primary, raw: u32) -> u32 {
        let primary = primary_index(primary);
        let names = if has_names(primary) { 2 } else { 0 };
        let shape = Shape { primary, names, ..Shape::default() };
        let measured = self.measured(contents, shape, None);
        let bytes =
            ByteCounts { names: raw.saturating_sub(measured.others()), ..ByteCounts::default() };
        let len = raw.min(measured.len::<D>(shape, None, bytes, raw));
        let table = &mut self.primary_lens[usize::from(primary)];
        table.resize(PRIMARY_TABLE_LEN, 0);
        table[raw as usize] = len as u16;
        len
    }

    /// Returns a packet's shape, the shape of its user messages, and its metadata, payload and name
    /// byte counts.
    fn shape_of(
        &mut self,
        contents: Contents<'_, D>,
        me: MemberId,
        primary: Primary,
        messages: &[Message],
    ) -> (Shape, Option<D::Shape>, ByteCounts) {
        let interner = contents.interner;
        self.packet = self.packet.wrapping_add(1);
        if self.packet == 0 {
            self.names.clear();
            self.packet = 1;
        }
        let new_members = (self.names.len() as u32..interner.member_count()).map(MemberId);
        self.names.extend(new_members.map(|member| interner.name_len(member)));
        let mut names = Names { all: &mut self.names, packet: self.packet, tally: 0 };
        if let Primary::Ping { target, .. } | Primary::IndirectPing { target, .. } = primary {
            names.add(target);
            names.add(me);
        }
        let Claims { alive, mut suspect, mut dead, meta, longest_meta, has_mixed_incarnations } =
            Claims::count(interner, messages, &mut names);
        let (claims, claim_names) = (alive + suspect + dead, names.tally / ONE_NAME);
        let mut bytes = ByteCounts { meta, ..ByteCounts::default() };
        let (mut user_shape, mut user) = (D::Shape::default(), 0);
        for message in &messages[claims as usize..] {
            debug_assert_eq!(message.kind(), MessageKind::User, "user messages come last");
            let message_id = message.user_message_id();
            let is_new = |member| names.add(member);
            if !contents.delegates.add_to_shape(&mut user_shape, message_id, is_new) {
                user += 1;
                bytes.user += interner.user_message_len(message_id);
            }
        }
        bytes.names = names.tally % ONE_NAME;
        let mut names = claim_names;
        if claims > MAX_DETAILED {
            // Round the number of reporters to a multiple of four. If the packet has both suspect
            // and dead messages, assume an even split.
            let others = names.saturating_sub(claims);
            names = claims + (others + 2) / 4 * 4;
            if suspect > 0 && dead > 0 {
                (suspect, dead) = ((suspect + dead).div_ceil(2), u32::midpoint(suspect, dead));
            }
        }
        let shape = Shape {
            primary: primary_index(primary),
            kinds: [alive, suspect, dead, user].map(|n| rounded(n).min(255) as u8),
            names: rounded(names).min(255) as u8,
            has_mixed_incarnations,
            meta: longest_meta as u16,
            metas: rounded((meta + longest_meta / 2).checked_div(longest_meta).unwrap_or(0))
                .min(255) as u8,
            user: quantize(bytes.user),
        };
        (shape, D::finish_shape(user_shape, rounded), bytes)
    }

    /// Generates and compresses the sample packets for a shape.
    #[cold]
    fn measure(&mut self, contents: Contents<'_, D>, shape: Shape, user: D::Shape) -> Measured {
        let mut sum = Measured::default();
        let mut generator = PacketGenerator {
            contents,
            members: self.members,
            rng: self.keys.stream(shape.key().0 ^ u64::from(shape.key().1).rotate_left(24)),
            drawn: Vec::new(),
            used: 0,
            new_names: 0..0,
            parts: Vec::new(),
            buffers: Vec::new(),
        };
        sum.samples = if shape.count() + D::shape_counts(&user).messages <= MAX_DETAILED {
            2 * SAMPLES
        } else {
            SAMPLES
        };
        for _ in 0..sum.samples {
            let packet = generator.packet(shape, user);
            sum.compressed += len::compress_len(self.encoder.encoded_len(&packet));
            sum.raw += packet.len() as u32;
            sum.user += if shape.kinds[3] > 0 { bucket_middle(shape.user) } else { 0 };
            sum.names +=
                generator.used().map(|&name| contents.interner.name_len(name)).sum::<u32>();
            sum.meta += u32::from(shape.metas.min(shape.kinds[0])) * u32::from(shape.meta);
            generator.buffers.push(packet);
        }
        sum
    }
}

/// The contribution of a packet's alive, suspect and dead messages to its shape.
struct Claims {
    alive: u32,
    suspect: u32,
    dead: u32,
    /// Length of all metadata.
    meta: u32,
    longest_meta: u32,
    has_mixed_incarnations: bool,
}

impl Claims {
    /// Counts the messages before the first user message, and their names.
    #[inline(never)]
    fn count(interner: &Interner, messages: &[Message], counted: &mut Names<'_>) -> Self {
        // A copy stays in registers.
        let mut names = Names { all: counted.all, ..*counted };
        let (mut alive, mut accusations, mut dead, mut meta, mut longest_meta) = (0, 0, 0, 0, 0);
        // The bits that are set in all incarnations, and in any.
        let (mut in_all, mut in_any) = (u32::MAX, 0);
        for message in messages.iter().take_while(|message| message.kind() != MessageKind::User) {
            let state = interner.state(message.state_id());
            (in_all, in_any) = (in_all & state.incarnation, in_any | state.incarnation);
            names.add(state.member);
            if message.kind() == MessageKind::Alive {
                let len = u32::from(interner.attributes(state.attributes).meta_len);
                (alive, meta, longest_meta) = (alive + 1, meta + len, len.max(longest_meta));
            } else {
                names.add(message.from());
                dead += u32::from(message.kind() == MessageKind::Dead);
                accusations += 1;
            }
        }
        counted.tally = names.tally;
        let (suspect, has_mixed_incarnations) = (accusations - dead, in_any & !in_all != 0);
        Self { alive, suspect, dead, meta, longest_meta, has_mixed_incarnations }
    }
}

/// The tally of one zero-length name. A *tally* packs a name count into its high bits and the total
/// name length into its low bits, so one addition updates both.
const ONE_NAME: u32 = 1 << 24;

/// Counts the distinct names in a packet.
struct Names<'a> {
    /// See [`Packets::names`].
    all: &'a mut [u32],
    packet: u16,
    /// The tally of the names seen so far ([`ONE_NAME`]).
    tally: u32,
}

impl Names<'_> {
    /// Counts a name; returns whether it is new in the packet.
    #[inline]
    fn add(&mut self, member: MemberId) -> bool {
        if self.tally >= MAX_NAMES * ONE_NAME {
            return false;
        }
        let name = &mut self.all[member.index()];
        let (is_new, len) = ((*name >> 16) as u16 != self.packet, *name & 0xffff);
        *name = u32::from(self.packet) << 16 | len;
        self.tally += std::hint::select_unpredictable(is_new, ONE_NAME + len, 0);
        is_new
    }
}

impl Measured {
    /// Average number of bytes in a packet that are neither names nor metadata nor payloads.
    fn others(self) -> u32 {
        (self.raw - self.names - self.meta - self.user) / self.samples
    }

    /// Estimates the compressed length of a packet of this shape with `raw` bytes.
    fn len<D: MessageData>(
        self,
        shape: Shape,
        user: Option<D::Shape>,
        actual: ByteCounts,
        raw: u32,
    ) -> u32 {
        let in_proportion = u64::from(self.compressed) * u64::from(raw) / u64::from(self.raw);
        let of_user = user.map(|user| D::shape_counts(&user)).unwrap_or_default();
        if shape.count() + of_user.messages >= EXACT_BELOW || of_user.is_sample {
            return in_proportion as u32;
        }
        // Adjust for the size difference from the samples. LZW spends nine bits per random payload
        // byte and eight per byte of a new name. It shrinks metadata by three quarters, and the
        // remaining bytes (repeated names and numbers) by half.
        let samples = i64::from(self.samples);
        let more = |actual: u32, sum: u32| i64::from(actual) * samples - i64::from(sum);
        let (meta, names) = (more(actual.meta, self.meta), more(actual.names, self.names));
        let user = more(actual.user, self.user);
        let others = more(raw, self.raw) - meta - names - user;
        let sum = i64::from(self.compressed) + user * 9 / 8 + names + others / 2 + meta / 4;
        // The sum is too low if the names are much shorter than those in the samples.
        (sum / samples).max(in_proportion as i64 / 2) as u32
    }
}

/// Generates sample packets.
struct PacketGenerator<'a, D> {
    contents: Contents<'a, D>,
    /// Number of members to draw from.
    members: u32,
    rng: CounterRng,
    /// Random members, whose names are in the packet.
    drawn: Vec<MemberId>,
    /// The number of drawn members that appear in memberlist messages.
    used: usize,
    /// The range of drawn members that appear only in delegate messages.
    new_names: Range<usize>,
    /// The messages of the packet.
    parts: Vec<Vec<u8>>,
    /// Buffers from earlier packets, kept for reuse.
    buffers: Vec<Vec<u8>>,
}

impl<D: MessageData> PacketGenerator<'_, D> {
    /// Generates a sample packet of the given shape.
    fn packet(&mut self, shape: Shape, user_shape: D::Shape) -> Vec<u8> {
        let of_user = D::shape_counts(&user_shape);
        let [alive, suspect, dead, user] = shape.kinds;
        let claims = usize::from(alive) + usize::from(suspect) + usize::from(dead);
        let names = usize::from(shape.names).max(1);
        self.draw(names + of_user.names);
        self.new_names = names..names + of_user.new_names;
        self.buffers.append(&mut self.parts);
        self.push_primary(shape.primary);
        // `drawn` lists the members in the primary message, then other subjects, then other
        // reporters. If there are too few names, the members in the primary message double as
        // subjects, starting with its target.
        let primary_names = if has_names(shape.primary) { 2 } else { 0 };
        let shared = (primary_names + claims).saturating_sub(names);
        let mut kinds = Vec::new();
        kinds.resize(alive.into(), MessageType::Alive);
        kinds.resize(claims - usize::from(dead), MessageType::Suspect);
        kinds.resize(claims, MessageType::Dead);
        self.rng.shuffle(&mut kinds);
        let others = (primary_names + claims - shared).min(names)..names;
        let (mut accusers, mut metas) = (0, shape.metas);
        let mut meta = Vec::new();
        for (i, kind) in kinds.into_iter().enumerate() {
            let index = if i < shared { i } else { primary_names + i - shared };
            let node = self.drawn[index % names];
            let incarnation = if shape.has_mixed_incarnations { 1 + self.rng.below(4) } else { 1 };
            let mut part = self.buffer();
            if kind == MessageType::Alive {
                content::meta(node.0, if metas > 0 { shape.meta } else { 0 }, &mut meta);
                metas = metas.saturating_sub(1);
                content::alive(self.contents.node_info(node), incarnation, &meta, &mut part);
            } else {
                // Use each reporter once, then pick at random. If there are no reporters, use the
                // sender of the primary message or a subject.
                let from = if accusers < others.len() {
                    self.drawn[others.start + accusers]
                } else if !others.is_empty() {
                    self.drawn[others.start + self.rng.below(others.len() as u32) as usize]
                } else {
                    self.drawn[1.min(names - 1)]
                };
                accusers += 1;
                let (node, from) =
                    (self.contents.interner.name(node), self.contents.interner.name(from));
                content::accusation(kind, node, from, incarnation, &mut part);
            }
            self.parts.push(part);
        }
        self.used =
            if primary_names + claims == 0 { 0 } else { others.start + accusers.min(others.len()) };
        if of_user.messages > 0 {
            let (named, drawn) = self.drawn.split_at(names);
            D::make_messages(
                self.contents,
                &user_shape,
                named,
                drawn,
                &mut self.rng,
                &mut self.parts,
            );
        }
        let bytes = bucket_middle(shape.user);
        for i in 0..u32::from(user) {
            let mut part = vec![MessageType::User as u8];
            let number = self.rng.word() as u32;
            let of = u32::from(user);
            content::payload(number, bytes * (i + 1) / of - bytes * i / of, &mut part);
            self.parts.push(part);
        }
        if let [part] = &mut self.parts[..] {
            return std::mem::take(part);
        }
        let mut packet = self.buffer();
        compound::write(&self.parts, &mut packet);
        packet
    }

    /// An empty buffer.
    fn buffer(&mut self) -> Vec<u8> {
        let mut buffer = self.buffers.pop().unwrap_or_default();
        buffer.clear();
        buffer
    }

    /// The members whose names are in the packet.
    fn used(&self) -> impl Iterator<Item = &MemberId> {
        self.drawn[..self.used].iter().chain(&self.drawn[self.new_names.clone()])
    }

    /// Appends a primary message of a kind ([`primary_index`]).
    fn push_primary(&mut self, primary: u8) {
        let mut part = self.buffer();
        let seq = 1 + self.rng.below(127);
        let target = self.drawn[0];
        let me = self.drawn[1.min(self.drawn.len() - 1)];
        match primary {
            1 => content::ping(
                seq,
                self.contents.interner.name(target),
                self.contents.node_info(me),
                &mut part,
            ),
            2 => content::indirect_ping(
                seq,
                self.contents.node_info(target),
                self.contents.node_info(me),
                &mut part,
            ),
            3 => Ack { seq, payload: None }.encode(&mut part),
            4 => Nack { seq }.encode(&mut part),
            5 => {
                let mut payload = Vec::new();
                D::ack_payload(self.rng.word() as u32, &mut payload);
                Ack { seq, payload: Some(payload.into()) }.encode(&mut part);
            }
            _ => return,
        }
        self.parts.push(part);
    }

    /// Draws `count` random members, without repeats if there are enough members.
    fn draw(&mut self, count: usize) {
        self.drawn.clear();
        while self.drawn.len() < count {
            let mut member = self.rng.below(self.members);
            if self.drawn.len() < self.members as usize {
                while self.drawn.contains(&MemberId(member)) {
                    member = (member + 1) % self.members;
                }
            }
            self.drawn.push(MemberId(member));
        }
    }
}

/// A number for each kind of primary message.
fn primary_index(primary: Primary) -> u8 {
    match primary {
        Primary::None => 0,
        Primary::Ping { .. } => 1,
        Primary::IndirectPing { .. } => 2,
        Primary::Ack { payload: false, .. } => 3,
        Primary::Nack { .. } => 4,
        Primary::Ack { payload: true, .. } => 5,
    }
}

/// Returns whether this kind of primary message contains names. If so, it contains two.
fn has_names(primary: u8) -> bool {
    matches!(primary, 1 | 2)
}

/// Rounds a number down to its five most significant bits and encodes it as a 10-bit float
/// (exponent and mantissa).
pub(crate) fn quantize(value: u32) -> u16 {
    let shift = (u32::BITS - value.leading_zeros()).saturating_sub(5);
    (shift << 5 | value >> shift) as u16
}

/// Returns the midpoint of the range that [`quantize`] maps to `quantized`.
pub(crate) fn bucket_middle(quantized: u16) -> u32 {
    let (shift, leading) = (u32::from(quantized) >> 5, u32::from(quantized) & 31);
    (leading << shift) + ((1 << shift) >> 1)
}

/// Returns the smallest number that [`quantize`] maps to `quantized`.
pub(crate) fn bucket_min(quantized: u16) -> u32 {
    (u32::from(quantized) & 31) << (quantized >> 5)
}

/// Rounds a count. Counts below [`EXACT_BELOW`] are unchanged.
fn rounded(count: u32) -> u32 {
    bucket_middle(quantize(count))
}

#[cfg(test)]
impl<D: super::SharedDelegateData> super::Sizes<D> {
    /// Returns the number of shapes measured so far.
    pub fn shapes(&self) -> usize {
        self.packets.shapes.len() + self.packets.user_shapes.len()
    }
}

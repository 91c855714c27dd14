//! The msgpack dialect that go-msgpack uses with its default handle. It follows the old
//! specification, in which strings and bytes share one "raw" format (no `bin`, no `str8`).
//!
//! The writer matches upstream output byte for byte. The reader accepts everything that upstream
//! does: newer formats, any integer width, keys in any order, and structs encoded as arrays.

use std::borrow::Cow;

use super::{Malformed, len};
use crate::config::Compat;

/// A byte string, borrowed from the message unless it was encoded as an array of integers.
///
/// Names are also byte strings, because memberlist does not validate them as UTF-8.
pub type Text<'a> = Cow<'a, [u8]>;

/// An optional byte string. Nil and empty are equivalent but have different encodings (`c0` and
/// `a0`), so this type distinguishes them.
pub type Bytes<'a> = Option<Cow<'a, [u8]>>;

/// The maximum total number of array items and map entries in one message. An item can take 50 times
/// more memory when decoded than on the wire.
const MAX_ITEMS: u32 = 1 << 19;

/// Appends values to a buffer.
#[derive(Debug)]
pub struct Writer<'o> {
    out: &'o mut Vec<u8>,
    compat: Compat,
}

impl<'o> Writer<'o> {
    /// Creates a writer that appends to `out` and encodes integers like the release `compat`.
    pub fn new(out: &'o mut Vec<u8>, compat: Compat) -> Self {
        Self { out, compat }
    }

    /// Writes a single raw byte, such as a message type.
    pub fn byte(&mut self, byte: u8) {
        self.out.push(byte);
    }

    /// Writes raw bytes without a header.
    pub fn verbatim(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    /// Writes a type byte followed by a record.
    pub fn message<'a>(&mut self, kind: u8, record: &impl Record<'a>) {
        self.byte(kind);
        self.record(record);
    }

    /// Writes a record as a map with sorted keys.
    pub fn record<'a, R: Record<'a>>(&mut self, record: &R) {
        let mut keys: [&[u8]; 15] = [&[]; 15];
        let keys = &mut keys[..R::DECLARED.len()];
        keys.copy_from_slice(R::DECLARED);
        keys.sort_unstable();
        let header = self.out.len();
        self.out.reserve(64);
        self.out.push(0x80);
        for key in keys {
            let start = self.out.len();
            self.text(key);
            let value = self.out.len();
            record.write(key, self);
            // Nil, an empty string or 0.
            if R::OMITTED_WHEN_EMPTY.contains(key) && matches!(self.out[value..], [0xc0 | 0xa0 | 0])
            {
                self.out.truncate(start);
            } else {
                self.out[header] += 1;
            }
        }
    }

    /// Writes a key or string.
    #[expect(clippy::inline_always, reason = "keys are constants, so copying them needs no call")]
    #[inline(always)]
    pub fn text(&mut self, text: &[u8]) {
        self.raw_header(text.len());
        self.out.extend_from_slice(text);
    }

    /// Writes an unsigned integer in its shortest format.
    pub fn uint(&mut self, value: u64) {
        match len::uint_width(value) {
            0 => self.out.push(value as u8),
            1 => self.tagged(0xcc, value, 1),
            2 => self.tagged(0xcd, value, 2),
            4 => self.tagged(0xce, value, 4),
            _ => self.tagged(0xcf, value, 8),
        }
    }

    /// Writes a Go `int`. Values of 128 and above use an unsigned format in v0.2.2 and a signed
    /// format in the latest upstream source.
    pub fn int(&mut self, value: i64) {
        if value >= 0 && self.compat == Compat::V0_2 {
            return self.uint(value as u64);
        }
        match len::int_width(value) {
            0 => self.out.push(value as u8),
            1 => self.tagged(0xd0, value as u64, 1),
            2 => self.tagged(0xd1, value as u64, 2),
            4 => self.tagged(0xd2, value as u64, 4),
            _ => self.tagged(0xd3, value as u64, 8),
        }
    }

    /// Writes an array header.
    pub fn array(&mut self, items: usize) {
        self.container(0x90, 0xdc, items);
    }

    /// Writes a map header.
    pub fn map_header(&mut self, entries: usize) {
        self.container(0x80, 0xde, entries);
    }

    #[inline]
    fn raw_header(&mut self, len: usize) {
        match len {
            0..=31 => self.out.push(0xa0 | len as u8),
            32..=0xffff => self.tagged(0xda, len as u64, 2),
            _ => self.tagged(0xdb, len as u64, 4),
        }
    }

    fn container(&mut self, short: u8, long: u8, len: usize) {
        match len {
            0..=15 => self.out.push(short | len as u8),
            16..=0xffff => self.tagged(long, len as u64, 2),
            _ => self.tagged(long + 1, len as u64, 4),
        }
    }

    fn tagged(&mut self, tag: u8, value: u64, width: usize) {
        self.out.push(tag);
        self.out.extend_from_slice(&value.to_be_bytes()[8 - width..]);
    }
}

/// A type that is encoded as one msgpack value.
pub trait Value<'a>: Sized {
    /// Reads one value. Nil decodes as the type's zero value.
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed>;

    /// Appends the encoded value.
    fn write(&self, writer: &mut Writer<'_>);

    /// Writes an absent value of this type.
    fn write_absent(writer: &mut Writer<'_>) {
        writer.out.push(0xc0);
    }
}

/// An upstream Go struct, encoded as a map keyed by field name or as an array in declaration order.
pub trait Record<'a>: Default {
    /// The field names, in upstream declaration order.
    const DECLARED: &'static [&'static [u8]];
    /// The fields that are omitted when empty.
    const OMITTED_WHEN_EMPTY: &'static [&'static [u8]];

    /// Reads the value of the field `key`. Returns `false` without reading if there is no such
    /// field.
    fn set(&mut self, key: &[u8], reader: &mut Reader<'a>) -> Result<bool, Malformed>;

    /// Writes the value of a field.
    fn write(&self, key: &[u8], writer: &mut Writer<'_>);
}

impl<'a, R: Record<'a>> Value<'a> for R {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        reader.record()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.record(self);
    }
}

/// An optional value, where nil decodes as `None`.
impl<'a, V: Value<'a>> Value<'a> for Option<V> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        if reader.take_nil() { Ok(None) } else { V::read(reader).map(Some) }
    }

    fn write(&self, writer: &mut Writer<'_>) {
        match self {
            None => V::write_absent(writer),
            Some(value) => value.write(writer),
        }
    }
}

/// Reads values from bytes.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
    /// How many more array items and map entries may be read.
    items_left: u32,
}

impl<'a> Reader<'a> {
    /// Creates a reader at the start of `bytes`.
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, position: 0, items_left: MAX_ITEMS }
    }

    /// Returns the unread bytes.
    pub fn rest(&self) -> &'a [u8] {
        &self.bytes[self.position..]
    }

    /// Reads `len` raw bytes. Fails if fewer remain.
    pub fn take(&mut self, len: usize) -> Result<&'a [u8], Malformed> {
        let bytes = self.rest().get(..len).ok_or(Malformed::Truncated)?;
        self.position += len;
        Ok(bytes)
    }

    /// Reads a record. Missing fields are zero, and a repeated field keeps its last value.
    pub fn record<R: Record<'a>>(&mut self) -> Result<R, Malformed> {
        let mut record = R::default();
        let is_map = !self.is_at_array();
        let entries = if is_map { self.items(0x80, 0xde)? } else { self.items(0x90, 0xdc)? };
        for entry in 0..entries {
            let known = if is_map {
                let key = Text::read(self)?;
                record.set(&key, self)?
            } else {
                match R::DECLARED.get(entry as usize) {
                    Some(key) => record.set(key, self)?,
                    None => false,
                }
            };
            if !known {
                self.skip()?;
            }
        }
        Ok(record)
    }

    /// Consumes the next value if it is nil, and returns whether it was.
    pub fn take_nil(&mut self) -> bool {
        let nil = self.rest().first() == Some(&0xc0);
        self.position += usize::from(nil);
        nil
    }

    /// Whether the next value is an array.
    fn is_at_array(&self) -> bool {
        matches!(self.rest().first(), Some(0x90..=0x9f | 0xdc | 0xdd))
    }

    /// Reads an array of values of one type. Nil decodes as empty. The vector is not preallocated,
    /// because the length is untrusted.
    pub fn array<V: Value<'a>>(&mut self) -> Result<Vec<V>, Malformed> {
        let items = self.items(0x90, 0xdc)?;
        (0..items).map(|_| self.item()).collect()
    }

    /// Reads a map with arbitrary keys, preserving their order. Nil decodes as empty.
    pub fn map_entries<V: Value<'a>>(&mut self) -> Result<Vec<(Text<'a>, V)>, Malformed> {
        let entries = self.items(0x80, 0xde)?;
        (0..entries).map(|_| Ok((Text::read(self)?, self.item()?))).collect()
    }

    /// Reads a value that counts toward [`MAX_ITEMS`].
    fn item<V: Value<'a>>(&mut self) -> Result<V, Malformed> {
        self.items_left =
            self.items_left.checked_sub(1).ok_or(Malformed::TooLarge { limit: MAX_ITEMS })?;
        V::read(self)
    }

    /// Reads the header of an array or a map, and returns the number of items. `short` and `long`
    /// are the first type bytes of its short and long forms.
    fn items(&mut self, short: u8, long: u8) -> Result<u64, Malformed> {
        match self.byte()? {
            0xc0 => Ok(0),
            tag if tag & 0xf0 == short => Ok(u64::from(tag & 0x0f)),
            tag if tag == long => self.big_endian(2),
            tag if tag == long + 1 => self.big_endian(4),
            other => Err(Malformed::Type(other)),
        }
    }

    /// Skips one value of any type and depth, without recursion.
    pub fn skip(&mut self) -> Result<(), Malformed> {
        let mut pending: u64 = 1;
        while pending > 0 {
            pending = pending - 1 + self.skip_head()?;
        }
        Ok(())
    }

    /// Skips a scalar or the header of an array or map. Returns the number of values that it
    /// contains.
    pub fn skip_head(&mut self) -> Result<u64, Malformed> {
        let tag = self.byte()?;
        let (bytes, values) = match tag {
            0x00..=0x7f | 0xc0 | 0xc2 | 0xc3 | 0xe0..=0xff => (0, 0),
            0x80..=0x8f => (0, 2 * u64::from(tag & 0x0f)),
            0x90..=0x9f => (0, u64::from(tag & 0x0f)),
            0xa0..=0xbf => (u64::from(tag & 0x1f), 0),
            0xc1 => return Err(Malformed::Type(tag)),
            0xc4 | 0xd9 => (self.big_endian(1)?, 0),
            0xc5 | 0xda => (self.big_endian(2)?, 0),
            0xc6 | 0xdb => (self.big_endian(4)?, 0),
            0xc7..=0xc9 => (1 + self.big_endian(1 << (tag - 0xc7))?, 0),
            0xca => (4, 0),
            0xcb => (8, 0),
            0xcc..=0xcf => (1 << (tag - 0xcc), 0),
            0xd0..=0xd3 => (1 << (tag - 0xd0), 0),
            0xd4..=0xd8 => (1 + (1 << (tag - 0xd4)), 0),
            0xdc => (0, self.big_endian(2)?),
            0xdd => (0, self.big_endian(4)?),
            0xde => (0, 2 * self.big_endian(2)?),
            0xdf => (0, 2 * self.big_endian(4)?),
        };
        self.take(usize::try_from(bytes).map_err(|_| Malformed::Truncated)?)?;
        Ok(values)
    }

    /// Reads an integer of any width and sign. Nil decodes as 0.
    fn integer(&mut self) -> Result<i128, Malformed> {
        let tag = self.byte()?;
        Ok(match tag {
            0x00..=0x7f => i128::from(tag),
            0xc0 => 0,
            0xcc..=0xcf => i128::from(self.big_endian(1 << (tag - 0xcc))?),
            0xd0..=0xd3 => {
                let width = 1 << (tag - 0xd0);
                let unused = 64 - 8 * width as u32;
                i128::from((self.big_endian(width)? << unused) as i64 >> unused)
            }
            0xe0..=0xff => i128::from(tag as i8),
            other => return Err(Malformed::Type(other)),
        })
    }

    /// Reads a raw, `str` or `bin` value of any width, or an array of integers below 256.
    fn bytes(&mut self) -> Result<Bytes<'a>, Malformed> {
        if self.is_at_array() {
            return self.array::<u8>().map(|bytes| Some(Cow::Owned(bytes)));
        }
        let len = match self.byte()? {
            0xc0 => return Ok(None),
            tag @ 0xa0..=0xbf => u64::from(tag & 0x1f),
            0xc4 | 0xd9 => self.big_endian(1)?,
            0xc5 | 0xda => self.big_endian(2)?,
            0xc6 | 0xdb => self.big_endian(4)?,
            other => return Err(Malformed::Type(other)),
        };
        let len = usize::try_from(len).map_err(|_| Malformed::Truncated)?;
        self.take(len).map(|bytes| Some(Cow::Borrowed(bytes)))
    }

    fn byte(&mut self) -> Result<u8, Malformed> {
        self.take(1).map(|bytes| bytes[0])
    }

    fn big_endian(&mut self, width: usize) -> Result<u64, Malformed> {
        Ok(self.take(width)?.iter().fold(0, |value, &byte| value << 8 | u64::from(byte)))
    }
}

impl<'a> Value<'a> for Text<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        Ok(reader.bytes()?.unwrap_or_default())
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.text(self);
    }
}

impl<'a, V: Value<'a>> Value<'a> for Vec<V> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        reader.array()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.array(self.len());
        for value in self {
            value.write(writer);
        }
    }
}

impl<'a, V: Value<'a>> Value<'a> for Vec<(Text<'a>, V)> {
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        reader.map_entries()
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.map_header(self.len());
        for (key, value) in self {
            writer.text(key);
            value.write(writer);
        }
    }

    /// Writes nil, or an empty map for v0.2.2.
    fn write_absent(writer: &mut Writer<'_>) {
        writer.out.push(if writer.compat == Compat::V0_2 { 0x80 } else { 0xc0 });
    }
}

impl<'a> Value<'a> for f64 {
    /// Reads a 32-bit float, a 64-bit float or an integer.
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        match reader.rest().first() {
            Some(0xca) => {
                reader.byte()?;
                Ok(Self::from(f32::from_bits(reader.big_endian(4)? as u32)))
            }
            Some(0xcb) => {
                reader.byte()?;
                Ok(Self::from_bits(reader.big_endian(8)?))
            }
            _ => Ok(reader.integer()? as Self),
        }
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.tagged(0xcb, self.to_bits(), 8);
    }
}

impl<'a> Value<'a> for bool {
    /// Reads a boolean. Like upstream, also accepts the integers 0 and 1 in their shortest format.
    fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        match reader.byte()? {
            0xc0 | 0xc2 | 0x00 => Ok(false),
            0xc3 | 0x01 => Ok(true),
            other => Err(Malformed::Type(other)),
        }
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.byte(if *self { 0xc3 } else { 0xc2 });
    }
}

macro_rules! integers {
    ($write:ident: $($type:ty),*) => {$(
        impl<'a> Value<'a> for $type {
            fn read(reader: &mut Reader<'a>) -> Result<Self, Malformed> {
                reader.integer()?.try_into().map_err(|_| Malformed::Range)
            }

            fn write(&self, writer: &mut Writer<'_>) {
                writer.$write((*self).into());
            }
        }
    )*};
}
integers!(uint: u8, u16, u32, u64);
integers!(int: i64);

//! Declarations of scenario keys. Each key is declared next to the code that reads it.
//!
//! Readers get defaults, bounds and enum values from these declarations. The JSON Schema and the
//! reference tables are generated from them.

/// The declaration of a map key.
pub(crate) struct Key {
    /// The key's name.
    pub name: &'static str,
    /// The behavior when the key is omitted.
    pub default: KeyDefault,
    /// The value's type.
    pub value_type: ValueType,
    /// The description shown in the schema and the reference.
    pub help: &'static str,
}

/// The behavior when a key is omitted.
#[derive(Clone, Copy)]
pub(crate) enum KeyDefault {
    /// No documented default. For [`ValueType::Word`], the first word is the default.
    Implicit,
    /// A default value in scenario file syntax.
    Value(&'static str),
    /// The key is required. Contains an example value for error messages.
    Required(&'static str),
    /// A description of a default that depends on other keys.
    #[cfg_attr(not(test), allow(dead_code, reason = "tests generate the reference"))]
    Described(&'static str),
}

/// The type of a key's value.
#[derive(Clone, Copy)]
pub(crate) enum ValueType {
    /// A type defined in the schema's `definitions`, by name.
    Definition(&'static str),
    /// An integer in an inclusive range.
    Number(u64, u64),
    /// `true` or `false`.
    Flag,
    /// One of these words; the first is the default.
    Word(&'static [&'static str]),
    /// One of these words, which may also be written as a bare key: `{lognormal, median: 1ms}`.
    WordOrKey(&'static [&'static str]),
    /// A string that matches this pattern. An empty pattern matches any string.
    Text(&'static str),
    /// A map.
    Map(Keys),
    /// A map, or the value of its first key alone: `loss: 5%` is `loss: {probability: 5%}`.
    ShortOrMap(Keys),
    /// A list of maps.
    Maps(Keys),
}

/// A map's keys, split into tables so that maps can share them.
pub(crate) type Keys = &'static [&'static [Key]];

/// Declares a table of keys. A name may be followed by `default "0s"`, `required "30s"` (an example
/// value) or `otherwise "none"` (a described default). See [`KeyDefault`].
macro_rules! keys {
    ($($name:literal $($how:ident $value:literal)? : $value_type:expr, $help:literal;)*) => {
        &[$($crate::keys::Key {
            name: $name,
            default: $crate::keys::keys!(@ $($how $value)?),
            value_type: $value_type,
            help: $help,
        }),*]
    };
    (@) => { $crate::keys::KeyDefault::Implicit };
    (@ default $value:literal) => { $crate::keys::KeyDefault::Value($value) };
    (@ required $value:literal) => { $crate::keys::KeyDefault::Required($value) };
    (@ otherwise $words:literal) => { $crate::keys::KeyDefault::Described($words) };
}
pub(crate) use keys;

pub(crate) const DURATION: ValueType = ValueType::Definition("duration");
pub(crate) const SHARE: ValueType = ValueType::Definition("share");
/// A duration, or a range to sample one from.
pub(crate) const DURATION_OR_RANGE: ValueType = ValueType::Definition("times");
/// A selector without `pick`, which always selects the same nodes.
pub(crate) const FIXED_SELECTOR: ValueType = ValueType::Definition("fixed");
/// A count without an upper bound.
pub(crate) const COUNT: ValueType = ValueType::Number(1, u32::MAX as u64);

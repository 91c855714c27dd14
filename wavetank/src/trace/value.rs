//! The values in trace lines, and their JSON form.
//!
//! Every line becomes one [`Value`], so no serialization code is generated per type of line.

use std::{borrow::Cow, collections::BTreeMap, fmt, ops::Deref};

use serde::{Serialize, Serializer};
use serde_json::Map;

/// A value that borrows from a line.
pub(crate) enum Value<'a> {
    /// A value whose key is omitted.
    Absent,
    Null,
    Flag(bool),
    Number(u64),
    Float(f64),
    Text(Cow<'a, str>),
    Name(&'a Name),
    List(Vec<Self>),
    Map(&'a BTreeMap<String, String>),
    /// Keys in a fixed order. An object within an object adds its keys to the outer one.
    Object(Vec<(&'static str, Self)>),
}

impl<'a> Value<'a> {
    pub fn object(fields: &[(&'static str, &'a dyn Field)]) -> Self {
        let mut all = Vec::with_capacity(fields.len());
        for &(key, field) in fields {
            match field.value() {
                Self::Absent => {}
                Self::Object(inner) => all.extend(inner),
                value => all.push((key, value)),
            }
        }
        Self::Object(all)
    }

    /// Returns the keys and values of an object.
    pub fn to_map(&self) -> Map<String, serde_json::Value> {
        match serde_json::to_value(self) {
            Ok(serde_json::Value::Object(map)) => map,
            _ => Map::new(),
        }
    }

    /// Returns whether the value contains a [`Name`].
    pub fn mentions(&self, name: &str) -> bool {
        match self {
            Self::Name(own) => **own == name,
            Self::List(items) => items.iter().any(|item| item.mentions(name)),
            Self::Object(fields) => fields.iter().any(|field| field.1.mentions(name)),
            _ => false,
        }
    }
}

impl Serialize for Value<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Absent | Self::Null => out.serialize_none(),
            Self::Flag(flag) => out.serialize_bool(*flag),
            Self::Number(number) => out.serialize_u64(*number),
            Self::Float(number) => out.serialize_f64(*number),
            Self::Text(text) => out.serialize_str(text),
            Self::Name(name) => out.serialize_str(name),
            Self::List(items) => out.collect_seq(items),
            Self::Map(map) => map.serialize(out),
            Self::Object(fields) => out.collect_map(fields.iter().map(|(key, value)| (key, value))),
        }
    }
}

/// The name of a node, which `--about` matches.
#[derive(PartialEq, Eq)]
pub(crate) struct Name(pub String);

impl Deref for Name {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl PartialEq<&str> for Name {
    fn eq(&self, other: &&str) -> bool {
        self.0 == *other
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Node names that are written as one string, separated by spaces.
pub(crate) struct Spaced(pub Vec<String>);

/// A number that is written as `null` if it is missing.
pub(crate) struct Nullable(pub Option<u64>);

/// A type that can be the value of a key.
pub(crate) trait Field {
    fn value(&self) -> Value<'_>;
}

/// Implements [`Field`] for each type, with an expression for its value.
macro_rules! fields {
    ($($($type:ty),+ => |$own:ident| $value:expr;)*) => {$($(
        impl Field for $type {
            fn value(&self) -> Value<'_> {
                let $own = self;
                $value
            }
        }
    )+)*};
}

fields! {
    bool => |flag| Value::Flag(*flag);
    u8, u16, u32, u64 => |number| Value::Number(Into::into(*number));
    usize => |number| Value::Number(*number as u64);
    f64 => |number| Value::Float(*number);
    &'static str => |text| Value::Text(Cow::Borrowed(text));
    String => |text| Value::Text(Cow::Borrowed(text));
    Name => |name| Value::Name(name);
    Spaced => |names| Value::Text(Cow::Owned(names.0.join(" ")));
    Nullable => |number| number.0.map_or(Value::Null, Value::Number);
    (u32, u32) => |pair| Value::List(vec![pair.0.value(), pair.1.value()]);
    BTreeMap<String, String> => |map| if map.is_empty() { Value::Absent } else { Value::Map(map) };
}

impl<T: Field> Field for Option<T> {
    fn value(&self) -> Value<'_> {
        self.as_ref().map_or(Value::Absent, T::value)
    }
}

impl<T: Field> Field for Vec<T> {
    fn value(&self) -> Value<'_> {
        Value::List(self.iter().map(T::value).collect())
    }
}

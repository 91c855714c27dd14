//! Typed access to recorded trace lines.
//!
//! The generic code here is compiled once per type of line, so keep it small.

use std::{ops::Deref, slice};

use wavetank_protocol::Nanos;
use wavetank_sim_core::Slot;

use super::Step;
use crate::trace::{self, Body, Field, Line, LineType, Script};

/// A recorded line. It dereferences to the fields of its type.
pub(super) struct Seen<'a, T = Body> {
    pub time: Nanos,
    /// The slot where it happened. Timeline events concern no slot, and have the first one.
    pub slot: Slot,
    pub fields: &'a T,
    line: &'a Line,
}

impl<'a, T> Seen<'a, T> {
    /// Returns the name of the process where it happened, or an empty string for a timeline event.
    pub fn node(self) -> &'a str {
        self.line.node.as_deref().unwrap_or_default()
    }

    /// Returns whether both are the same line, not only equal ones.
    pub fn is(self, other: Self) -> bool {
        std::ptr::eq(self.line, other.line)
    }

    /// Erases the type, so that lines of different types can be combined.
    pub fn any(self) -> Seen<'a> {
        Seen { time: self.time, slot: self.slot, fields: &self.line.body, line: self.line }
    }

    /// Returns the line as an event in a chain.
    pub fn step(self, text: impl Into<String>) -> Step {
        step(self.line, text.into())
    }

    /// Like [`Self::step`], for a line that concerns all nodes.
    pub fn timeline_step(self, text: String) -> Step {
        Step { node: String::new(), ..step(self.line, text) }
    }
}

impl Seen<'_, Script> {
    /// Returns when a temporary fault ends, or `Nanos::MAX` for any other event.
    pub fn end(self) -> Nanos {
        self.for_ns.filter(|length| *length > 0).map_or(Nanos::MAX, |length| self.time + length)
    }

    /// Returns whether the event acts on the node with this name in the scenario.
    pub fn acts_on(self, name: &str) -> bool {
        self.nodes.iter().any(|node| *node == name)
    }
}

impl<T> Deref for Seen<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.fields
    }
}

impl<T> Copy for Seen<'_, T> {}

impl<T> Clone for Seen<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

/// Returns a line as an event in a chain.
pub(super) fn step(line: &Line, text: String) -> Step {
    let node = line.node.as_deref().unwrap_or_default().to_owned();
    Step { time_ns: line.time_ns, node, text, message: None, trace: line.value().to_map() }
}

/// A type of line that is about a member.
pub(super) trait About: LineType {
    fn about(&self) -> &str;
}

/// Gives types of lines access to their `about` key, or to the ID in their `event` key.
macro_rules! keys {
    (about: $($about:ident),*; event: $($event:ident),*) => {
        $(impl About for trace::$about {
            fn about(&self) -> &str {
                &self.about
            }
        })*
        $(impl<'a> Seen<'a, trace::$event> {
            /// Returns the ID of the timeline event, without the number of the occurrence.
            pub fn id(self) -> &'a str {
                self.fields.event.split('#').next().unwrap_or_default()
            }
        })*
    };
}

keys! {
    about: State, Suspected, Expired, Conflict, Misaddressed, Member, Unhealthy, StaleInstance, Forgets,
        ClientDown, SessionExpired;
    event: Script, Spreads, Alerts
}

/// An iterator over recorded lines of one type, from one slot or from all.
pub(super) struct Lines<'a, T> {
    pub rest: slice::Iter<'a, (Slot, Line)>,
    pub slot: Option<Slot>,
    pub fields: fn(&Body) -> Option<&T>,
}

impl<'a, T> Lines<'a, T> {
    fn take_one(&mut self, from_back: bool) -> Option<Seen<'a, T>> {
        loop {
            let (slot, line) = if from_back { self.rest.next_back()? } else { self.rest.next()? };
            if self.slot.is_none_or(|wanted| wanted == *slot) {
                let fields = (self.fields)(&line.body)?;
                return Some(Seen { time: line.time_ns, slot: *slot, fields, line });
            }
        }
    }
}

impl<'a, T: 'a> Iterator for Lines<'a, T> {
    type Item = Seen<'a, T>;

    fn next(&mut self) -> Option<Self::Item> {
        self.take_one(false)
    }
}

impl<'a, T: 'a> DoubleEndedIterator for Lines<'a, T> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.take_one(true)
    }
}

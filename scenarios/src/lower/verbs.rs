//! The verbs of the timeline, each with its parameters and what it makes of them.
//!
//! A verb is an entry of one of the tables in the modules below. Its reader turns it into an
//! [`Action`]; the schema and the reference page are made from its description. A verb of a layer
//! that the preset is without is an error.

mod app;
mod nodes;
pub(crate) mod paths;
pub(crate) mod serf;

use wavetank_sim_core::plan::{Action, Candidates, EntryIndex, Selector, SlotSet};

use super::{
    config::ConfigPatch,
    selector::{PickRules, SelectorScope},
};
use crate::{
    config_keys::Layer,
    keys::{FIXED_SELECTOR, Key, Keys, ValueType, keys},
    read::{Duration, Fields, Scalar, Value},
    resolved::ResolvedValue,
    yaml::{Node, NodeKind, Pair},
};

/// A verb of the timeline: how it is documented and read.
pub(crate) struct Verb {
    pub name: &'static str,
    /// One sentence.
    pub help: &'static str,
    /// Help for users who give a duration (`for`) to a verb that is no condition. Empty: the verb
    /// is a condition, and may have one.
    pub duration_error_help: &'static str,
    /// The layer that the preset must have.
    pub layer: Layer,
    /// Whether the change is gossiped, so that it can be measured when all members know of it.
    pub is_gossiped: bool,
    /// Its parameters; [`short_key`] tells which one a value in place of the map gives.
    pub parameters: Keys,
    read: fn(&mut VerbReader<'_>) -> Option<Action>,
}

/// What an entry needs that is known only when all entries are read.
#[derive(Default)]
pub(crate) struct Deferred {
    /// Settings that a `set-config` lays over those in force.
    pub settings: Option<ConfigPatch>,
    /// Entries whose random picks this one uses.
    pub picks: Vec<EntryIndex>,
}

impl Deferred {
    /// Reads a selector, and notes the entry whose pick it uses.
    fn select(
        &mut self,
        scope: &SelectorScope<'_>,
        value: &Value<'_>,
        rules: PickRules,
    ) -> Option<(Selector, ResolvedValue)> {
        let chosen = scope.read(value, rules)?;
        if let Candidates::Picked(entry) = chosen.0.candidates {
            self.picks.push(entry);
        }
        Some(chosen)
    }
}

/// Template of a condition: a verb that lasts and can be ended.
const CONDITION: Verb = Verb {
    name: "",
    help: "",
    duration_error_help: "",
    layer: Layer::Memberlist,
    is_gossiped: false,
    parameters: &[],
    read: |_| None,
};

/// Template of a change that is gossiped.
const CHANGE: Verb = Verb {
    duration_error_help: "give the way back an entry of its own",
    is_gossiped: true,
    ..CONDITION
};

const WHO: &[Key] = keys! { "nodes" required "all": ValueType::Definition("selector"), "who"; };

const VIA: &[Key] = keys! {
    "via" otherwise "others that run": FIXED_SELECTOR, "whom to join through";
};

/// All verbs.
pub(crate) fn all() -> impl Iterator<Item = &'static Verb> + Clone {
    [nodes::VERBS, paths::VERBS, serf::VERBS, app::VERBS].into_iter().flatten()
}

/// The verb of a name.
pub(crate) fn get(name: &str) -> Option<&'static Verb> {
    all().find(|v| v.name == name)
}

/// A verb whose parameters are being read.
struct VerbReader<'t> {
    fields: Fields<'t>,
    scope: &'t SelectorScope<'t>,
    deferred: Deferred,
}

/// Reads the verb of an entry: its value, with the verb itself marked.
pub(crate) fn read(
    given: &Value<'_>,
    verb: &Verb,
    scope: &SelectorScope<'_>,
) -> Option<((Action, Deferred), ResolvedValue)> {
    if let Some((whose, help)) = given.cx.missing_layer(verb.layer) {
        return given.reject(format!("the verb is {whose}"), help);
    }
    let node = match short_key(verb, &given.node.kind) {
        Some(key) => &given.node.clone().nested_under(key),
        None => given.node,
    };
    let whole = match node.kind {
        NodeKind::Null => given.clone(),
        NodeKind::Map(_) => given.with(node),
        _ => return given.with(node).expected("a map of parameters"),
    };
    let fields = Fields::new(whole, verb.parameters);
    let mut reading = VerbReader { fields, scope, deferred: Deferred::default() };
    let action = (verb.read)(&mut reading);
    let VerbReader { fields, deferred, .. } = reading;
    let resolved = fields
        .close_with_help(|key| selector_key_help(scope, key).or_else(|| rate_help(verb, key)));
    Some(((action?, deferred), resolved))
}

/// The one parameter that a short form gives: `crash: a-03` is `crash: {nodes: a-03}`, `loss: 5%`
/// is `loss: {probability: 5%}`.
pub(crate) fn short_key(verb: &Verb, given: &NodeKind) -> Option<&'static str> {
    let mut parameters = verb.parameters.iter().copied().flatten().map(|key| key.name);
    let has = |wanted: &str| parameters.clone().any(|name| name == wanted);
    // `partition: [{zone: west}, rest]`
    let is_side = |item: &Node| item.text().is_none_or(|name| name == "rest");
    match given {
        NodeKind::Null | NodeKind::Map(_) => None,
        _ if !has("nodes") => None,
        NodeKind::List(items) if has("groups") && items.iter().any(is_side) => Some("groups"),
        NodeKind::List(_) => Some("nodes"),
        NodeKind::Scalar { .. } => parameters.next(),
    }
}

/// Help for a key beside the selector `nodes` that belongs into it.
fn selector_key_help(scope: &SelectorScope<'_>, key: &str) -> Option<String> {
    let own = matches!(key, "group" | "pick" | "repick" | "as" | "picked");
    (own || scope.has_label(key))
        .then(|| format!("`{key}` belongs into the selector: `nodes: {{{key}: ...}}`"))
}

/// Help for a `rate` of messages, which is written in other ways.
fn rate_help(verb: &Verb, key: &str) -> Option<String> {
    let how = match (key, verb.name) {
        ("rate", "broadcast" | "send" | "silence") => "`every: 100ms` beside `at`",
        ("rate", "alert") => "`groups: 600, over: 1m`",
        _ => return None,
    };
    Some(format!("for ten a second write {how}"))
}

impl VerbReader<'_> {
    /// A parameter or its default.
    fn or_default<T: Scalar>(&mut self, key: &'static str) -> T {
        self.fields.or_default(key)
    }

    fn time(&mut self, key: &'static str) -> u64 {
        self.or_default::<Duration>(key).0
    }

    /// What a parameter's word stands for, as in [`Fields::word`].
    fn word<T: Copy, const N: usize>(&mut self, key: &'static str, values: [T; N]) -> T {
        self.fields.word(key, values)
    }

    /// A selector, if it is there.
    fn select(&mut self, key: &'static str, rules: PickRules) -> Option<Selector> {
        let (scope, deferred) = (self.scope, &mut self.deferred);
        self.fields.read(key, |value| deferred.select(scope, value, rules))
    }

    /// The selector `nodes`, which must be there.
    fn who(&mut self) -> Option<Selector> {
        if !self.fields.has("nodes") {
            self.missing("nodes");
        }
        self.select("nodes", PickRules::Named)
    }

    /// Reports a missing selector, unless a key that belongs into it is given beside it: that key
    /// is reported too, with better help.
    fn missing(&mut self, key: &'static str) {
        let is_misplaced = |pair: &Pair| selector_key_help(self.scope, &pair.key).is_some();
        if !self.fields.pairs().iter().any(is_misplaced) {
            self.fields.missing(key);
        }
    }

    fn via(&mut self) -> Option<SlotSet> {
        if !self.fields.has("via") {
            return Some(SlotSet::default());
        }
        self.fields.read("via", |via| self.scope.read_fixed(via))
    }
}

//! Timeline actions and their parameters.
//!
//! Each action is an [`ActionSpec`] in one of the submodules' tables. Its reader builds an
//! [`Action`], and its declaration feeds the schema and the reference. An action is an error if the
//! preset lacks its layer.

mod app;
mod consul;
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

/// The declaration and reader of a timeline action.
pub(crate) struct ActionSpec {
    pub name: &'static str,
    /// A one-sentence description.
    pub help: &'static str,
    /// Help shown when `for` is used with this action. Empty if the action is a condition, which
    /// accepts `for`.
    pub duration_error_help: &'static str,
    /// The layer that the preset must have.
    pub layer: Layer,
    /// Whether the change is gossiped, so that its dissemination can be measured.
    pub is_gossiped: bool,
    /// Whether the action's selectors can match real agents.
    pub selects_real_agents: bool,
    /// The action's parameters. [`short_key`] determines which one the shorthand sets.
    pub parameters: Keys,
    read: fn(&mut ActionReader<'_>) -> Option<Action>,
}

/// The parts of an event that are resolved after all events are read.
#[derive(Default)]
pub(crate) struct Deferred {
    /// The settings that a `set-config` changes.
    pub settings: Option<ConfigPatch>,
    /// The events whose random picks this event uses.
    pub picks: Vec<EntryIndex>,
}

impl Deferred {
    /// Reads a selector and records the event whose pick it uses.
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

/// Template for a condition: an action that lasts for some time.
const CONDITION: ActionSpec = ActionSpec {
    name: "",
    help: "",
    duration_error_help: "",
    layer: Layer::Memberlist,
    is_gossiped: false,
    selects_real_agents: false,
    parameters: &[],
    read: |_| None,
};

/// Template for a change that is gossiped.
const CHANGE: ActionSpec = ActionSpec {
    duration_error_help: "add a separate event to undo the change",
    is_gossiped: true,
    ..CONDITION
};

const WHO: &[Key] =
    keys! { "nodes" required "all": ValueType::Definition("selector"), "Target nodes."; };

const VIA: &[Key] = keys! {
    "via" otherwise "other running nodes": FIXED_SELECTOR, "Nodes to join through.";
};

/// Returns all actions.
pub(crate) fn all() -> impl Iterator<Item = &'static ActionSpec> + Clone {
    [nodes::ACTIONS, paths::ACTIONS, serf::ACTIONS, app::ACTIONS, consul::ACTIONS]
        .into_iter()
        .flatten()
}

/// Returns the action with this name, if any.
pub(crate) fn get(name: &str) -> Option<&'static ActionSpec> {
    all().find(|v| v.name == name)
}

/// A reader for an action's parameters.
struct ActionReader<'t> {
    fields: Fields<'t>,
    scope: &'t SelectorScope<'t>,
    deferred: Deferred,
}

/// Reads an event's action. `given` is the action's value, with the span of its key.
pub(crate) fn read(
    given: &Value<'_>,
    spec: &ActionSpec,
    scope: &SelectorScope<'_>,
) -> Option<((Action, Deferred), ResolvedValue)> {
    if let Some((product, help)) = given.cx.missing_layer(spec.layer) {
        return given.reject(format!("this action requires {product}"), help);
    }
    let node = match short_key(spec, &given.node.kind) {
        Some(key) => &given.node.clone().nested_under(key),
        None => given.node,
    };
    let whole = match node.kind {
        NodeKind::Null => given.clone(),
        NodeKind::Map(_) => given.with(node),
        _ => return given.with(node).expected("a map of parameters"),
    };
    let fields = Fields::new(whole, spec.parameters);
    let mut reading = ActionReader { fields, scope, deferred: Deferred::default() };
    let action = (spec.read)(&mut reading);
    let ActionReader { fields, deferred, .. } = reading;
    let resolved = fields
        .close_with_help(|key| selector_key_help(scope, key).or_else(|| rate_help(spec, key)));
    Some(((action?, deferred), resolved))
}

/// Returns the parameter that a shorthand sets: `crash: a-03` means `crash: {nodes: a-03}`, and
/// `loss: 5%` means `loss: {probability: 5%}`.
pub(crate) fn short_key(spec: &ActionSpec, given: &NodeKind) -> Option<&'static str> {
    let mut parameters = spec.parameters.iter().copied().flatten().map(|key| key.name);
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

/// Returns help for a key that belongs inside the `nodes` selector.
fn selector_key_help(scope: &SelectorScope<'_>, key: &str) -> Option<String> {
    let own = matches!(key, "group" | "pick" | "repick" | "as" | "picked");
    (own || scope.has_label(key))
        .then(|| format!("move `{key}` into the selector: `nodes: {{{key}: ...}}`"))
}

/// Returns help for a `rate` key on actions that express message rates differently.
fn rate_help(spec: &ActionSpec, key: &str) -> Option<String> {
    let how = match (key, spec.name) {
        ("rate", "broadcast" | "send" | "silence") => "`every: 100ms` next to `at`",
        ("rate", "alert") => "`groups: 600, over: 1m`",
        _ => return None,
    };
    Some(format!("for 10 per second, use {how}"))
}

impl ActionReader<'_> {
    /// Reads a parameter, falling back to its default.
    fn or_default<T: Scalar>(&mut self, key: &'static str) -> T {
        self.fields.or_default(key)
    }

    fn time(&mut self, key: &'static str) -> u64 {
        self.or_default::<Duration>(key).0
    }

    /// Reads an enum parameter. See [`Fields::word`].
    fn word<T: Copy, const N: usize>(&mut self, key: &'static str, values: [T; N]) -> T {
        self.fields.word(key, values)
    }

    /// Reads an optional selector.
    fn select(&mut self, key: &'static str, rules: PickRules) -> Option<Selector> {
        let (scope, deferred) = (self.scope, &mut self.deferred);
        self.fields.read(key, |value| deferred.select(scope, value, rules))
    }

    /// Reads the required `nodes` selector.
    fn who(&mut self) -> Option<Selector> {
        if !self.fields.has("nodes") {
            self.missing("nodes");
        }
        self.select("nodes", PickRules::Named)
    }

    /// Reports a missing selector, unless a misplaced selector key will produce a more helpful
    /// error.
    fn missing(&mut self, key: &'static str) {
        let is_misplaced = |pair: &Pair| selector_key_help(self.scope, &pair.key).is_some();
        if !self.fields.pairs().iter().any(is_misplaced) {
            self.fields.missing(key);
        }
    }

    fn has_servers(&self) -> bool {
        self.scope.cluster.is_some_and(|cluster| cluster.servers.is_some())
    }

    /// Reports an error unless the cluster has servers. `what` names the action or key.
    fn require_servers(&self, at: &Value<'_>, what: &str) {
        if self.scope.cluster.is_some_and(|cluster| cluster.servers.is_none()) {
            let help = "add `consul: {servers: 3}` or `nomad: {servers: 3}` to `cluster`";
            at.error(format!("`{what}` requires servers"), help);
        }
    }

    /// Reads a word that only applies to servers. Returns `None` if the key is missing.
    fn server_word<T: Copy, const N: usize>(
        &mut self,
        key: &'static str,
        values: [T; N],
    ) -> Option<T> {
        self.fields.has(key).then(|| {
            self.require_servers(&self.fields.at_key(key), key);
            self.word(key, values)
        })
    }

    fn via(&mut self) -> Option<SlotSet> {
        if !self.fields.has("via") {
            return Some(SlotSet::default());
        }
        self.fields.read("via", |via| self.scope.read_fixed(via))
    }
}

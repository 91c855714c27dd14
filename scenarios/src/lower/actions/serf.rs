//! Serf actions: user events, queries, tags and keyring operations.
//!
//! Oversized messages and invalid regular expressions are only warnings, so that the run can show
//! how Serf handles them.

use wavetank_applications::Config;
use wavetank_protocol::{
    member::PORT,
    serf::{self, filter::Filter, payloads::Tags, wire},
};
use wavetank_sim_core::plan::{
    Action, Answer, Candidates, Group, KeyOperation, Pick, Query, Selector, SerfAction,
};

use super::{ActionReader, ActionSpec, CHANGE, WHO};
use crate::{
    config_keys::{ConfigKey, ConfigValue, Layer},
    keys::{DURATION, DURATION_OR_RANGE, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    lower::{selector::SelectorScope, tags, timeline::time_range_or_zero},
    read::{Duration, Fields, Scalar, Value},
    resolved::ResolvedValue,
};

const NAME: &[Key] = keys! {
    "name" required "deploy": ValueType::Text(r"^[^\x00-\x1f]+$"), "Event or query name.";
};

const PAYLOAD: &[Key] = keys! {
    "payload" otherwise "none": ValueType::Definition("scalar"), "Payload text.";
    "payload_bytes": ValueType::Number(0, 65_536), "Payload size, instead of `payload`. Each user event gets a unique payload, so that Serf does not deduplicate it.";
};

const RELAY: &[Key] = keys! {
    "relay_factor" default "0": ValueType::Number(0, 255), "Number of other nodes that relay each ack and response.";
};

const FILTERS: &[Key] = keys! {
    "nodes": FIXED_SELECTOR, "Only these nodes respond.";
    "tags": ValueType::Definition("tags"), "Unanchored regular expressions by tag name. A missing tag counts as empty.";
};

pub(crate) const ANSWER: Keys = &[
    PAYLOAD,
    keys! { "after" default "0s": DURATION_OR_RANGE, "Handler run time, or `{from, to}` for a random time. An agent runs its handlers sequentially."; },
];

pub(super) static ACTIONS: &[ActionSpec] = &[
    ActionSpec {
        name: "user-event",
        help: "Serf: broadcasts a user event.",
        duration_error_help: "use `every` to repeat it",
        layer: Layer::Serf,
        parameters: &[
            WHO,
            NAME,
            PAYLOAD,
            keys! { "coalesce" default "true": ValueType::Flag, "Allows coalescing with other events of the same name."; },
        ],
        read: |v| v.user_event(),
        ..CHANGE
    },
    ActionSpec {
        name: "query",
        help: "Serf: sends a query.",
        duration_error_help: "use `timeout` to set how long to wait for responses",
        layer: Layer::Serf,
        parameters: &[
            WHO,
            NAME,
            PAYLOAD,
            keys! {
                "filters" otherwise "none": ValueType::Map(&[FILTERS]), "Filters by `nodes` and `tags`. A node responds only if it matches all filters.";
                "ack" default "true": ValueType::Flag, "Requests an ack from each matching node.";
            },
            RELAY,
            keys! {
                "timeout" otherwise "from `query_timeout_mult`": DURATION, "How long to wait for responses.";
                "answer" otherwise "`{payload: ok}`": ValueType::Definition("answer"), "Response from matching nodes, or `false` for no response.";
            },
        ],
        read: |v| v.query(),
        ..CHANGE
    },
    ActionSpec {
        name: "set-tags",
        help: "Serf: changes node tags.",
        layer: Layer::Serf,
        parameters: &[
            WHO,
            keys! {
                "tags" otherwise "none": ValueType::Definition("tags"), "Tags to set. Other tags are kept.";
                "delete" otherwise "none": ValueType::Definition("names"), "Names of tags to delete before `tags` is applied.";
            },
        ],
        read: |v| v.set_tags(),
        ..CHANGE
    },
    ActionSpec {
        name: "rotate-key",
        help: "Serf: runs a keyring operation across the cluster.",
        layer: Layer::Serf,
        is_gossiped: false,
        parameters: &[
            keys! {
                "nodes" otherwise "a random node": ValueType::Definition("selector"), "Node that starts the operation.";
                "key" required "1": ValueType::Number(0, 63), "Key number, as in `encryption`. Not allowed with `list`.";
                "operation": ValueType::Word(&["rotate", "install", "use", "remove", "list"]), "`rotate` installs the key, makes it primary and removes the old primary key, waiting for each step to finish.";
            },
            RELAY,
        ],
        read: |v| v.rotate_key(),
        ..CHANGE
    },
];

/// Maximum length of an event or query name, in bytes.
const MAX_NAME_BYTES: usize = 1024;
/// Maximum number of node names in a filter. A query with more would be too large.
const MAX_FILTER_NAMES: u32 = 65_536;
/// The version of Serf's protocol that introduced queries.
const MIN_QUERY_PROTOCOL: u8 = 4;
/// The name prefix of Serf's internal queries.
const INTERNAL_PREFIX: &str = "_serf_";
/// The only internal query that an application may send.
const PING: &str = "_serf_ping";

impl ActionReader<'_> {
    fn user_event(&mut self) -> Option<Action> {
        let who = self.who();
        let name = self.event_name();
        let unique_payload = self.fields.has("payload_bytes");
        let payload = payload(&mut self.fields);
        let coalesce = self.or_default("coalesce");
        let (who, name) = (who?, name?);
        let text = payload.as_deref().map(Into::into);
        let event =
            wire::UserEvent { name: name.as_bytes().into(), payload: text, ..Default::default() };
        let len = encoded(|buffer| event.encode(buffer)).len() as u32;
        self.warn_size(&self.at_payload(), &who, len, "the encoded event", "user_event_size_limit");
        Some(Action::Serf {
            who,
            what: SerfAction::UserEvent { name, payload, unique_payload, coalesce },
        })
    }

    fn query(&mut self) -> Option<Action> {
        let who = self.who();
        let name = self.event_name();
        let payload = payload(&mut self.fields);
        self.check_internal(name.as_deref(), payload.is_some());
        let filters = self.fields.read("filters", |value| filters(value, self.scope));
        let (nodes, tags) = filters.unwrap_or_default();
        let ack = self.or_default("ack");
        let relay_factor = self.or_default::<u64>("relay_factor") as u8;
        let timeout = self.fields.optional("timeout").map_or(0, |Duration(timeout)| timeout);
        let answer = self.answer(name.as_deref() == Some(PING));
        let who = who?;
        self.check_version(&who);
        let query = Query { name: name?, payload, nodes, tags, ack, relay_factor, timeout, answer };
        self.warn_query(&who, &query);
        Some(Action::Serf { who, what: SerfAction::Query(query) })
    }

    fn set_tags(&mut self) -> Option<Action> {
        let who = self.who();
        let errors_before = self.fields.whole.cx.error_count();
        let set = self.fields.read("tags", |value| {
            let tags = tags::read_tags(value)?;
            let resolved = tags::resolved(&tags);
            Some((tags, resolved))
        });
        let delete = self.fields.read("delete", |value| {
            let names = value.one_or_more().filter_map(|item| String::read(&item));
            let names: Vec<String> = names.collect();
            let resolved = ResolvedValue::List(names.iter().map(Scalar::resolved).collect());
            Some((names, resolved))
        });
        let (set, delete) = (set.unwrap_or_default(), delete.unwrap_or_default());
        if set.is_empty()
            && delete.is_empty()
            && self.fields.whole.cx.error_count() == errors_before
        {
            let help = "add `tags: {role: web}` or `delete: [role]`";
            self.fields.whole.error_with_help("`set-tags` requires `tags` or `delete`", "", help);
        }
        let who = who?;
        self.warn_tags(&who, &set, &delete);
        Some(Action::Serf { who, what: SerfAction::SetTags { set, delete } })
    }

    fn rotate_key(&mut self) -> Option<Action> {
        use KeyOperation::{Install, List, Remove, Rotate, Use};
        let who = if self.fields.has("nodes") {
            self.who()
        } else {
            self.fields.put("nodes", ResolvedValue::map([("pick", 1u64.resolved())]));
            let candidates = Candidates::Set(self.scope.all_slots());
            Some(Selector { candidates, pick: Some(Pick::Count(1)), repick: false })
        };
        let operation = self.word("operation", [Rotate, Install, Use, Remove, List]);
        let key = if operation != List {
            self.fields.required::<u64>("key")
        } else if self.fields.has("key") {
            self.fields
                .at_key("key")
                .reject("`key` cannot be used with `operation: list`", "remove this key")
        } else {
            Some(0)
        };
        let relay_factor = self.or_default::<u64>("relay_factor") as u8;
        let who = who?;
        self.check_version(&who);
        self.check_encryption();
        let what = SerfAction::RotateKey { key: key? as u8, operation, relay_factor };
        Some(Action::Serf { who, what })
    }

    /// Reads the `name` of a user event or query.
    fn event_name(&mut self) -> Option<String> {
        let name: String = self.fields.required("name")?;
        if name.is_empty() || name.len() > MAX_NAME_BYTES || name.chars().any(char::is_control) {
            let message = "name must be 1 to 1,024 bytes with no control characters";
            return self.fields.at("name").reject(message, "expected a name such as `deploy`");
        }
        Some(name)
    }

    /// Reports internal query names, which the Serf agent rejects (serf 5.8).
    fn check_internal(&self, name: Option<&str>, payload: bool) {
        let Some(name) = name.filter(|n| n.starts_with(INTERNAL_PREFIX)) else { return };
        if name != PING || payload {
            let message = format!("names starting with `{INTERNAL_PREFIX}` are reserved by Serf");
            let help = format!(
                "only `{PING}` without a payload is allowed; use `rotate-key` for keyring operations"
            );
            self.fields.at("name").error_with_help(message, "", help);
        }
    }

    /// Reports senders whose Serf protocol version does not support queries.
    fn check_version(&self, who: &Selector) {
        let old = |c: &Config| c.serf.is_some_and(|s| s.serf_protocol_version < MIN_QUERY_PROTOCOL);
        let groups = self.scope.groups_of(who);
        if let Some((Group { name, .. }, ..)) = groups.iter().find(|(_, config, _)| old(config)) {
            let message = format!(
                "group `{name}` uses a Serf protocol version that does not support queries"
            );
            let help = format!("set `serf_protocol_version` to {MIN_QUERY_PROTOCOL} or 5");
            self.fields.whole.error_with_help(message, "", help);
        }
    }

    /// Reports an error if no node has a keyring, and a warning if only some do.
    fn check_encryption(&self) {
        let groups = self.scope.groups_of(&Selector::all(self.scope.all_slots()));
        let unencrypted =
            groups.iter().filter(|(_, config, _)| config.encryption.is_none()).count();
        let help = "add `encryption: v1` to `cluster`";
        if unencrypted > 0 && unencrypted == groups.len() {
            self.fields.whole.error_with_help("`rotate-key` requires encryption", "", help);
        } else if unencrypted > 0 {
            let message = "some groups have no encryption, so their nodes will report a failure";
            self.fields.whole.warn(message, help);
        }
    }

    /// Reads the response that matching nodes send. The default is an immediate `ok`.
    fn answer(&mut self, ping: bool) -> Option<Answer> {
        let given = self.fields.value("answer");
        let value = self.fields.at("answer");
        let silent = value.node.text() == Some("false");
        if silent || ping {
            if given.is_some() && !silent {
                value.error("`_serf_ping` queries cannot have a response", "use `false`");
            }
            self.fields.put("answer", false.resolved());
            return None;
        }
        let mut fields = if given.is_some() && value.node.text() != Some("true") {
            value.fields(ANSWER, "`false` or a map such as `{payload: ok, after: 20ms}`")?
        } else {
            Fields::new(value, ANSWER)
        };
        let payload = payload(&mut fields).unwrap_or_else(|| {
            fields.put("payload", ResolvedValue::Text("ok".to_owned()));
            b"ok".to_vec()
        });
        let after = time_range_or_zero(&mut fields, "after").unwrap_or_default();
        self.fields.put("answer", fields.close());
        Some(Answer { payload, after })
    }

    /// Returns the location for size warnings: the payload if present, otherwise the name.
    fn at_payload(&self) -> Value<'_> {
        let given = |key: &&str| self.fields.pairs().iter().any(|pair| pair.key == *key);
        let key = ["payload", "payload_bytes"].into_iter().find(given).unwrap_or("name");
        self.fields.whole.with_span(self.fields.at(key).span)
    }

    /// Warns if a message of `len` bytes exceeds the `key` limit of any sender. `what` describes
    /// the message.
    fn warn_size(&self, at: &Value<'_>, who: &Selector, len: u32, what: &str, key: &str) {
        let limit = |config| match ConfigKey::named(key).get(config) {
            Some(ConfigValue::Number(limit)) => Some(limit),
            _ => None,
        };
        let limit = self.scope.groups_of(who).iter().filter_map(|(_, c, _)| limit(c)).min();
        if let Some(limit) = limit.filter(|limit| u64::from(len) > *limit) {
            let message = format!("{what} is {len} bytes, so Serf will reject it (limit: {limit})");
            at.warn(message, format!("reduce its size or increase `{key}`"));
        }
    }

    fn warn_query(&self, who: &Selector, query: &Query) {
        let Some(cluster) = self.scope.cluster else { return };
        let (compat, address_bytes) = (cluster.configs[0].compat, cluster.address_bytes);
        let everybody = Selector::all(self.scope.all_slots());
        let longest_name = |who: &Selector| {
            let groups = self.scope.groups_of(who);
            let len = groups.iter().map(|(group, ..)| group.node_name(0).len()).max();
            vec![0; len.unwrap_or(0)].into()
        };
        let address = || Some(vec![0; address_bytes.into()].into());
        let bytes = |text: &String| text.clone().into_bytes().into();
        let nodes = query.nodes.iter();
        let nodes = nodes.map(|names| wire::Filter::Nodes(names.iter().map(bytes).collect()));
        let tags = query.tags.iter().map(|(tag, expr)| (bytes(tag), bytes(expr)));
        let tags = tags.map(|(tag, expr)| wire::Filter::Tag(wire::TagFilter { tag, expr }));
        let filters =
            nodes.chain(tags).map(|filter| encoded(|buffer| filter.encode(buffer)).into());
        let message = wire::Query {
            id: u32::MAX,
            address: address(),
            port: PORT,
            source_node: longest_name(who),
            filters: Some(filters.collect()),
            relay_factor: query.relay_factor,
            timeout: if query.timeout == 0 { i64::MAX } else { query.timeout as i64 },
            name: bytes(&query.name),
            payload: query.payload.as_deref().map(Into::into),
            ..Default::default()
        };
        let len = encoded(|buffer| message.encode(compat, buffer)).len() as u32;
        self.warn_size(&self.at_payload(), who, len, "the encoded query", "query_size_limit");
        let factor = query.relay_factor;
        if u32::from(factor) >= cluster.slots() {
            let message = format!(
                "`relay_factor: {factor}` has no effect unless the cluster has more than \
                    {factor} nodes"
            );
            let at = self.fields.whole.with_span(self.fields.at("relay_factor").span);
            at.warn(message, "use a smaller `relay_factor`");
        }
        let Some(answer) = &query.answer else { return };
        let response = wire::QueryResponse {
            id: u32::MAX,
            from: longest_name(&everybody),
            payload: Some(answer.payload.as_slice().into()),
            ..Default::default()
        };
        let mut message = encoded(|buffer| response.encode(buffer));
        let mut what = "the encoded response";
        if factor > 0 {
            let to = wire::UdpAddress { ip: address(), port: PORT.into(), ..Default::default() };
            let header = wire::RelayHeader { address: to, name: longest_name(who) };
            let relay = wire::Relay { header, inner: message.into() };
            message = encoded(|buffer| relay.encode(compat, buffer));
            what = "the encoded relayed response";
        }
        let len = message.len() as u32;
        let at = self.fields.at("answer");
        self.warn_size(&at, &everybody, len, what, "query_response_size_limit");
    }

    /// Warns if the updated tags are too large. This is not an error, because an earlier event may
    /// have deleted some tags.
    fn warn_tags(&self, who: &Selector, set: &Tags, delete: &[String]) {
        let changed_len = |group: &Group| {
            let gone = |k: &String| delete.contains(k) || set.iter().any(|(other, _)| other == k);
            let kept = group.tags.iter().filter(|(k, _)| !gone(k)).cloned();
            serf::tags::encoded_len(&kept.chain(set.iter().cloned()).collect())
        };
        let groups = self.scope.groups_of(who);
        let len = groups.iter().map(|(group, ..)| changed_len(group)).max().unwrap_or_default();
        let limit = serf::tags::META_MAX_SIZE;
        if len as usize > limit {
            let message = format!(
                "the combined tags are {len} bytes, so Serf will reject them (limit: {limit})"
            );
            self.fields.whole.warn(message, "use `delete` to remove other tags");
        }
    }
}

/// A query's filters: node names, and regular expressions by tag.
type Filters = (Option<Vec<String>>, Tags);

fn filters(value: &Value<'_>, scope: &SelectorScope<'_>) -> Option<(Filters, ResolvedValue)> {
    let what = "a map such as `{nodes: [a-03], tags: {role: \"^web$\"}}`";
    let mut filters = value.fields(&[FILTERS], what)?;
    let names = filters.read("nodes", |nodes| {
        let (set, resolved) = scope.with_listed_agents().read_fixed(nodes)?;
        if set.len() > MAX_FILTER_NAMES {
            let message = "too many node names for one query";
            return nodes.reject(message, "remove this filter to query all nodes");
        }
        Some((set.iter().map(|slot| scope.name(slot, "")).collect(), resolved))
    });
    let tags = filters.read("tags", |tags| {
        let texts = tags::texts(
            tags,
            "a map from tag names to regular expressions, such as `{role: \"^web$\"}`",
        )?;
        for pair in tags.node.pairs() {
            let expression = pair.value.text().unwrap_or_default();
            if matches!(Filter::tag(&pair.key, expression), Filter::Tag { compiled: None, .. }) {
                let message = "invalid regular expression; as in Serf, it matches no nodes";
                tags.value_of(pair).warn(message, "check for unbalanced or unescaped brackets");
            }
        }
        let resolved = tags::resolved(&texts);
        Some((texts, resolved))
    });
    Some(((names, tags.unwrap_or_default()), filters.close()))
}

/// Reads `payload` or `payload_bytes`. `None` is encoded as nil.
fn payload(fields: &mut Fields<'_>) -> Option<Vec<u8>> {
    let text = fields.optional::<String>("payload");
    let len = fields.optional::<u64>("payload_bytes");
    if text.is_some() && len.is_some() {
        let at = fields.at_key("payload").span;
        fields.conflict::<()>(at, "`payload` and `payload_bytes` are mutually exclusive");
    }
    len.map(|len| vec![b'x'; len as usize]).or(text.map(String::into_bytes))
}

fn encoded(encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(&mut bytes);
    bytes
}

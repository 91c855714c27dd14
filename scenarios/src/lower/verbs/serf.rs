//! The verbs of Serf: user events, queries, tags, keys.
//!
//! A message that is too long for Serf and an expression that does not compile are warnings here,
//! not errors: the run shows what happens.

use wavetank_protocol::{
    Config,
    belief::PORT,
    serf::{self, filter::Filter, payloads::Tags, wire},
};
use wavetank_sim_core::plan::{
    Action, Answer, Candidates, Group, KeyOperation, Pick, Query, Selector, SerfAction,
};

use super::{CHANGE, Verb, VerbReader, WHO};
use crate::{
    config_keys::{ConfigKey, ConfigValue, Layer},
    keys::{DURATION, DURATION_OR_RANGE, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    lower::{selector::SelectorScope, tags, timeline::time_range_or_zero},
    read::{Duration, Fields, Scalar, Value},
    resolved::ResolvedValue,
};

const NAME: &[Key] = keys! {
    "name" required "deploy": ValueType::Text(r"^[^\x00-\x1f]+$"), "what it is called";
};

const PAYLOAD: &[Key] = keys! {
    "payload" otherwise "none": ValueType::Definition("scalar"), "its text";
    "payload_bytes": ValueType::Number(0, 65_536), "or its length, where the text does not matter: an event then has another one each time, as equal events of one Lamport time are one";
};

const RELAY: &[Key] = keys! {
    "relay_factor" default "0": ValueType::Number(0, 255), "how many others relay each ack and each answer";
};

const FILTERS: &[Key] = keys! {
    "nodes": FIXED_SELECTOR, "only these";
    "tags": ValueType::Definition("tags"), "regular expressions that match somewhere in a tag's value; a missing tag is empty";
};

pub(crate) const ANSWER: Keys = &[
    PAYLOAD,
    keys! { "after" default "0s": DURATION_OR_RANGE, "the time that the handler takes, or `{from, to}`; handlers of an agent run one after another"; },
];

pub(super) static VERBS: &[Verb] = &[
    Verb {
        name: "user-event",
        help: "Serf: an event to all members",
        duration_error_help: "use `every` to send it again",
        layer: Layer::Serf,
        parameters: &[
            WHO,
            NAME,
            PAYLOAD,
            keys! { "coalesce" default "true": ValueType::Flag, "handlers may coalesce it with others of its name"; },
        ],
        read: |v| v.user_event(),
        ..CHANGE
    },
    Verb {
        name: "query",
        help: "Serf: a question to all members",
        duration_error_help: "use `timeout` for how long answers count",
        layer: Layer::Serf,
        parameters: &[
            WHO,
            NAME,
            PAYLOAD,
            keys! {
                "filters" otherwise "none": ValueType::Map(&[FILTERS]), "who is asked; all must accept";
                "ack" default "true": ValueType::Flag, "members acknowledge that they heard it";
            },
            RELAY,
            keys! {
                "timeout" otherwise "by settings": DURATION, "how long answers count";
                "answer" otherwise "{payload: ok}": ValueType::Definition("answer"), "what those answer who accept; `false`: nothing";
            },
        ],
        read: |v| v.query(),
        ..CHANGE
    },
    Verb {
        name: "set-tags",
        help: "Serf: members change their tags",
        layer: Layer::Serf,
        parameters: &[
            WHO,
            keys! {
                "tags" otherwise "none": ValueType::Definition("tags"), "tags that are set; the others stay";
                "delete" otherwise "none": ValueType::Definition("names"), "names of tags, deleted first";
            },
        ],
        read: |v| v.set_tags(),
        ..CHANGE
    },
    Verb {
        name: "rotate-key",
        help: "Serf: the members' keyrings change",
        layer: Layer::Serf,
        is_gossiped: false,
        parameters: &[
            keys! {
                "nodes" otherwise "any one": ValueType::Definition("selector"), "who begins";
                "key" required "1": ValueType::Number(0, 63), "its number, as in `encryption`; not with `list`";
                "operation": ValueType::Word(&["rotate", "install", "use", "remove", "list"]), "`rotate` installs the key, uses it and removes the one used before, each when the one before it is done";
            },
            RELAY,
        ],
        read: |v| v.rotate_key(),
        ..CHANGE
    },
];

/// Longest name of an event or query, in bytes.
const MAX_NAME_BYTES: usize = 1024;
/// Most names of a filter: a query with more would be too long.
const MAX_FILTER_NAMES: u32 = 65_536;
/// The version of Serf's protocol that introduced queries.
const MIN_QUERY_PROTOCOL: u8 = 4;
/// Queries whose names begin so are internal to Serf.
const INTERNAL_PREFIX: &str = "_serf_";
/// The only internal query that an application may send.
const PING: &str = "_serf_ping";

impl VerbReader<'_> {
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
            self.fields.whole.error_with_help("no tag changes", "", help);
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
            self.fields.at_key("key").reject("`list` is about all keys", "remove it")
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

    /// The `name` of an event or a query.
    fn event_name(&mut self) -> Option<String> {
        let name: String = self.fields.required("name")?;
        if name.is_empty() || name.len() > MAX_NAME_BYTES || name.chars().any(char::is_control) {
            let message = "a name is 1 to 1024 bytes without control characters";
            return self.fields.at("name").reject(message, "such as `deploy`");
        }
        Some(name)
    }

    /// Reports the names of Serf's internal queries, which the agent refuses to its users (serf
    /// 5.8).
    fn check_internal(&self, name: Option<&str>, payload: bool) {
        let Some(name) = name.filter(|n| n.starts_with(INTERNAL_PREFIX)) else { return };
        if name != PING || payload {
            let message = format!("names that start with `{INTERNAL_PREFIX}` are Serf's own");
            let help =
                format!("only `{PING}` may be asked, without a payload; for keys use `rotate-key`");
            self.fields.at("name").error_with_help(message, "", help);
        }
    }

    /// Reports senders of queries whose version of Serf's protocol has none.
    fn check_version(&self, who: &Selector) {
        let old = |c: &Config| c.serf.is_some_and(|s| s.serf_protocol_version < MIN_QUERY_PROTOCOL);
        let groups = self.scope.groups_of(who);
        if let Some((Group { name, .. }, ..)) = groups.iter().find(|(_, config, _)| old(config)) {
            let message = format!("a node of the group `{name}` cannot ask: its Serf is too old");
            let help = format!("queries need `serf_protocol_version: {MIN_QUERY_PROTOCOL}` or 5");
            self.fields.whole.error_with_help(message, "", help);
        }
    }

    /// Reports or warns that nodes have no keyring.
    fn check_encryption(&self) {
        let groups = self.scope.groups_of(&Selector::all(self.scope.all_slots()));
        let unencrypted =
            groups.iter().filter(|(_, config, _)| config.encryption.is_none()).count();
        let help = "add `encryption: v1` to `cluster`";
        if unencrypted > 0 && unencrypted == groups.len() {
            self.fields.whole.error_with_help("there are no keys without encryption", "", help);
        } else if unencrypted > 0 {
            let message = "some groups are without encryption: their nodes answer with a failure";
            self.fields.whole.warn(message, help);
        }
    }

    /// What members answer whose filters accept the query; by default `ok`, at once.
    fn answer(&mut self, ping: bool) -> Option<Answer> {
        let given = self.fields.value("answer");
        let value = self.fields.at("answer");
        let silent = value.node.text() == Some("false");
        if silent || ping {
            if given.is_some() && !silent {
                value.error("no application hears a ping", "write `false`");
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

    /// The verb's place for messages about its length: it marks the payload, or else the name.
    fn at_payload(&self) -> Value<'_> {
        let given = |key: &&str| self.fields.pairs().iter().any(|pair| pair.key == *key);
        let key = ["payload", "payload_bytes"].into_iter().find(given).unwrap_or("name");
        self.fields.whole.with_span(self.fields.at(key).span)
    }

    /// Warns if a message of `len` bytes is above the limit `key` of some of its senders. `what`
    /// names the message.
    fn warn_size(&self, at: &Value<'_>, who: &Selector, len: u32, what: &str, key: &str) {
        let limit = |config| match ConfigKey::named(key).get(config) {
            Some(ConfigValue::Number(limit)) => Some(limit),
            _ => None,
        };
        let limit = self.scope.groups_of(who).iter().filter_map(|(_, c, _)| limit(c)).min();
        if let Some(limit) = limit.filter(|limit| u64::from(len) > *limit) {
            let message = format!("{what} has {len} bytes: above {limit} Serf refuses it");
            at.warn(message, format!("shorten it, or raise `{key}`"));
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
                "nothing is relayed: a relay_factor of {factor} takes more than {factor} members"
            );
            let at = self.fields.whole.with_span(self.fields.at("relay_factor").span);
            at.warn(message, "lower it");
        }
        let Some(answer) = &query.answer else { return };
        let response = wire::QueryResponse {
            id: u32::MAX,
            from: longest_name(&everybody),
            payload: Some(answer.payload.as_slice().into()),
            ..Default::default()
        };
        let mut message = encoded(|buffer| response.encode(buffer));
        let mut what = "an encoded answer";
        if factor > 0 {
            let to = wire::UdpAddress { ip: address(), port: PORT.into(), ..Default::default() };
            let header = wire::RelayHeader { address: to, name: longest_name(who) };
            let relay = wire::Relay { header, inner: message.into() };
            message = encoded(|buffer| relay.encode(compat, buffer));
            what = "an encoded relayed answer";
        }
        let len = message.len() as u32;
        let at = self.fields.at("answer");
        self.warn_size(&at, &everybody, len, what, "query_response_size_limit");
    }

    /// Warns if the changed tags are too long. That is no error: an earlier entry may have deleted
    /// others.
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
                "with the tags that are there it makes {len} bytes: above {limit} Serf refuses it"
            );
            self.fields.whole.warn(message, "delete others first");
        }
    }
}

/// A query's filters: node names, and regular expressions by tag.
type Filters = (Option<Vec<String>>, Tags);

fn filters(value: &Value<'_>, scope: &SelectorScope<'_>) -> Option<(Filters, ResolvedValue)> {
    let what = "a map such as `{nodes: [a-03], tags: {role: \"^web$\"}}`";
    let mut filters = value.fields(&[FILTERS], what)?;
    let names = filters.read("nodes", |nodes| {
        let (set, resolved) = scope.read_fixed(nodes)?;
        if set.len() > MAX_FILTER_NAMES {
            let message = "no query holds so many names";
            return nodes.reject(message, "leave the filter out to ask all");
        }
        Some((set.iter().map(|slot| scope.name(slot, "")).collect(), resolved))
    });
    let tags = filters.read("tags", |tags| {
        let texts = tags::texts(tags, "regular expressions by tag such as `{role: \"^web$\"}`")?;
        for pair in tags.node.pairs() {
            let expression = pair.value.text().unwrap_or_default();
            if matches!(Filter::tag(&pair.key, expression), Filter::Tag { compiled: None, .. }) {
                let message = "the expression does not compile: it rejects everybody, as in Serf";
                tags.value_of(pair).warn(message, "close its brackets, or escape them");
            }
        }
        let resolved = tags::resolved(&texts);
        Some((texts, resolved))
    });
    Some(((names, tags.unwrap_or_default()), filters.close()))
}

/// A payload given as a text or by its length; `None` is nil on the wire.
fn payload(fields: &mut Fields<'_>) -> Option<Vec<u8>> {
    let text = fields.optional::<String>("payload");
    let len = fields.optional::<u64>("payload_bytes");
    if text.is_some() && len.is_some() {
        let at = fields.at_key("payload").span;
        fields.conflict::<()>(at, "either `payload` or `payload_bytes`");
    }
    len.map(|len| vec![b'x'; len as usize]).or(text.map(String::into_bytes))
}

fn encoded(encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(&mut bytes);
    bytes
}

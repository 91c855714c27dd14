//! Settings of nodes: optional keys named after the fields of [`Config`], which change a base.

use wavetank_protocol::{Compat, Config, Encryption, Label, Lifeguard, ProbeScaling, Quirks};

use crate::{
    config_keys::{CONFIG_KEYS, ConfigKey, ConfigValue, Layer},
    keys::{Key, ValueType, keys},
    read::{Duration, Fields, Scalar, Value},
    resolved::ResolvedValue,
    yaml::NodeKind,
};

/// Longest text of a cluster label (`label.go: LabelMaxSize`).
const MAX_LABEL_BYTES: usize = 255;

/// One changed setting.
type Change = Box<dyn Fn(&mut Config)>;

/// Settings that were given; they can be applied to any base.
#[derive(Default)]
pub(crate) struct ConfigPatch {
    changes: Vec<Change>,
    /// What was given, in canonical form.
    pub resolved: Vec<(String, ResolvedValue)>,
}

impl ConfigPatch {
    /// These settings over a base.
    pub fn apply_to(&self, base: &Config) -> Config {
        let mut config = base.clone();
        for change in &self.changes {
            change(&mut config);
        }
        if let (1, Some(encryption)) = (config.protocol_version, &mut config.encryption) {
            // The protocol version selects it (memberlist 12.6).
            encryption.version = 0;
        }
        config
    }

    /// Adds another set of settings on top.
    pub fn extend(&mut self, other: Self) {
        self.changes.extend(other.changes);
        self.resolved.extend(other.resolved);
    }

    /// Adds `gossip_nodes` at its place among the settings, unless it is given.
    pub fn set_gossip_nodes_unless_given(&mut self, targets: u32) {
        let name = "gossip_nodes";
        let place = |name: &str| CONFIG_KEYS.iter().position(|key| key.name == name);
        let is_before = |(key, _): &&(String, ResolvedValue)| {
            place(key).is_some_and(|other| Some(other) < place(name))
        };
        let at = self.resolved.iter().take_while(is_before).count();
        if self.resolved.get(at).is_none_or(|(key, _)| key != name) {
            self.changes.push(Box::new(move |config| config.gossip_nodes = targets));
            let resolved = ResolvedValue::Plain(targets.to_string());
            self.resolved.insert(at, (name.to_owned(), resolved));
        }
    }

    fn add(&mut self, key: &str, resolved: ResolvedValue, change: impl Fn(&mut Config) + 'static) {
        self.changes.push(Box::new(change));
        self.resolved.push((key.to_owned(), resolved));
    }
}

/// Reads a map of settings.
pub(crate) fn read(value: &Value<'_>) -> ConfigPatch {
    let mut patch = ConfigPatch::default();
    let Some(mut fields) = value.fields(&[NON_PLAIN_KEYS], "a map of settings") else {
        return patch;
    };
    for key in CONFIG_KEYS {
        if !fields.check_layer(key.name, key.layer) {
            continue;
        }
        if let Some(value) = fields.value(key.name).and_then(|value| plain(&value, key)) {
            patch.add(key.name, ResolvedValue::Plain(value.to_string()), move |config| {
                // `plain` checked its bounds.
                let _ = key.set(config, value);
            });
        }
    }
    read_non_plain(&mut fields, &mut patch);
    fields.close();
    patch
}

/// The value of a plain setting.
fn plain(value: &Value<'_>, key: &ConfigKey) -> Option<ConfigValue> {
    match key.default() {
        ConfigValue::Number(_) => {
            let number = u64::read(value)?;
            value.check_bounds(number, key.bounds).then_some(ConfigValue::Number(number))
        }
        ConfigValue::Flag(_) => bool::read(value).map(ConfigValue::Flag),
        ConfigValue::Duration(_) => {
            let Duration(span) = Duration::read(value)?;
            if span < key.bounds.0 {
                return value.reject("an interval of 0 would never rest", "write `30s` or so");
            }
            Some(ConfigValue::Duration(span))
        }
    }
}

/// All plain settings of a configuration in canonical form.
pub(crate) fn resolved_plain(config: &Config) -> Vec<(String, ResolvedValue)> {
    let written = |key: &ConfigKey| {
        Some((key.name.to_owned(), ResolvedValue::Plain(key.get(config)?.to_string())))
    };
    CONFIG_KEYS.iter().filter_map(written).collect()
}

/// Reads what is not a plain setting; these keys may also stand directly under `cluster`.
pub(crate) fn read_non_plain(fields: &mut Fields<'_>, patch: &mut ConfigPatch) {
    if let Some(encryption) = fields.value("encryption").and_then(|value| encryption(&value)) {
        patch
            .add("encryption", resolved_encryption(encryption), move |c| c.encryption = encryption);
    }
    if let Some((label, text)) = fields.value("label").and_then(|value| label(&value)) {
        patch.add("label", ResolvedValue::Text(text), move |c| c.label = label);
    }
    if let Some((word, compat)) = fields.value("compat").and_then(|value| value.word(RELEASES)) {
        patch.add("compat", ResolvedValue::Text(word.to_owned()), move |c| c.compat = compat);
    }
    if let Some(value) = fields.value("lifeguard") {
        lifeguard(&value, patch);
    }
    let quirks = fields.value("quirks");
    if let Some(mut quirks) = quirks.and_then(|value| value.fields(&[QUIRKS], "a map of quirks")) {
        let mut given = Vec::new();
        for (key, quirk) in QUIRKS.iter().zip(QUIRK_FIELDS) {
            let layer = if key.name == QUIRKS[0].name { Layer::Memberlist } else { Layer::Serf };
            if quirks.check_layer(key.name, layer) {
                given.extend(quirks.optional::<bool>(key.name).map(|on| (quirk, on)));
            }
        }
        patch.add("quirks", quirks.close(), move |c| {
            for (quirk, on) in &given {
                *quirk(&mut c.quirks) = *on;
            }
        });
    }
}

/// The special settings of a configuration, in canonical form.
pub(crate) fn resolved_non_plain(
    config: &Config,
    labels: &[String],
) -> Vec<(String, ResolvedValue)> {
    let label = labels.get(usize::from(config.label.id)).cloned().unwrap_or_default();
    let compat = RELEASES.iter().find(|(_, compat)| *compat == config.compat);
    let known = if config.serf.is_some() { QUIRKS } else { &QUIRKS[..1] };
    let quirks = known.iter().zip(QUIRK_FIELDS).map(|(key, quirk)| {
        let mut quirks = config.quirks;
        (key.name, quirk(&mut quirks).resolved())
    });
    let non_plain = [
        ("encryption", resolved_encryption(config.encryption)),
        ("label", ResolvedValue::Text(label)),
        ("compat", ResolvedValue::Text(compat.map_or("", |(word, _)| word).to_owned())),
        ("lifeguard", resolved_lifeguard(config.lifeguard)),
        ("quirks", ResolvedValue::map(quirks)),
    ];
    non_plain.map(|(key, value)| (key.to_owned(), value)).into()
}

/// Versions of memberlist whose behaviour differs, as a scenario names them.
const RELEASES: [(&str, Compat); 2] = [("head", Compat::Head), ("0.2", Compat::V0_2)];

/// What a node's own health stretches, as a scenario names it.
const PROBE_SCALINGS: [(&str, ProbeScaling); 3] = [
    ("interval", ProbeScaling::Interval),
    ("interval-and-timeout", ProbeScaling::IntervalAndTimeout),
    ("off", ProbeScaling::Off),
];

/// Settings that are no plain value; they may stand beside `config` too.
pub(crate) const NON_PLAIN_KEYS: &[Key] = keys! {
    "encryption" default "none": ValueType::Definition("encryption"), "of packets and streams; equal numbers are equal keys";
    "label" otherwise "none": ValueType::Definition("label"), "cluster label, up to 255 bytes";
    "compat" default "head": ValueType::Definition("compat"), "the newest release, or memberlist 0.2.2";
    "lifeguard" default "all": ValueType::Definition("lifeguard"), "which of its parts are on; `none` is SWIM";
    "quirks": ValueType::Map(&[QUIRKS]), "defects of the original that may be switched off";
};

pub(crate) const ENCRYPTION: &[Key] = keys! {
    "version" default "1": ValueType::Number(0, 1), "of the encryption; with `protocol_version: 1` always 0";
    "keys" default "0": ValueType::Definition("key-numbers"), "numbers of the keys that decrypt, from 0 to 63";
    "primary" otherwise "the least": ValueType::Number(0, 63), "number of the key that encrypts";
};

pub(crate) const LIFEGUARD: &[Key] = keys! {
    "probe": ValueType::Word(&["interval", "interval-and-timeout", "off"]), "LHA-Probe: what a node's own health stretches, as in memberlist, as in the paper, or nothing";
    "suspicion" default "true": ValueType::Flag, "LHA-Suspicion: confirmations shorten a long suspicion";
    "buddy_system" default "true": ValueType::Flag, "pings tell a suspected member of the suspicion";
    "confirmations" otherwise "suspicion_mult - 2": ValueType::Number(0, 1000), "K, how many shorten a suspicion";
};

/// Defects; all but the first are Serf's.
pub(crate) const QUIRKS: &[Key] = keys! {
    "queue_id_reset" default "true": ValueType::Flag, "the broadcast queue's ids restart when it is empty";
    "prune_freeze" default "false": ValueType::Flag, "Serf: a prune of a member that has not left stops the whole node for six seconds, as in all releases up to 0.10.2; later it waits in the background";
    "tag_order" default "true": ValueType::Flag, "Serf: tags are encoded in any order, so that a restart may change the bytes";
    "dead_config" otherwise "true; Consul and Nomad false": ValueType::Flag, "Serf: the agent reads `disable_coordinates` and forgets it";
};

/// Short forms of `lifeguard`: none of its parts, one of them, all.
pub(crate) const LIFEGUARD_PARTS: [(&str, Lifeguard); 5] = [
    ("none", Lifeguard::NONE),
    ("probe", Lifeguard { probe: ProbeScaling::Interval, ..Lifeguard::NONE }),
    ("suspicion", Lifeguard { suspicion: true, ..Lifeguard::NONE }),
    ("buddy-system", Lifeguard { buddy_system: true, ..Lifeguard::NONE }),
    ("all", Lifeguard::MEMBERLIST),
];

/// In the order of [`QUIRKS`].
const QUIRK_FIELDS: [fn(&mut Quirks) -> &mut bool; 4] = [
    |quirks| &mut quirks.queue_id_reset,
    |quirks| &mut quirks.prune_freeze,
    |quirks| &mut quirks.tag_order,
    |quirks| &mut quirks.dead_config,
];

/// Reads `lifeguard`; parts that a map does not name stay as in the base.
fn lifeguard(value: &Value<'_>, patch: &mut ConfigPatch) {
    if value.node.text().is_some() {
        if let Some((word, parts)) = value.word(LIFEGUARD_PARTS) {
            let resolved = ResolvedValue::Plain(word.to_owned());
            patch.add("lifeguard", resolved, move |c| c.lifeguard = parts);
        }
        return;
    }
    let Some(mut fields) = value.fields(&[LIFEGUARD], "a word or a map") else { return };
    let probe = fields.has("probe").then(|| fields.word_of("probe", PROBE_SCALINGS)).flatten();
    let suspicion = fields.optional::<bool>("suspicion");
    let buddy_system = fields.optional::<bool>("buddy_system");
    let confirmations = fields.optional::<u64>("confirmations").map(|k| k as u32);
    patch.add("lifeguard", fields.close(), move |c| {
        let parts = &mut c.lifeguard;
        parts.probe = probe.unwrap_or(parts.probe);
        parts.suspicion = suspicion.unwrap_or(parts.suspicion);
        parts.buddy_system = buddy_system.unwrap_or(parts.buddy_system);
        parts.confirmations = confirmations.or(parts.confirmations);
    });
}

fn resolved_lifeguard(parts: Lifeguard) -> ResolvedValue {
    let Lifeguard { probe, suspicion, buddy_system, confirmations } = parts;
    let probe = PROBE_SCALINGS.iter().find(|(_, scaling)| *scaling == probe);
    let parts = [
        ("probe", ResolvedValue::Plain(probe.map_or("", |(word, _)| word).to_owned())),
        ("suspicion", suspicion.resolved()),
        ("buddy_system", buddy_system.resolved()),
    ];
    let confirmations = confirmations.map(|k| ("confirmations", u64::from(k).resolved()));
    ResolvedValue::map(parts.into_iter().chain(confirmations))
}

/// A cluster label and its text; `none` is no label, as with `encryption`.
fn label(value: &Value<'_>) -> Option<(Label, String)> {
    if matches!(value.node.kind, NodeKind::Null) {
        return Some(Default::default());
    }
    let text = String::read(value)?;
    if text == "none" {
        return Some(Default::default());
    }
    if text.len() > MAX_LABEL_BYTES {
        let label = format!("{} bytes", text.len());
        return value.reject("a label has at most 255 bytes", label);
    }
    let mut labels = value.cx.labels.borrow_mut();
    let id = labels.iter().position(|l| *l == text).unwrap_or(labels.len());
    if id == labels.len() {
        labels.push(text.clone());
    }
    Some((Label { id: u16::try_from(id).ok()?, len: text.len() as u8 }, text))
}

/// Reads `encryption`. The outer `None` is a problem, the inner one no encryption.
#[expect(clippy::option_option, reason = "a problem and no encryption are different things")]
fn encryption(value: &Value<'_>) -> Option<Option<Encryption>> {
    let with_one_key = |version| Some(Encryption { version, primary: 0, keys: 1 });
    if !value.is_map() {
        let words = [("none", None), ("v0", with_one_key(0)), ("v1", with_one_key(1))];
        return value.word(words).map(|(_, encryption)| encryption);
    }
    let mut fields = value.fields(&[ENCRYPTION], "a map")?;
    let errors_before = value.cx.error_count();
    let version = fields.or_default::<u64>("version") as u8;
    let keys = fields.value("keys").map_or(1, |list| {
        let mut keys = 0u64;
        for item in list.one_or_more() {
            match u64::read(&item) {
                Some(key @ 0..64) => keys |= 1 << key,
                Some(_) => item.error("a key's number is at most 63", ""),
                None => {}
            }
        }
        if keys == 0 && value.cx.error_count() == errors_before {
            list.error("no key", "write `[0]`");
        }
        keys
    });
    let primary = fields.or_value("primary", u64::from(keys.trailing_zeros().min(63)));
    if value.cx.error_count() == errors_before && keys >> primary & 1 == 0 {
        fields.at("primary").error("the primary key is not among `keys`", "add it there");
    }
    fields.close();
    let encryption = Encryption { version, primary: primary as u8, keys };
    (value.cx.error_count() == errors_before).then_some(Some(encryption))
}

fn resolved_encryption(encryption: Option<Encryption>) -> ResolvedValue {
    let Some(Encryption { version, primary, keys }) = encryption else {
        return ResolvedValue::Plain("none".to_owned());
    };
    let keys = (0..64u64).filter(|k| keys >> k & 1 == 1).map(|k| k.resolved()).collect();
    ResolvedValue::map([
        ("version", u64::from(version).resolved()),
        ("keys", ResolvedValue::List(keys)),
        ("primary", u64::from(primary).resolved()),
    ])
}

/// Settings that are valid but probably not meant: what is unusual, and what to write instead.
pub(crate) fn unusual_settings(config: &Config) -> Vec<(&'static str, &'static str)> {
    let probes = config.probe_interval > 0;
    let mut checks = vec![
        (
            !probes,
            "probe_interval is 0: nobody ever probes, a crash goes unnoticed",
            "set `probe_interval: 1s` unless that is the point",
        ),
        (
            probes && config.probe_timeout >= config.probe_interval,
            "probe_timeout is not below probe_interval: no time is left for indirect probes",
            "keep `probe_timeout` at half of `probe_interval` or less",
        ),
        (
            config.gossip_interval == 0 || config.gossip_nodes == 0,
            "gossip is off: news travels on probes and state exchange only",
            "set `gossip_interval: 200ms` and `gossip_nodes: 3` unless that is the point",
        ),
        (
            config.suspicion_mult <= 2 && config.lifeguard.confirmations.is_none(),
            "suspicion_mult is 2 or less: no confirmation is ever waited for",
            "the profiles use 3 to 6",
        ),
        (
            config.retransmit_mult == 0,
            "retransmit_mult is 0: news is passed on only once",
            "the profiles use 2 to 4",
        ),
    ];
    if let Some(serf) = &config.serf {
        checks.extend([
            (
                serf.disable_coordinates && serf.has_coordinates(config.quirks.dead_config),
                "disable_coordinates has no effect: the agent forgets the key",
                "set `quirks: {dead_config: false}` to switch coordinates off",
            ),
            (
                serf.rejoin_after_leave && !serf.snapshot,
                "rejoin_after_leave has no effect: without a snapshot nobody is remembered",
                "set `snapshot: true` too",
            ),
            (
                (serf.coalesce_period == 0) != (serf.quiescent_period == 0),
                "the member coalescer is off: one of coalesce_period and quiescent_period is 0",
                "set both, or neither",
            ),
            (
                (serf.user_coalesce_period == 0) != (serf.user_quiescent_period == 0),
                "the user-event coalescer is off: one of user_coalesce_period and user_quiescent_period is 0",
                "set both, or neither",
            ),
            (
                serf.serf_protocol_version == 2,
                "with serf_protocol_version 2 a member announces the value of its tag `role` and no other",
                "use `serf_protocol_version: 4` or 5",
            ),
        ]);
    }
    let unusual = checks.into_iter().filter(|(is_unusual, ..)| *is_unusual);
    unusual.map(|(_, message, help)| (message, help)).collect()
}

//! Reads `config` maps: optional keys, named after [`Config`] fields, that override a base config.

use wavetank_applications::Config;
use wavetank_protocol::{
    Compat, Encryption, Label, Lifeguard, ProbeScaling, Quirks, bounds::MAX_LABEL_BYTES,
    intern::index_or_push,
};

use crate::{
    config_keys::{CONFIG_KEYS, ConfigKey, ConfigValue, Layer},
    keys::{Key, ValueType, keys},
    read::{Duration, Fields, Scalar, Value},
    release::Release,
    resolved::ResolvedValue,
    yaml::NodeKind,
};

/// One changed setting.
type Change = Box<dyn Fn(&mut Config)>;

/// A set of explicit settings that can be applied to any base config.
#[derive(Default)]
pub(crate) struct ConfigPatch {
    changes: Vec<Change>,
    /// The product release, which provides defaults for other settings.
    release: Option<Release>,
    /// The memberlist version, which implies an Alertmanager release if none is given.
    compat: Option<Compat>,
    /// The explicit settings in canonical form.
    pub resolved: Vec<(String, ResolvedValue)>,
}

impl ConfigPatch {
    /// Returns `base` with these settings applied.
    pub fn apply_to(&self, base: &Config) -> Config {
        let mut config = base.clone();
        if let Some(release) = self.release {
            release.apply_to(&mut config);
        } else if let Some(compat) = self.compat
            && Layer::Alertmanager.is_in(&config)
            && let Some(app) = &mut config.app
        {
            app.before_0_32 = compat == Compat::V0_2;
        }
        for change in &self.changes {
            change(&mut config);
        }
        if let (1, Some(encryption)) = (config.protocol_version, &mut config.encryption) {
            // Protocol version 1 implies encryption version 0 (memberlist 12.6).
            encryption.version = 0;
        }
        config
    }

    /// Adds another set of settings on top.
    pub fn extend(&mut self, other: Self) {
        self.changes.extend(other.changes);
        self.release = other.release.or(self.release);
        self.compat = other.compat.or(self.compat);
        self.resolved.extend(other.resolved);
    }

    /// Inserts `gossip_nodes` in canonical order, unless it is already set.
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

/// Reads a scalar setting.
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
                return value
                    .reject("duration must be greater than 0", "use a duration such as `30s`");
            }
            Some(ConfigValue::Duration(span))
        }
    }
}

/// Returns all scalar settings in canonical form.
pub(crate) fn resolved_plain(config: &Config) -> Vec<(String, ResolvedValue)> {
    let written = |key: &ConfigKey| {
        Some((key.name.to_owned(), ResolvedValue::Plain(key.get(config)?.to_string())))
    };
    CONFIG_KEYS.iter().filter_map(written).collect()
}

/// Reads the structured settings, which may also appear directly under `cluster`.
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
        patch.compat = Some(compat);
    }
    if let Some((release, text)) = fields.value("release").and_then(|value| Release::read(&value)) {
        patch.resolved.push(("release".to_owned(), ResolvedValue::Text(text)));
        patch.release = Some(release);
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

/// Returns the structured settings in canonical form.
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

/// The values of `compat`.
const RELEASES: [(&str, Compat); 2] = [("head", Compat::Head), ("0.2", Compat::V0_2)];

/// The values of `lifeguard.probe`.
const PROBE_SCALINGS: [(&str, ProbeScaling); 3] = [
    ("interval", ProbeScaling::Interval),
    ("interval-and-timeout", ProbeScaling::IntervalAndTimeout),
    ("off", ProbeScaling::Off),
];

/// The structured settings, which may appear in `config` or directly under `cluster`.
pub(crate) const NON_PLAIN_KEYS: &[Key] = keys! {
    "encryption" default "none": ValueType::Definition("encryption"), "Encryption of UDP packets and TCP connections. Keys are identified by number.";
    "label" otherwise "none": ValueType::Definition("label"), "Cluster label, up to 255 bytes.";
    "compat" default "head": ValueType::Definition("compat"), "memberlist version to emulate: `head` for the latest release, or `0.2` for 0.2.2.";
    "release" otherwise "the newest release": ValueType::Definition("release"), "Release of the preset's product, such as `0.25.0`, or `loki 3.4.0` for `dskit`. Provides the defaults for settings that differ between releases, such as `compat`. Consul and Nomad use `version` instead.";
    "lifeguard" default "all": ValueType::Definition("lifeguard"), "Lifeguard components to enable. `none` is plain SWIM.";
    "quirks": ValueType::Map(&[QUIRKS]), "Upstream bugs that you can turn on or off.";
};

pub(crate) const ENCRYPTION: &[Key] = keys! {
    "version" default "1": ValueType::Number(0, 1), "Encryption version. Always 0 with `protocol_version: 1`.";
    "keys" default "0": ValueType::Definition("key-numbers"), "Keys that can decrypt, numbered from 0 to 63.";
    "primary" otherwise "the lowest key": ValueType::Number(0, 63), "Key used to encrypt.";
};

pub(crate) const LIFEGUARD: &[Key] = keys! {
    "probe": ValueType::Word(&["interval", "interval-and-timeout", "off"]), "LHA-Probe: which timers local health scales. memberlist scales the interval; the paper also scales the timeout.";
    "suspicion" default "true": ValueType::Flag, "LHA-Suspicion: the suspicion timeout starts long and shrinks with each confirmation.";
    "buddy_system" default "true": ValueType::Flag, "Pings to a suspect include the suspicion, so that it can refute sooner.";
    "confirmations" otherwise "suspicion_mult - 2": ValueType::Number(0, 1000), "Confirmations needed to reach the minimum suspicion timeout (K in the paper).";
};

/// Upstream bugs. The first is in memberlist; the others are in Serf.
pub(crate) const QUIRKS: &[Key] = keys! {
    "queue_id_reset" default "true": ValueType::Flag, "The broadcast queue resets its ID counter whenever it is empty.";
    "prune_freeze" default "false": ValueType::Flag, "Serf: pruning a member that has not left blocks the whole node for 6s, as in releases up to 0.10.2. Later versions wait in the background.";
    "tag_order" default "true": ValueType::Flag, "Serf: tags are encoded in random order, so a restart can change the metadata bytes.";
    "dead_config" otherwise "`true` (`false` for Consul and Nomad)": ValueType::Flag, "Serf: the agent parses `disable_coordinates` but ignores it.";
};

/// Shorthands for `lifeguard`: no components, a single component or all of them.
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

/// Reads `lifeguard`. Components that a map omits keep their base values.
fn lifeguard(value: &Value<'_>, patch: &mut ConfigPatch) {
    if value.node.text().is_some() {
        if let Some((word, parts)) = value.word(LIFEGUARD_PARTS) {
            let resolved = ResolvedValue::Plain(word.to_owned());
            patch.add("lifeguard", resolved, move |c| c.lifeguard = parts);
        }
        return;
    }
    let Some(mut fields) = value.fields(&[LIFEGUARD], "a string or a map") else { return };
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

/// Reads a cluster label and its text. `none` means no label.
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
        return value.reject("label is longer than 255 bytes", label);
    }
    let id = index_or_push(&mut value.cx.labels.borrow_mut(), text.clone());
    Some((Label { id: u16::try_from(id).ok()?, len: text.len() as u8 }, text))
}

/// Reads `encryption`. Returns `None` on error and `Some(None)` for no encryption.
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
                Some(_) => item.error("key number must be at most 63", ""),
                None => {}
            }
        }
        if keys == 0 && value.cx.error_count() == errors_before {
            list.error("expected at least one key", "use `[0]` for a single key");
        }
        keys
    });
    let primary = fields.or_value("primary", u64::from(keys.trailing_zeros().min(63)));
    if value.cx.error_count() == errors_before && keys >> primary & 1 == 0 {
        fields.at("primary").error("primary key is not in `keys`", "add this key to `keys`");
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

/// Returns a warning and a suggested fix for each setting that is valid but probably unintended.
pub(crate) fn unusual_settings(
    config: &Config,
    preset: &Config,
) -> Vec<(&'static str, &'static str)> {
    let probes = config.probe_interval > 0;
    // Consul's dev mode deliberately uses the same value for both.
    let has_preset_timing = (config.probe_timeout, config.probe_interval)
        == (preset.probe_timeout, preset.probe_interval);
    let mut checks = vec![
        (
            !probes,
            "`probe_interval` is 0, so crashes are never detected",
            "set `probe_interval: 1s` to enable probing",
        ),
        (
            probes && !has_preset_timing && config.probe_timeout >= config.probe_interval,
            "`probe_timeout` is not less than `probe_interval`, which leaves no time for \
                indirect probes",
            "set `probe_timeout` to at most half of `probe_interval`",
        ),
        (
            config.gossip_interval == 0,
            "`gossip_interval` is 0, so updates spread only through probes and push/pull syncs",
            "set `gossip_interval: 200ms` to enable gossip",
        ),
        (
            config.gossip_nodes == 0,
            "`gossip_nodes` is 0, so updates spread only through probes and push/pull syncs",
            "set `gossip_nodes: 3` to enable gossip",
        ),
        (
            config.suspicion_mult <= 2 && config.lifeguard.confirmations.is_none(),
            "`suspicion_mult` is 2 or less, so suspicions never wait for confirmations",
            "memberlist's profiles use 3 to 6",
        ),
        (
            config.retransmit_mult == 0,
            "`retransmit_mult` is 0, so each broadcast is sent only once",
            "memberlist's profiles use 2 to 4",
        ),
    ];
    if let Some(serf) = &config.serf {
        checks.extend([
            (
                serf.disable_coordinates && serf.has_coordinates(config.quirks.dead_config),
                "`disable_coordinates` has no effect because the Serf agent ignores it",
                "set `quirks: {dead_config: false}` to make it take effect",
            ),
            (
                serf.rejoin_after_leave && !serf.snapshot,
                "`rejoin_after_leave` has no effect without a snapshot",
                "also set `snapshot: true`",
            ),
            (
                (serf.coalesce_period == 0) != (serf.quiescent_period == 0),
                "member event coalescing is disabled because `coalesce_period` or \
                    `quiescent_period` is 0",
                "set both to enable coalescing, or set both to 0",
            ),
            (
                (serf.user_coalesce_period == 0) != (serf.user_quiescent_period == 0),
                "user event coalescing is disabled because `user_coalesce_period` or \
                    `user_quiescent_period` is 0",
                "set both to enable coalescing, or set both to 0",
            ),
            (
                serf.serf_protocol_version == 2,
                "with `serf_protocol_version: 2`, nodes advertise only their `role` tag",
                "set `serf_protocol_version` to 4 or 5",
            ),
        ]);
    }
    let unusual = checks.into_iter().filter(|(is_unusual, ..)| *is_unusual);
    unusual.map(|(_, message, help)| (message, help)).collect()
}

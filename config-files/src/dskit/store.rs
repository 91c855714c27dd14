//! Detects which key-value store the ingester ring uses, and what else is stored in memberlist:
//! other rings and the HA tracker.

use wavetank_scenarios::ConfigKey;

use super::chart::{ends_with, join, walk};
use crate::{
    NoteKind,
    import_builder::{ImportBuilder, normalize_go_bool},
    source_files::{Node, Pair, SourceSpan},
};

/// Paths of the ingester ring. The later paths override the first.
const RING_PLACES: [&str; 3] = ["common.ring", "ingester.ring", "ingester.lifecycler.ring"];

/// Flags that select the ring's store, Mimir's first.
const STORE_FLAGS: [&str; 2] = ["ingester.ring.store", "ring.store"];

/// Keys for the HA tracker's update timeout, which moved in Mimir 2.17. Per-tenant overrides are
/// not read.
const HA_TIMEOUT_KEYS: [&str; 2] =
    ["ha_tracker.ha_tracker_update_timeout", "limits.ha_tracker_update_timeout"];
const HA_TIMEOUT_FLAG: &str = "distributor.ha-tracker.update-timeout";

/// Stores that do not gossip.
const OTHER_STORES: [&str; 3] = ["consul", "etcd", "inmemory"];

/// Returns whether this module handles the flag `name`, given without leading dashes.
pub fn is_flag(name: &str) -> bool {
    STORE_FLAGS.contains(&name) || name == HA_TIMEOUT_FLAG
}

/// The ingester ring's store, as found during an import.
#[derive(Default)]
pub struct Store {
    /// The key that selects the store, and its value.
    named: Option<(String, Node)>,
}

impl Store {
    /// Reads ring and HA tracker entries and returns their paths.
    pub fn read_yaml<'v>(
        &mut self,
        roots: &'v [Node],
        builder: &mut ImportBuilder<'_>,
    ) -> Vec<String> {
        let mut entries: Vec<(String, &Pair)> = Vec::new();
        walk(roots, &mut |entry: &'v Pair, path| entries.push((join(path, &entry.key), entry)));
        entries.sort_by_key(|(path, _)| !ends_with(path, RING_PLACES[0]));
        entries.retain(|(path, entry)| self.read_entry(path, entry, builder));
        entries.into_iter().map(|(path, _)| path).collect()
    }

    /// Reads one entry and returns whether it affects gossip.
    fn read_entry(&mut self, path: &str, entry: &Pair, builder: &mut ImportBuilder<'_>) -> bool {
        let Pair { key, key_span: at, value } = entry;
        let store = value.get("kvstore").and_then(|kvstore| kvstore.get("store"));
        if RING_PLACES.iter().any(|place| ends_with(path, place)) {
            let Some(store) = store else { return false };
            self.named = Some((format!("{path}.kvstore.store"), store.clone()));
            return true;
        }
        let is_enabled = || {
            value.get("enable_ha_tracker").and_then(Node::text).map(normalize_go_bool)
                == Some("true")
        };
        match key.as_str() {
            "ha_tracker_update_timeout"
                if HA_TIMEOUT_KEYS.iter().any(|known| ends_with(path, known)) =>
            {
                read_ha_timeout(path, value, builder);
            }
            _ if store.is_some_and(is_other_store) => return false,
            "ha_tracker" if is_enabled() => {
                let text = "with the memberlist store, the HA tracker gossips one entry per \
                    Prometheus pair; to simulate them, set the number of pairs, such as `--set \
                    ha_pairs=100`";
                note(builder, NoteKind::Quirk, path, *at, text);
            }
            "ring" | "sharding_ring" if !value.pairs().is_empty() => {
                let text = "this ring adds gossip traffic, but only the ingester ring is simulated";
                note(builder, NoteKind::NotModelled, path, *at, text);
            }
            _ => return false,
        }
        true
    }

    /// Reads a flag accepted by [`is_flag`].
    pub fn read_flag(&mut self, flag: &Pair, builder: &mut ImportBuilder<'_>) {
        let key = format!("-{}", flag.key);
        if flag.key == HA_TIMEOUT_FLAG {
            read_ha_timeout(&key, &flag.value, builder);
        } else {
            self.named = Some((key, flag.value.clone()));
        }
    }

    /// Returns whether the files explicitly select the memberlist store.
    pub fn is_memberlist(&self) -> bool {
        self.named.as_ref().is_some_and(|(_, store)| store.text() == Some("memberlist"))
    }

    /// Adds a note if the ring uses another store. Call this after reading all files.
    pub fn finish(self, builder: &mut ImportBuilder<'_>) {
        if let Some((key, store)) = self.named.filter(|(_, store)| is_other_store(store)) {
            let text = "this store does not use gossip; the ring is simulated as if migrated to \
                memberlist";
            note(builder, NoteKind::Quirk, &key, store.span, text);
        }
    }
}

fn is_other_store(store: &Node) -> bool {
    store.text().is_some_and(|name| OTHER_STORES.contains(&name))
}

fn read_ha_timeout(key: &str, value: &Node, builder: &mut ImportBuilder<'_>) {
    // The simulator does not support 0, but that should not fail the import.
    if matches!(value.text(), None | Some("0" | "0s")) {
        return;
    }
    let setting = ConfigKey::named("ha_update_timeout");
    builder.set_from(setting.name, key, value);
    // Exports never change this setting.
    let time = setting.get(&builder.config).unwrap_or(setting.default());
    let _ = setting.set(&mut builder.defaults, time);
}

/// Adds a note about the key at the end of a path.
fn note(builder: &mut ImportBuilder<'_>, kind: NoteKind, path: &str, at: SourceSpan, text: &str) {
    let path = builder.sources.redacted_path(at, path);
    builder.note(kind, &path, at, text);
}

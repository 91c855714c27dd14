//! Tests that scenarios run with exactly the imported settings. This covers a generated scenario,
//! an existing scenario, and a single group of a scenario.

use crate::kit;

use wavetank_applications::Config;
use wavetank_config_files::{File, Imported, Pool, Product, import};
use wavetank_protocol::ProbeScaling;
use wavetank_scenarios::{ConfigKey, Overrides, Source, load};

/// Applies changes to a scenario and returns the settings of its last group.
fn loaded_settings(text: &str, set: Vec<(String, String)>) -> Config {
    let overrides = Overrides { set, ..Overrides::default() };
    let loaded = load(Source::new("scenario", text), &overrides);
    let plan = loaded.unwrap_or_else(|problems| panic!("{text}\n{problems}")).plan;
    let group = plan.cluster.groups.last().expect("the scenario has a group");
    plan.cluster.configs[usize::from(group.config)].clone()
}

/// Returns the imported settings with the label ID from `loaded`, because each scenario assigns its
/// own label IDs.
fn expected(imported: &Imported, loaded: &Config) -> Config {
    let mut label = imported.config.label;
    label.id = loaded.label.id;
    imported.config.clone().with(|c| c.label = label)
}

fn check(name: &str, imported: &Imported) {
    let text = imported.scenario(5, Some("1%"), Some("2ms"));
    let found = loaded_settings(&text, Vec::new());
    assert_eq!(found, expected(imported, &found), "{name}:\n{text}");
    let other = "version: 1\nname: other\nduration: 9s\n\
                 cluster: {preset: serf-wan, nodes: 3, config: {gossip_nodes: 9, flap_timeout: 1s}}\n";
    let found = loaded_settings(other, imported.changes(other));
    assert_eq!(found, expected(imported, &found), "{name}: applied to another scenario");
    let preset = match &imported.config {
        config if config.serf.is_some() => "nomad",
        config if config.app.is_some() => imported.preset,
        _ => "memberlist-wan",
    };
    let fleet = format!(
        "version: 1\nname: fleet\nduration: 9s\ncluster:\n  preset: {preset}\n  \
         groups: [{{name: a, nodes: 2}}, {{name: b, nodes: 2, config: {{suspicion_mult: 9}}}}]\n"
    );
    let found = loaded_settings(&fleet, imported.group_changes("b", &fleet));
    assert_eq!(found, expected(imported, &found), "{name}: applied to a group");
}

#[test]
fn every_example_runs_with_the_imported_settings() {
    for product in Product::ALL {
        for (name, text) in kit::files(product) {
            for pool in [Pool::Lan, Pool::Wan] {
                let file = File { name: &name, text: &text };
                let imported = import(&[file], Some(product), pool);
                check(&name, &imported.unwrap_or_else(|problems| panic!("{problems}")));
            }
        }
    }
}

#[test]
fn gossip_nodes_scales_with_the_cluster_if_each_alertmanager_is_listed_once() {
    let three = "--cluster.peer=a:1 --cluster.peer=b:1 --cluster.peer=c:1";
    let twice = "kind: Alertmanager\nspec: {replicas: 6, additionalPeers: [a, a]}";
    for (text, targets) in [
        ("kind: Alertmanager\nspec: {replicas: 6}", 6),
        ("kind: Alertmanager\nspec: {replicas: 8}", 6),
        ("clusterPeerTimeout: 9s", 6),
        (three, 6),
        (&format!("{three} {three} {three}"), 4),
        (twice, 4),
        // These list one name for all peers, only the other peers, and no peers.
        ("--cluster.peer=all:1", 3),
        ("--cluster.peer=1.1.1.2:1 --cluster.peer=1.1.1.3:1 --cluster.listen-address=1.1.1.1:1", 3),
        ("--cluster.peer-timeout=9s", 3),
    ] {
        let imported = kit::read(Product::Alertmanager, text);
        let written = imported.scenario(12, None, None);
        for changes in [Vec::new(), imported.changes(&written)] {
            assert_eq!(loaded_settings(&written, changes).gossip_nodes, targets, "{text}");
        }
        let own = loaded_settings(&imported.scenario(imported.nodes, None, None), Vec::new());
        assert_eq!(own, expected(&imported, &own), "{text}");
    }
}

#[test]
fn long_names_are_separated_from_their_comments() {
    let imported = kit::read(Product::Serf, "{\"disable_name_resolution\": true}");
    let text = imported.scenario(3, None, None);
    let line = "    enable_name_conflict_resolution: false # disable_name_resolution, file:1\n";
    assert!(text.contains(line), "{text}");
    check("long", &imported);
}

/// Settings that the product's files cannot express keep the scenario's values.
#[test]
fn an_import_keeps_unrelated_scenario_settings() {
    let imported = kit::read(Product::Alertmanager, "--cluster.gossip-interval=300ms");
    let text = "version: 1\nname: own\nduration: 9s\ncluster:\n  preset: alertmanager\n  \
                config: {group_wait: 2m, processors: 1, gossip_interval: 9s, lifeguard: {probe: off}}\n  \
                groups: [{name: a, nodes: 2, config: {group_wait: 3m}}]\n";
    for changes in [imported.changes(text), imported.group_changes("a", text)] {
        let found = loaded_settings(text, changes);
        let of = |name| ConfigKey::named(name).get(&found).map(|value| value.to_string());
        assert_eq!(of("group_wait").as_deref(), Some("3m0s"));
        assert_eq!(of("processors").as_deref(), Some("1"));
        assert_eq!(of("gossip_interval").as_deref(), Some("300ms"));
        assert_eq!(found.lifeguard.probe, ProbeScaling::Off);
    }
    let mimir = kit::read(Product::Dskit, "memberlist: {}");
    let text = "version: 1\nname: ring\nduration: 9s\ncluster: {preset: dskit, nodes: 2, config: {tokens: 9, \
                ha_pairs: 9}}\n";
    let app = loaded_settings(text, mimir.changes(text)).app.expect("the ring settings exist");
    assert_eq!((app.tokens, app.ha_pairs), (128, 9));
}

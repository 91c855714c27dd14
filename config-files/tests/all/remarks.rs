//! Tests comments on exported values. Every syntax that supports comments writes them, and imports
//! ignore them.

use crate::kit;

use wavetank_applications::Config;
use wavetank_config_files::{ExportOptions, Form, Pool, Product, Remarks, export};

/// Returns a product's default settings with one configurable setting changed.
fn changed(product: Product) -> Config {
    let mut config = kit::read(product, empty(product)).config;
    match product {
        Product::Serf => {
            config.serf.as_mut().expect("Serf is enabled").reconnect_interval = 7_000_000_000;
        }
        Product::Nomad => config.serf.as_mut().expect("Serf is enabled").rejoin_after_leave ^= true,
        Product::Docker => config.udp_buffer_size = 1300,
        _ => config.gossip_interval = 350_000_000,
    }
    config
}

/// Returns an empty configuration for the product.
fn empty(product: Product) -> &'static str {
    match product {
        Product::Memberlist | Product::Serf | Product::Docker => "{}",
        Product::Dskit => "memberlist: {}",
        Product::Alertmanager => "--cluster.peer=a:9094",
        Product::Consul | Product::Nomad => "",
    }
}

#[test]
fn remarks_are_written_as_comments_and_do_not_change_the_settings() {
    let head = ["half as much traffic".to_owned(), "wavetank export\nrm -rf x".to_owned()];
    let changed_names =
        ["gossip_interval", "reconnect_interval", "rejoin_after_leave", "udp_buffer_size"];
    let per_setting =
        changed_names.map(|name| (name.to_owned(), "alone: 9 % less\ntraffic".to_owned()));
    for product in Product::ALL {
        for form in [Form::ProductDefault, Form::Flags, Form::Json] {
            let config = changed(product);
            let plain = ExportOptions { form, ..ExportOptions::default() };
            let remarks = Some(Remarks { header: &head, per_setting: &per_setting });
            let write = |options| {
                export(product, Pool::Lan, &config, options)
                    .expect("the product has a key for the setting")
            };
            let (with, without) = (write(ExportOptions { remarks, ..plain }), write(plain));
            let remark = "alone: 9 % less traffic";
            if with.text.starts_with('{') {
                assert_eq!(with.text, without.text);
                let notes = with.notes.join("\n");
                for remark in
                    [remark, "\n  half as much traffic\n", "\n  wavetank export rm -rf x\n"]
                {
                    assert!(
                        notes.contains(remark),
                        "the notes for {product} lack {remark}: {notes}"
                    );
                }
                continue;
            }
            assert!(with.text.contains(remark), "{product}: {}", with.text);
            assert!(with.text.contains(" half as much traffic\n"), "{product}: {}", with.text);
            if product == Product::Memberlist {
                continue; // Go source cannot be imported.
            }
            // A line break in a remark does not end its comment.
            assert!(with.text.contains(" wavetank export rm -rf x\n"), "{product}: {}", with.text);
            let read = |text: &str| kit::read(product, text).config;
            assert!(
                read(&with.text) == read(&without.text) && read(&with.text) == config,
                "{}",
                with.text
            );
        }
    }
}

#[test]
fn a_value_without_a_remark_shows_the_default_it_replaces() {
    let mut config = Config::lan();
    (config.gossip_nodes, config.retransmit_mult) = (5, 6);
    let options = ExportOptions { remarks: Some(Remarks::default()), ..ExportOptions::default() };
    let go = export(Product::Memberlist, Pool::Lan, &config, options)
        .expect("the settings export as Go")
        .text;
    let wanted = "conf := memberlist.DefaultLANConfig()\nconf.RetransmitMult = 6 // default: \
        4\nconf.GossipNodes = 5    // default: 3\n";
    assert_eq!(go, wanted);
}

/// A product's key can differ in meaning from the scenario's setting. For example, it can be
/// inverted.
#[test]
fn a_remark_shows_the_default_in_terms_of_the_products_key() {
    type Change = fn(&mut Config);
    let changes: [(Product, Change, &str, &str); 4] = [
        (Product::Docker, |c| c.udp_buffer_size = 1300, "network-control-plane-mtu", "1500"),
        (
            Product::Serf,
            |c| c.serf.as_mut().expect("Serf is enabled").enable_name_conflict_resolution = false,
            "disable_name_resolution",
            "false",
        ),
        (
            Product::Serf,
            |c| c.serf.as_mut().expect("Serf is enabled").snapshot = true,
            "snapshot_path",
            "none",
        ),
        (Product::Consul, |c| c.gossip_nodes = 7, "gossip_lan.gossip_nodes", "3"),
    ];
    for (product, change, key, default) in changes {
        let mut config = kit::read(product, empty(product)).config;
        let defaults = config.clone();
        change(&mut config);
        let remarks = Some(Remarks::default());
        let options = ExportOptions { form: Form::Json, remarks, ..ExportOptions::default() };
        let written = export(product, Pool::Lan, &config, options)
            .expect("the product has a key for the setting");
        let told = written.notes.join("\n") + "\n";
        assert!(told.contains(&format!("{key} (default: {default})\n")), "{told}");
        if default != "none" && !key.contains('.') {
            let text = format!("{{\"{key}\": {default}}}");
            assert!(kit::read(product, &text).config == defaults, "{text}");
        }
    }
}

//! Tests that the cluster label is exported. It is not a secret, and a member needs it to join.

use crate::kit;

use kit::read;
use wavetank_config_files::{ExportOptions, Form, Pool, Product, export};

#[test]
fn a_label_round_trips_in_every_syntax_that_supports_it() {
    for (product, form, text, wanted) in [
        (
            Product::Dskit,
            Form::ProductDefault,
            "memberlist:\n  cluster_label: loki-prod\n",
            "memberlist:\n  cluster_label: \"loki-prod\"\n",
        ),
        (
            Product::Dskit,
            Form::Flags,
            "memberlist:\n  cluster_label: it's mine\n",
            "-memberlist.cluster-label='it'\\''s mine'\n",
        ),
        (Product::Alertmanager, Form::ProductDefault, "--cluster.label a", "--cluster.label=a\n"),
        (
            Product::Memberlist,
            Form::ProductDefault,
            "{\"Label\": \"a \\\"b\\\"\"}",
            "conf := memberlist.DefaultLANConfig()\nconf.Label = \"a \\\"b\\\"\"\n",
        ),
        (Product::Memberlist, Form::Json, "{\"Label\": \"a\"}", "{\n  \"Label\": \"a\"\n}\n"),
    ] {
        let imported = read(product, text);
        let label = imported.cluster.iter().find(|(key, _)| key == "label");
        let label = label.map_or("", |(_, label)| label.as_str());
        let options = ExportOptions { form, label, ..ExportOptions::default() };
        let written = export(product, Pool::Lan, &imported.config, options)
            .expect("the product supports a label");
        assert_eq!(written.text, wanted, "{product}");
        if !written.text.starts_with("conf") {
            assert_eq!(read(product, &written.text).cluster, imported.cluster, "{product}");
        }
        // Without the label text, a note says that the label is missing.
        let written = kit::write(product, &imported.config, form);
        assert!(written.notes[0].contains("the cluster label is not exported"), "{written:?}");
    }
}

#[test]
fn a_label_that_is_too_long_is_rejected() {
    let text = |bytes| format!("memberlist:\n  cluster_label: {}\n", "x".repeat(bytes));
    assert_eq!(read(Product::Dskit, &text(255)).config.label.len, 255);
    let wanted = "f:2:18: memberlist.cluster_label: a label cannot exceed 255 bytes | 256 bytes";
    assert_eq!(kit::problems(Product::Dskit, &[("f", &text(256))]), wanted);
}

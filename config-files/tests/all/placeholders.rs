//! Tests files with unrendered templates or unexpanded variables.

use crate::kit;

use kit::{notes, problems, read};
use wavetank_config_files::{NoteKind, Product};

#[test]
fn unrendered_templates_are_recognized() {
    for (product, text, line) in [
        (Product::Dskit, "{{- if .Values.x }}\nmemberlist:\n  gossip_nodes: 4\n{{- end }}\n", 1),
        (Product::Dskit, "memberlist:\n  gossip_interval: {{ .Values.x | default \"1s\" }}\n", 2),
        (Product::Dskit, "{% if x %}\nmemberlist:\n  gossip_interval: 1s\n{% endif %}\n", 1),
        (
            Product::Consul,
            "{{ with secret \"CANARY\" }}\nencrypt = \"{{ .CANARY }}\"\n{{ end }}",
            1,
        ),
        (Product::Consul, "gossip_lan {\n  suspicion_mult = {{ mult }}\n}\n", 2),
        (Product::Consul, "gossip_lan {\n  suspicion_mult = ${mult}\n}\n", 2),
        (Product::Serf, "{\"broadcast_timeout\": {{ timeout }}}", 1),
        // Templated flags must be an error, or they would be skipped in favor of the defaults.
        (
            Product::Alertmanager,
            "[Service]\nExecStart=alertmanager \\\n{% if x %}\n  --cluster.peer=a:1 \\\n{% endif %}\n",
            3,
        ),
        (
            Product::Dskit,
            "args:\n{{- if .Values.x }}\n- -memberlist.gossip-interval=1s\n{{- end }}\n",
            2,
        ),
    ] {
        let said = problems(product, &[("f", text)]);
        assert!(said.starts_with(&format!("f:{line}:")), "{said}");
        assert!(said.contains("cannot import an unrendered template"), "{said}");
        assert!(said.contains("`helm template`, consul-template, Ansible"), "{said}");
        assert!(!said.contains("CANARY"), "{said}");
    }
    // A quoted template is valid syntax, so the error is about the value.
    for (product, text) in [
        (Product::Dskit, "memberlist:\n  gossip_interval: \"{{ x }}\"\n"),
        (Product::Consul, "gossip_lan { gossip_interval = \"{{ x }}\" }"),
        (Product::Alertmanager, "--cluster.gossip-interval='{{ x }}'"),
    ] {
        let said = problems(product, &[("f", text)]);
        assert!(said.contains("the value is an unrendered template"), "{said}");
    }
}

#[test]
fn unrelated_templates_in_a_manifest_are_ignored() {
    let text = "data: {x.tmpl: '{{ if .x }}'}\nspec: {args: [--cluster.gossip-interval=5s]}\n";
    assert_eq!(read(Product::Alertmanager, text).config.gossip_interval, 5_000_000_000);
}

#[test]
fn an_error_far_from_a_template_is_not_blamed_on_it() {
    let text = "a: \"{{ x }}\"\nb: 1\nc: 2\nd: 3\nmemberlist: {}\ne: [\n";
    assert!(problems(Product::Dskit, &[("f", text)]).contains("invalid YAML"));
}

#[test]
fn the_default_of_a_variable_is_used_and_noted() {
    for (product, text) in [
        (
            Product::Dskit,
            "memberlist:\n  gossip_interval: ${GI:5s}\n  randomize_node_name: ${R:true}\n",
        ),
        (Product::Alertmanager, "command:\n- \"--cluster.gossip-interval=${GI:-5s}\"\n"),
        (
            Product::Alertmanager,
            "kind: Alertmanager\nspec:\n  replicas: 3\n  clusterGossipInterval: ${GI:-5s}\n",
        ),
        (Product::Consul, "gossip_lan { gossip_interval = \"${GI:-5s}\" }"),
    ] {
        let imported = read(product, text);
        assert_eq!(imported.config.gossip_interval, 5_000_000_000, "{text}");
        assert!(notes(&imported, NoteKind::Quirk).contains("using its default value"), "{text}");
    }
}

#[test]
fn a_variable_without_a_default_gets_applicable_advice() {
    for (value, envsubst) in
        [("$GI", true), ("${GI}", true), ("$(GI)", false), ("${GI:?no interval}", false)]
    {
        let text = format!("--cluster.gossip-interval='{value}'");
        let said = problems(Product::Alertmanager, &[("f", &text)]);
        assert!(said.contains("the value is an unexpanded variable"), "{said}");
        assert!(said.contains("replace the variable with its value"), "{said}");
        assert_eq!(said.contains("`envsubst`"), envsubst, "{said}");
    }
}

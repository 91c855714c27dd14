//! Tests detecting which product a file belongs to.

use wavetank_config_files::{File, Pool, Product, guess, import};

fn guessed(text: &str) -> Result<Product, String> {
    guess(&[File { name: "file", text }]).map(|g| g.product)
}

#[test]
fn a_keyword_unique_to_one_product_identifies_it() {
    let text = "gossip_lan { suspicion_max_timeout_mult = 6, probe_interval = \"1s\" }";
    assert_eq!(guessed(text), Ok(Product::Consul));
    assert_eq!(guessed("{\"profile\": \"wan\"}"), Ok(Product::Serf));
    assert_eq!(guessed("server {\n  enabled = true\n}"), Ok(Product::Nomad));
    assert_eq!(guessed("server = true\ndatacenter = \"a\""), Ok(Product::Consul));
    assert_eq!(guessed("memberlist:\n  gossip_nodes: 4"), Ok(Product::Dskit));
    let resource = "apiVersion: monitoring.coreos.com/v1\nkind: Alertmanager\nspec:\n  replicas: 3";
    assert_eq!(guessed(resource), Ok(Product::Alertmanager));
}

#[test]
fn an_ambiguous_file_names_the_candidates_and_an_unknown_one_is_reported() {
    let tie = guessed("datacenter = \"a\"").err().unwrap_or_default();
    assert!(tie.contains("consul (`datacenter`) or nomad (`datacenter`)"), "{tie}");
    let file = File { name: "x.conf", text: "hello = 1" };
    let problems = import(&[file], None, Pool::Lan).err().unwrap_or_default();
    let shown = problems.to_string();
    assert!(
        shown.contains("cannot detect the product from x.conf")
            && shown.contains("--product consul"),
        "{shown}"
    );
}

#[test]
fn top_level_keys_that_nomad_has_only_in_blocks_belong_to_consul() {
    let common = "datacenter = \"a\"\ndata_dir = \"/opt\"\n";
    for (more, consul) in [
        ("retry_join = [\"10.0.0.1\"]", true),
        ("encrypt = \"x\"", true),
        // Avoid `server_join`, which would identify Nomad by itself.
        ("server_join2 {\n retry_join = [\"10.0.0.1\"]\n}", false),
        ("tls {\n encrypt = \"x\"\n}", false),
    ] {
        let found = guessed(&format!("{common}{more}"));
        assert_eq!(found == Ok(Product::Consul), consul, "{more}: {found:?}");
    }
    let json = "{\"datacenter\": \"a\", \"data_dir\": \"/x\", \"retry_join\": [\"10.0.0.1\"]}";
    assert_eq!(guessed(json), Ok(Product::Consul));
    let nomad = "datacenter = \"a\"\nserver {\n  encrypt = \"x\"\n  retry_join = [\"a\"]\n}";
    assert_eq!(guessed(nomad), Ok(Product::Nomad));
}

#[test]
fn vault_is_not_mistaken_for_nomad() {
    let vault =
        "storage \"consul\" {\n  path = \"vault/\"\n}\ntelemetry {\n  disable_hostname = true\n}\n";
    assert!(guessed(vault).is_err(), "{:?}", guessed(vault));
}

#[test]
fn common_files_are_not_ambiguous() {
    let nomad =
        "{\"datacenter\": \"a\", \"data_dir\": \"/x\", \"server\": {\"bootstrap_expect\": 3}}";
    // The Pyroscope chart also deploys Alloy.
    let pyroscope = "args: [-memberlist.join=a]\n---\nargs: [--cluster.enabled=true]\n";
    let consul = "services:\n  a: {image: \"hashicorp/consul:1.17\", command: agent -server}\n";
    for (text, product) in
        [(nomad, Product::Nomad), (pyroscope, Product::Dskit), (consul, Product::Consul)]
    {
        assert_eq!(guessed(text), Ok(product), "{text}");
    }
}

#[test]
fn a_failed_guess_points_at_a_line_and_shows_no_secret() {
    let text = "# nothing\n\nlog_level = \"x\"\ndatacenter = \"a\"\n";
    for (text, line, shown) in [
        (text, "x.hcl:4:1", "datacenter = \"a\""),
        ("hello = 1", "x.hcl:1:1", "***** = 1"),
        ("\nmy_token = \"abc\"", "x.hcl:2:1", "my_token = "),
        ("", "x.hcl", "cannot detect the product from x.hcl"),
    ] {
        let problems = import(&[File { name: "x.hcl", text }], None, Pool::Lan).err();
        let told = problems.unwrap_or_default().to_string();
        assert!(told.contains(line) && told.contains(shown) && !told.contains("abc"), "{told}");
    }
}

#[test]
fn comments_are_ignored() {
    assert!(guessed("# gossip_lan\nx = 1").is_err());
}

#[test]
fn go_source_is_detected_as_memberlist_regardless_of_keywords() {
    let text = "package main\n\n// consul agent, gossip_lan { serf_wan }\nfunc f() {\n\tc.GossipNodes = 4\n}\n";
    assert_eq!(guessed(text), Ok(Product::Memberlist));
}

#[test]
fn helm_values_with_templates_are_not_mistaken_for_go_source() {
    let text =
        "config: |\n  {{- $name := .Release.Name }}\nloki: {memberlistConfig: {gossip_nodes: 4}}\n";
    assert_eq!(guessed(text), Ok(Product::Dskit));
}

//! Tests flags stored in variables, and files that a command line refers to. Files that are
//! imported together are used, and missing ones are reported.

use crate::kit;

use kit::{notes, problems, read, read_all};
use wavetank_config_files::{File, NoteKind, Product, guess};

const SECOND: u64 = 1_000_000_000;

#[test]
fn a_file_of_variables_can_be_imported_by_itself() {
    for text in [
        "# why\nARGS=\"--cluster.peer=a:9094 --cluster.gossip-interval=5s\"\n",
        "export ARGS='--cluster.peer=a:9094 --cluster.gossip-interval 5s'\nGOMAXPROCS=2\n",
        "PEERS=--cluster.peer=a:9094\nTIMES=--cluster.gossip-interval=5s",
        "[Service]\nEnvironment=\"ARGS=--cluster.peer=a:9094 --cluster.gossip-interval=5s\" A=b\n\
         ExecStart=/bin/alertmanager $ARGS\n",
        "environment:\n  - ARGS=--cluster.peer=a:9094 --cluster.gossip-interval=5s\n",
    ] {
        let imported = read(Product::Alertmanager, text);
        assert_eq!(imported.config.gossip_interval, 5 * SECOND, "{text}");
        assert_eq!(notes(&imported, NoteKind::UnreadSource), "", "{text}");
        let guessed = guess(&[File { name: "f", text }]).map(|g| g.product);
        assert_eq!(guessed, Ok(Product::Alertmanager), "{text}");
    }
    assert_eq!(problems(Product::Alertmanager, &[("f", "ARGS=\"\"\n")]), "no problem");
}

#[test]
fn unexpanded_variables_are_reported_with_advice() {
    let unit = "[Unit]\nDescription=Prometheus's alerts\n[Service]\nEnvironmentFile=-/etc/default/am\n\
                ExecStart=/bin/am --web.on $ARGS --cluster.probe-interval=4s $ARGS\n\
                ExecReload=/bin/kill -HUP $MAINPID\n";
    let imported = read(Product::Alertmanager, unit);
    let told = "5: $ARGS: unexpanded variable; also import the file that sets it: `import file \
        /etc/default/am`";
    assert_eq!(notes(&imported, NoteKind::UnreadSource), told);
    for (text, names) in [
        ("alertmanager ${ARGS} --cluster.peer $PEER", &["${ARGS}"][..]),
        ("am \"$ARGS\" $@ $1 $(hostname -i) --cluster.peer=a", &["$ARGS"]),
        ("image: $IMAGE\nargs:\n- $(ARGS)\n- --cluster.peer=a\nports:\n- $PORT\n", &["$(ARGS)"]),
        ("[Service]\nExecStart=/bin/am $A \\\n # why\n  $B\n", &["$A", "$B"]),
    ] {
        let told = read(Product::Alertmanager, text).notes;
        let told = told.into_iter().filter(|n| n.kind == NoteKind::UnreadSource);
        assert_eq!(told.map(|n| n.key).collect::<Vec<_>>(), names, "{text}");
    }
}

#[test]
fn flags_from_a_variable_are_inserted_at_its_position() {
    let unit = |line: &str| format!("[Service]\nExecStart=/bin/mimir {line}\n");
    let variables = "OPTS=\"-memberlist.gossip-nodes=5\"\nOTHER=\"-memberlist.gossip-nodes=9\"\n";
    // If a flag is given twice, dskit uses the last value.
    for (line, nodes) in [
        ("$OPTS -memberlist.gossip-nodes=4", 4),
        ("-memberlist.gossip-nodes=4 $OPTS", 5),
        ("$OTHER $OPTS", 5),
        // No command line uses the file's variables, so the file is read by itself and its last
        // flag wins.
        ("$NEITHER", 9),
    ] {
        let unit = unit(line);
        for files in [[("u", unit.as_str()), ("v", variables)], [("v", variables), ("u", &unit)]] {
            let imported = read_all(Product::Dskit, &files);
            assert_eq!(imported.config.gossip_nodes, nodes, "{line}");
            let unread = notes(&imported, NoteKind::UnreadSource).lines().count();
            assert_eq!(unread, usize::from(line == "$NEITHER"), "{line}");
        }
    }
    // Errors point at the line that sets the variable.
    let (unit, wrong) = (unit("$OPTS"), "\nOPTS=\"-memberlist.gossip-nodes=x\"");
    let said = problems(Product::Dskit, &[("u", &unit), ("v", wrong)]);
    assert!(said.starts_with("v:2:7: -memberlist.gossip-nodes"), "{said}");
    let twice = [("u", "am $A --cluster.label=x"), ("v", "\nA=\"--cluster.label=y\"")];
    assert!(problems(Product::Alertmanager, &twice).ends_with("| already set at v:2"));
}

#[test]
fn a_variable_can_be_the_value_of_a_flag() {
    let command = "am --cluster.label $LABEL --cluster.gossip-interval ${GI} --cluster.peer=a";
    let unit = format!("[Service]\nEnvironment=LABEL=prod \"GI=5s\"\nExecStart=/bin/{command}\n");
    for files in [&[("c", command), ("v", "LABEL=old\nLABEL=prod\nGI='5s'")][..], &[("u", &unit)]] {
        let imported = read_all(Product::Alertmanager, files);
        assert_eq!(imported.cluster, [("label".to_owned(), "prod".to_owned())]);
        assert_eq!(imported.config.gossip_interval, 5 * SECOND);
    }
    let said = problems(Product::Alertmanager, &[("u", &unit.replace("5s", "5x"))]);
    assert!(said.starts_with("u:3:"), "{said}");
    // An argument that only looks like an assignment.
    let unit = "[Service]\nExecStart=/bin/am --cluster.label env=prod $ARGS\nEnvironment=ARGS=--a";
    let imported = read(Product::Alertmanager, unit);
    assert_eq!(imported.cluster, [("label".to_owned(), "env=prod".to_owned())]);
}

#[test]
fn variables_that_a_systemd_unit_does_not_use_are_ignored() {
    let unit = "[Service]\nEnvironment=\"OLD=--cluster.gossip-interval=9s\"\n\
                ExecStart=/bin/am --cluster.probe-interval=4s\n";
    let imported = read(Product::Alertmanager, unit);
    assert_eq!(imported.config.gossip_interval, SECOND / 5);
    assert_eq!(imported.config.probe_interval, 4 * SECOND);
}

#[test]
fn a_systemd_unit_can_have_spaces_around_equals_signs() {
    for sign in ["=", " = ", "= ", " ="] {
        let unit = "[Service]\nEnvironment=\"ARGS=--cluster.gossip-interval=5s\"\n\
                    EnvironmentFile=/etc/am\nExecStart=/bin/am --cluster.probe-interval=4s $ARGS $B\n";
        let unit = ["Environment", "EnvironmentFile", "ExecStart"]
            .iter()
            .fold(unit.to_owned(), |unit, key| {
                unit.replace(&format!("{key}="), &format!("{key}{sign}"))
            });
        let imported = read(Product::Alertmanager, &unit);
        let intervals = (imported.config.gossip_interval, imported.config.probe_interval);
        assert_eq!(intervals, (5 * SECOND, 4 * SECOND), "{unit}");
        let told = notes(&imported, NoteKind::UnreadSource);
        assert!(told.contains("`import file /etc/am`"), "{told}");
    }
}

#[test]
fn placeholders_in_labels_are_resolved_or_reported() {
    let block = |label: &str| format!("memberlist:\n  cluster_label: \"{label}\"\n");
    for (label, wanted) in
        [("{{ .x }}", "an unrendered template"), ("${L}", "an unexpanded variable")]
    {
        let said = problems(Product::Dskit, &[("f", &block(label))]);
        assert!(said.starts_with("f:2:") && said.contains(wanted), "{said}");
    }
    let imported = read(Product::Dskit, &block("${L:-prod}"));
    assert_eq!(imported.cluster, [("label".to_owned(), "prod".to_owned())]);
}

#[test]
fn variables_in_consuls_command_are_expanded() {
    let unit = "[Service]\nEnvironmentFile=/etc/default/consul\nEnvironment=\"X=-dev\"\n\
                ExecStart=/bin/consul agent $OPTS -config-dir=/etc/consul.d\n";
    let alone = read(Product::Consul, unit);
    let unread = notes(&alone, NoteKind::UnreadSource).lines().count();
    assert_eq!((alone.preset, unread), ("consul-lan", 2));
    for variables in ["OPTS=\"-dev\"", "OPTS=-dev", "http_proxy=a\n\nexport OPTS='-dev'\n"] {
        let both = read_all(Product::Consul, &[("c.service", unit), ("consul", variables)]);
        assert_eq!(both.preset, "consul-dev", "{variables}");
        let told = notes(&both, NoteKind::UnreadSource);
        assert!(told.lines().count() == 1 && told.contains("/etc/consul.d"), "{told}");
        assert_eq!(notes(&both, NoteKind::Unknown), "", "{variables}");
    }
    let settings = "datacenter=\"dc1\"\ngossip_lan { gossip_nodes=5 }";
    let both = read_all(Product::Consul, &[("c.service", unit), ("c.hcl", settings)]);
    assert_eq!(both.config.gossip_nodes, 5);
}

#[test]
fn files_that_flags_refer_to_are_reported() {
    let unit = "[Service]\nExecStart=/bin/mimir -config.file=/etc/mimir.yaml -target=all\n";
    let told = |imported| notes(&imported, NoteKind::UnreadSource);
    let wanted = "2: -config.file: may contain gossip settings; also import /etc/mimir.yaml";
    assert_eq!(told(read(Product::Dskit, unit)), wanted);
    let both = [("u", unit), ("mimir.yaml", "memberlist: {gossip_nodes: 4}")];
    assert_eq!(told(read_all(Product::Dskit, &both)), "");

    let unit =
        "[Service]\nExecStart=/bin/consul agent -dev -encrypt=CANARY -config-dir /etc/consul.d\n";
    let consul = read(Product::Consul, unit);
    assert!(consul.preset == "consul-dev" && consul.config.encryption.is_some());
    assert!(!format!("{consul:?}").contains("CANARY"));
    assert!(told(consul).contains("also import /etc/consul.d"));
    assert_eq!(told(read_all(Product::Consul, &[("u", unit), ("a.hcl", "gossip_lan {}")])), "");
    assert!(told(read(Product::Docker, "dockerd --config-file /a.json")).contains("/a.json"));

    for (product, command, flag) in [
        (Product::Serf, "serf agent -config-dir=/etc/serf", "`-config-dir`"),
        (Product::Nomad, "nomad agent -config=/etc/nomad.d", "`-config`"),
    ] {
        let unit = format!("[Service]\nExecStart=/bin/{command}\n");
        assert_eq!(guess(&[File { name: "f", text: &unit }]).map(|g| g.product), Ok(product));
        let said = problems(product, &[("f", &unit)]);
        assert!(said.starts_with("f:2:1: cannot import") && said.contains(flag), "{said}");
    }
}

#[test]
fn no_note_shows_a_secret() {
    for text in [
        "alertmanager --web.password $CANARY --cluster.peer=a",
        "args:\n- --web.password\n- $CANARY\n- --cluster.peer=a",
        "ARGS=\"--cluster.peer=a --web.password=CANARY\"",
        "alertmanager $q83vCANARYjRWeJAm2V4dJ1aZr0Q5n7xwFhTkLs9Eb0 --cluster.peer=a",
        "[Service]\nEnvironmentFile=https://me:CANARY@host\nExecStart=/bin/am $ARGS",
        "DB_PASSWORD=-XCANARY\nARGS=--cluster.peer=a",
        "DB_PASSWORD='-XCANARY -cluster.label=CANARY'\nARGS=\"--cluster.peer=a $DB_PASSWORD\"",
        "[Service]\nEnvironment=\"DB_PASSWORD=-XCANARY\"\nExecStart=/bin/am $DB_PASSWORD",
        "env:\n- name: DB_PASSWORD\n  value: -CANARY\nargs:\n- --cluster.peer=a",
        "env: [{\"name\" : \"DB_PASSWORD\", \"value\" : \"-CANARY\"}]\nargs: [--cluster.peer=a]",
        "environment:\n  DB_PASSWORD: -CANARY\ncommand: --cluster.peer=a",
    ] {
        let imported = read(Product::Alertmanager, text);
        assert!(!format!("{imported:?}").contains("CANARY"), "{:?}", imported.notes);
    }
    let label = [("u", "am --cluster.label $DB_PASSWORD"), ("v", "DB_PASSWORD=CANARY")];
    let said = problems(Product::Alertmanager, &label);
    assert!(said.contains("an unexpanded variable") && !said.contains("CANARY"), "{said}");
    let manifest = "env:\n- name: DB_PASSWORD\n  value: -x\n- name: A\n  value: -y\nargs:\n\
                    - --cluster.gossip-interval=5s";
    let imported = read(Product::Alertmanager, manifest);
    assert_eq!(imported.config.gossip_interval, 5 * SECOND);
    let url = read(Product::Dskit, "mimir -config.file=https://me:CANARY@host/mimir.yaml");
    assert!(!format!("{:?}", url.notes).contains("CANARY"), "{:?}", url.notes);
}

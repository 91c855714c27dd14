//! Tests of the cluster size and the locations that imports report.

use crate::{Shell, assert_fits};

#[test]
fn the_cluster_size_and_its_source_are_shown() {
    let shell = Shell::new();
    shell.write("three.yaml", "target: all\nmemberlist:\n  join_members: [a, b, c]\n");
    shell.write("dns.yaml", "memberlist:\n  join_members: [dns+ring]\n");
    let source = "3 nodes, from the addresses in `memberlist.join_members` (three.yaml:3)";
    let imported = shell.run("import three.yaml").out;
    assert_fits(&imported);
    assert!(imported.contains(source), "{imported}");
    let run = shell.run("run --config three.yaml --seeds 1");
    assert!(run.err.contains(source) && run.out.contains("3 nodes"), "{}{}", run.err, run.out);
    assert!(shell.run("import dns.yaml").out.contains("64 nodes (assumed)"));
    assert!(shell.run("import dns.yaml --nodes 10").out.contains("10 nodes, from `--nodes`"));
}

#[test]
fn warnings_about_imported_settings_point_to_the_file() {
    let shell = Shell::new();
    shell.write(
        "s.yaml",
        "version: 1\nname: s\nduration: 1s\ncluster: {preset: consul-lan, groups: [{name: a, nodes: 3}, {name: b, nodes: 3}]}\n",
    );
    for line in ["probe_timeout = \"1s\"", "probe_interval = \"400ms\"", "gossip_nodes = 0"] {
        shell.write("slow.hcl", &format!("datacenter = \"east\"\ngossip_lan {{\n  {line}\n}}\n"));
        for command in
            ["import slow.hcl", "run s.yaml --config slow.hcl", "run s.yaml --config a=slow.hcl"]
        {
            let err = shell.run(command).err;
            assert!(
                err.contains("--> slow.hcl:3:") && !err.contains("--> --set"),
                "{command}: {err}"
            );
        }
    }
    let own = shell.run("run s.yaml --config slow.hcl --set retransmit_mult=0").err;
    assert!(own.contains("--> --set"), "{own}");
}

#[test]
fn import_errors_do_not_mention_a_simulation() {
    let shell = Shell::new();
    shell.write("bad.hcl", "gossip_lan { gossip_interval = 5 }");
    assert!(shell.run("import bad.hcl").err.ends_with("found 1 error\n"));
}

#[test]
fn an_image_tag_of_a_release_that_is_not_simulated_gets_a_warning() {
    let shell = Shell::new();
    let service =
        "services:\n  a:\n    image: grafana/loki:2.9.4\n    command: -memberlist.join=a\n";
    shell.write("compose.yaml", service);
    for command in ["import compose.yaml", "run --config compose.yaml --nodes 3 --seeds 1"] {
        let err = shell.run(command).err;
        assert!(err.contains("Loki 2.9.4 sends") && err.contains("compose.yaml:3:"), "{err}");
    }
}

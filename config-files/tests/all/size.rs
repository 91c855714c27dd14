//! Tests of the cluster size, Helm values and files that start several processes.

use wavetank_config_files::{File, Imported, NoteKind, Pool, Product, import};

use crate::kit::{notes, problems, setting};

fn detect(name: &str, text: &str, pool: Pool) -> Imported {
    import(&[File { name, text }], None, pool)
        .unwrap_or_else(|problems| panic!("{text}\n{problems}"))
}

/// Returns the node count, or `None` if it is assumed.
fn size(name: &str, text: &str, pool: Pool) -> Option<u32> {
    let imported = detect(name, text, pool);
    (!imported.nodes_assumed).then_some(imported.nodes)
}

#[test]
fn member_lists_determine_the_size_only_if_they_name_hosts() {
    for (list, nodes) in [
        ("a, b, c", Some(3)),
        ("'a:7946', 'a:7947', 'a:7946'", Some(2)),
        ("loki-0.loki-headless.ns.svc, loki-1.loki-headless.ns.svc", Some(2)),
        ("a", None),
        ("dns+a, dns+b", None),
        ("a, b, dnssrv+c", None),
        ("read-headless, write-headless", None),
        ("read.ns.svc.cluster.local, write.ns.svc.cluster.local", None),
    ] {
        let text = format!("memberlist:\n  join_members: [{list}]\n");
        assert_eq!(size("f", &text, Pool::Lan), nodes, "{list}");
        assert_eq!(notes(&detect("f", &text, Pool::Lan), NoteKind::Irrelevant), "");
    }
    assert_eq!(size("f", "-memberlist.join=a,b -memberlist.join=c", Pool::Lan), Some(3));
    assert_eq!(size("f", "--cluster.peer=a-headless --cluster.peer=b-headless", Pool::Lan), None);
}

#[test]
fn workload_replicas_determine_the_size() {
    let pods = |kind: &str, replicas: u32, args: &str| {
        format!(
            "---\nkind: {kind}\nspec:\n  replicas: {replicas}\n  containers: [{{args: [{args}]}}]\n"
        )
    };
    let mimir = |replicas, target: &str| {
        pods("StatefulSet", replicas, &format!("-target={target}, -memberlist.join=dns+ring"))
    };
    for (text, nodes) in [
        (mimir(4, "ingester") + &mimir(5, "ingester") + &mimir(7, "querier"), Some(9)),
        (pods("StatefulSet", 5, "--cluster.peer=am-0, --cluster.peer=am-1"), Some(5)),
        (pods("DaemonSet", 5, "--cluster.peer=am"), None),
        (
            "services:\n  a: {image: prom/alertmanager}\n  b:\n    command: --cluster.peer=a\n    \
             deploy: {replicas: 3}\n  c: {image: prom/prometheus}\n"
                .to_owned(),
            Some(4),
        ),
        (
            "services:\n  a: {image: hashicorp/consul, command: agent -server}\n  \
             b: {image: hashicorp/consul, command: agent -retry-join=a}\n"
                .to_owned(),
            Some(2),
        ),
        ("alertmanager:\n  replicaCount: 5\n".to_owned(), Some(5)),
    ] {
        assert_eq!(size("f.yaml", &text, Pool::Lan), nodes, "{text}");
    }
}

#[test]
fn bootstrap_expect_sizes_only_pools_of_servers() {
    let text = "server = true\nbootstrap_expect = 5\nretry_join = [\"a\", \"b\"]\ngossip_lan {}\n";
    assert_eq!((size("f", text, Pool::Lan), size("f", text, Pool::Wan)), (None, Some(5)));
}

#[test]
fn helm_values_determine_the_application_and_the_size() {
    let all = "singleBinary: {replicas: 2}\nwrite: {replicas: 4}\ningester: {replicas: 6}";
    let [single, scalable, distributed] = ["SingleBinary", "SimpleScalable", "Distributed"]
        .map(|mode| format!("deploymentMode: {mode}\n{all}"));
    let (mimir, loki, tempo) = (["2m0s", "10m0s"], ["5s", "1m0s"], ["5s", "5m0s"]);
    for (text, heartbeat, nodes) in [
        (
            "alertmanager: {replicas: 2}\ningester: {replicas: 18}\nstore_gateway: {replicas: 3}",
            mimir,
            Some(18),
        ),
        ("mimir: {}\ningester: {replicas: 10}", mimir, Some(12)),
        ("mimir-distributed: {mimir: {}, ingester: {replicas: 6}}", mimir, Some(6)),
        (&single, loki, Some(2)),
        (&single.replace("SingleBinary", "Monolithic"), loki, Some(2)),
        (&scalable, loki, Some(4)),
        (&distributed, loki, Some(6)),
        ("write: {autoscaling: {enabled: true, minReplicas: 5}, replicas: 3}", loki, Some(5)),
        ("loki: {memberlist: true}\nsingleBinary: {replicas: 1}", loki, None),
        ("loki: {auth_enabled: false}", loki, None),
        ("traces: {otlp: {}}\ningester: {replicas: 7}", tempo, Some(7)),
        ("replicas: 2\ntempo: {metricsGenerator: {enabled: true}}", tempo, Some(2)),
    ] {
        let imported = detect("values.yaml", text, Pool::Lan);
        let found = ["heartbeat_period", "heartbeat_timeout"].map(|key| setting(&imported, key).0);
        assert_eq!(found, heartbeat, "{text}");
        assert_eq!(size("values.yaml", text, Pool::Lan), nodes, "{text}");
    }
}

#[test]
fn the_literal_parts_of_a_templated_config_are_read() {
    let text = "loki:\n  config: |\n    {{- if .Values.x }}\n    auth_enabled: true\n    {{- end }}\n    \
        memberlist:\n      cluster_label: {{ .Release.Name }}\n      gossip_nodes: 5\n      \
        {{- with .Values.y }}\n      gossip_interval: 9s\n      {{- end }}\n      join_members:\n      \
        - {{ include \"name\" . }}-a\n      - {{ include \"name\" . }}-b\n";
    let imported = detect("values.yaml", text, Pool::Lan);
    assert_eq!(setting(&imported, "gossip_nodes").1.describe(), "values.yaml:8");
    assert_eq!(setting(&imported, "gossip_interval").0, "200ms");
    assert!(notes(&imported, NoteKind::UnreadSource).starts_with("10: gossip_interval: skipped"));
    assert!(imported.nodes_assumed);
}

#[test]
fn scripts_and_procfiles_start_several_processes() {
    for text in [
        "am --cluster.probe-interval=2s &\nam --cluster.probe-interval=2s &\nam --cluster.peer=a &\n",
        "a1: am --cluster.probe-interval=2s\na2: am \\\n --cluster.probe-interval 2s\na3: am --cluster.peer=a\nhook: go run x -v\n",
        "am --cluster.probe-interval=2s& am --cluster.probe-interval=2s; am --cluster.peer=a",
        "#!/bin/sh\nARGS='--cluster.probe-interval=2s'\nam $ARGS --cluster.peer=b &\nam $ARGS --cluster.peer=c &\nam $ARGS --cluster.peer=a\n",
        "mimir -memberlist.probe-interval=2s &\nmimir -memberlist.join=a &\nmimir -memberlist.join=a &\n",
    ] {
        let imported = detect("f", text, Pool::Lan);
        assert_eq!(size("f", text, Pool::Lan), Some(3), "{text}");
        assert_eq!(setting(&imported, "probe_interval").0, "2s", "{text}");
    }
    assert_eq!(
        size("f.sh", "consul agent -server &\nconsul agent -join a &\n", Pool::Lan),
        Some(2)
    );
    let twice = "am --cluster.label=a \\\n --cluster.label=b &\nam --cluster.label=a";
    assert!(problems(Product::Alertmanager, &[("f", twice)]).contains("duplicate flags"));
}

#[test]
fn redaction_preserves_wavetanks_own_text() {
    let text = "# systemd unit, helm template, configure\nroute: {}\n";
    let found = problems(Product::Alertmanager, &[("f", text)]);
    assert!(found.contains("no flags found") && !found.contains("***"), "{found}");
}

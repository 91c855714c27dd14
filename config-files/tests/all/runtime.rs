//! Tests importing the response of Consul's `/v1/agent/self`.

use wavetank_config_files::{File, Imported, NoteKind, Origin, Pool, Product, import};

use crate::kit::{notes, problems, read, setting};

/// The response of a Consul 1.7.3 server in a cluster of 10 agents.
const SERVER: &str = include_str!("../files/api/self.json");

/// Replaces the first value of each field, which must fit on one line.
fn with(changes: &[(&str, &str)]) -> String {
    changes.iter().fold(SERVER.to_owned(), |text, (field, value)| {
        let (before, after) = text.split_once(&format!("\"{field}\": ")).unwrap();
        format!("{before}\"{field}\": {value},\n{}", after.split_once('\n').unwrap().1)
    })
}

fn servers(imported: &Imported) -> String {
    let pairs = imported.servers.iter().map(|s| format!("{}: {}", s.name, s.value));
    pairs.collect::<Vec<_>>().join(", ")
}

#[test]
fn a_server_gives_its_effective_settings() {
    let text = with(&[
        ("GossipLANProbeInterval", "\"2s\""),
        ("GossipWANSuspicionMult", "9"),
        ("ReconnectTimeoutWAN", "\"9h0m0s\""),
        ("ConsulRaftElectionTimeout", "\"3s\""),
        ("AutopilotCleanupDeadServers", "false"),
        ("num_peers", "\"4\""),
        ("failed", "\"1\""),
    ]);
    let files = [File { name: "self.json", text: &text }];
    let lan = import(&files, None, Pool::Lan).unwrap();
    let line = text.lines().position(|line| line.contains("GossipLANProbeInterval")).unwrap();
    let origin = Origin::File { file: "self.json".to_owned(), line: line as u32 + 1 };
    assert_eq!(setting(&lan, "probe_interval"), ("2s".to_owned(), origin));
    assert_eq!(setting(&lan, "reconnect_timeout").1, Origin::Product);
    assert_eq!((lan.datacenter.as_deref(), lan.nodes), (Some("east"), 9));
    assert_eq!(lan.config.encryption, None);
    assert_eq!(
        servers(&lan),
        "version: \"1.7.3\", servers: 5, raft_multiplier: 3, rpc_hold_timeout: 7s, \
         leave_drain_time: 5s, cleanup_dead_servers: false, min_quorum: 0, \
         last_contact_threshold: 200ms, server_stabilization_time: 10s, \
         retry_join: {nodes: servers, interval: 2s, max: 0}"
    );
    for kind in [NoteKind::Unknown, NoteKind::UnreadSource, NoteKind::NotModelled] {
        assert_eq!(notes(&lan, kind), "");
    }
    let wan = import(&files, None, Pool::Wan).unwrap();
    assert_eq!((wan.config.suspicion_mult, wan.nodes), (9, 3));
    assert_eq!(setting(&wan, "reconnect_timeout").0, "9h0m0s");
}

#[test]
fn a_client_says_nothing_about_raft() {
    let text = with(&[("ServerMode", "false"), ("acl", "\"disabled\", \"known_servers\": \"5\"")]);
    let imported = read(Product::Consul, &text.replace("\"raft\"", "\"other\""));
    assert_eq!(
        servers(&imported),
        "version: \"1.7.3\", servers: 5, retry_join: {nodes: servers, interval: 2s, max: 0}"
    );
    assert!(notes(&imported, NoteKind::UnreadSource).contains("this agent is a client"));
}

#[test]
fn current_releases_and_services_are_read() {
    let check = r#"{"HTTP": "http://a", "Interval": "5s", "TTL": "0s", "Timeout": "0s",
        "ScriptArgs": [], "FailuresBeforeCritical": 2, "Status": "", "Token": "hidden"}"#;
    let service = format!(
        r#"[{{"Name": "web", "ID": "", "Port": 80, "Check": {{"TTL": "0s"}}, "Checks": [{check}]}}]"#
    );
    let text = with(&[
        ("Services", &service),
        ("DNSServiceTTL", r#"{"web": "5s"}"#),
        ("DNSAllowStale", "false"),
        ("encrypted", "\"true\""),
        ("RaftProtocol", "3, \"RaftPreVoteDisabled\": true"),
    ]);
    let moved = "\"StaticRuntimeConfig\": {\"EncryptVerifyIncoming\": false}";
    let imported = read(Product::Consul, &text.replace("\"EncryptVerifyIncoming\": true", moved));
    assert_eq!(setting(&imported, "gossip_verify_incoming").0, "false");
    assert!(imported.config.encryption.is_some());
    assert!(servers(&imported).contains("pre_vote: false"));
    assert_eq!(
        imported.services[0].describe(),
        "port: 80, check: {interval: 5s, timeout: 10s, failures_before_critical: 2}, dns_ttl: 5s"
    );
    assert_eq!((imported.dns[0].name, imported.dns[0].value.as_str()), ("allow_stale", "false"));
}

#[test]
fn an_incomplete_response_is_refused() {
    for (from, field) in [("DebugConfig", "GossipInterval"), ("LANProbeTimeout", "ProbeTimeout")] {
        let found = problems(Product::Consul, &[("self.json", &SERVER.replace(from, "Other"))]);
        assert!(found.contains(&format!("has no `DebugConfig.GossipLAN{field}`")), "{found}");
    }
}

#[test]
fn errors_in_a_one_line_response_quote_no_secret() {
    let check = r#"[{"Header": {"X-Auth": ["s3cr3t"]}, "Body": "s3cr3t", "Interval": 5,
        "HTTP": "http://me:s3cr3t@a/?token=s3cr3t"}]"#;
    let text = with(&[("Checks", check)]).replace('\n', "");
    let found = import(&[File { name: "self.json", text: &text }], None, Pool::Lan).unwrap_err();
    assert!(!format!("{found}{found:?}").contains("s3cr3t"), "{found}");
}

//! Consul agent configuration embedded in Helm values, Kubernetes manifests and Compose files.
//!
//! In Helm values, `client.extraConfig` and `server.extraConfig` are block scalars of JSON. They
//! are parsed in place so that messages have correct line numbers. Manifests keep agent config
//! files in ConfigMaps.

use crate::{
    File, NoteKind, Pool, foreign, hcl,
    import_builder::ImportBuilder,
    size::Size,
    source_files::{Node, NodeKind, Pair, SourceFiles, SourceSpan},
    yaml,
};

/// Data found in Helm values, other than the agents' JSON.
#[derive(Default)]
pub struct Chart {
    /// Location of the key that enables gossip encryption.
    encryption: Option<SourceSpan>,
    /// The number of servers.
    servers: Option<Size>,
    /// Whether the values have a `server` section that is not disabled.
    has_server: bool,
    /// The release in the servers' image tag, and its location.
    version: Option<(String, SourceSpan)>,
    /// Whether the pool also contains a client agent on every Kubernetes node.
    has_clients: bool,
    /// The value of `global.datacenter`.
    pub datacenter: Option<String>,
    /// Whether any file contains Helm values.
    pub has_values: bool,
    /// Name and location of each section that is unrelated to gossip.
    other_sections: Vec<(String, SourceSpan)>,
    /// Whether servers and clients both have JSON.
    configures_servers_and_clients: bool,
}

/// The environment variable that the official image writes to a config file.
const LOCAL_CONFIG: &str = "CONSUL_LOCAL_CONFIG";

/// Keys under the chart's `global`. Prometheus and Alertmanager have a section of the same name.
const GLOBAL_KEYS: &str =
    "enabled name domain image datacenter gossipEncryption tls acls federation metrics peering";

/// Returns whether a file is YAML, such as Helm values.
pub fn is_yaml(file: &File<'_>) -> bool {
    let extension = file.name.rsplit_once('.').map_or("", |(_, extension)| extension);
    let braces = file.text.trim_start().starts_with('{');
    matches!(extension, "yaml" | "yml") || !braces && file.text.contains("extraConfig:")
}

/// Returns the name and content of each agent config file embedded in a manifest or Compose file.
pub fn embedded_files(files: &[File<'_>], index: usize) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for root in yaml::documents(&mut SourceFiles::new(files), index).iter().flatten() {
        collect_files(root, &mut found);
    }
    found
}

fn collect_files(node: &Node, found: &mut Vec<(String, String)>) {
    let is_variable = node.get("name").and_then(Node::text) == Some(LOCAL_CONFIG);
    let value = node.get("value").filter(|_| is_variable).and_then(Node::text);
    let assigned = || node.text()?.strip_prefix(LOCAL_CONFIG)?.strip_prefix('=');
    found.extend(value.or_else(assigned).map(|text| (LOCAL_CONFIG.to_owned(), text.to_owned())));
    for Pair { key, value, .. } in node.pairs() {
        let is_file =
            key == LOCAL_CONFIG || matches!(key.rsplit_once('.'), Some((_, "json" | "hcl")));
        found.extend(value.text().filter(|_| is_file).map(|text| (key.clone(), text.to_owned())));
    }
    node.children().for_each(|child| collect_files(child, found));
}

/// Parses the agent configurations in Helm values: the server's and, for the LAN pool, the
/// client's, which overrides it.
pub fn parse(
    sources: &mut SourceFiles<'_>,
    index: usize,
    pool: Pool,
    chart: &mut Chart,
) -> Vec<Node> {
    let documents = yaml::documents(sources, index).unwrap_or_default();
    let is_pool = |pair: &Pair| matches!(&*pair.key, "gossip_lan" | "gossip_wan");
    // The chart takes `extraConfig` as a string, which `extra_config` checks.
    let is_misplaced = |pair: &&Pair| {
        pair.value.get("extraConfig").is_none()
            && (is_pool(pair) || foreign::contains(&pair.value, &is_pool))
    };
    if let Some(pair) = documents.iter().flat_map(Node::pairs).find(is_misplaced) {
        let help =
            "write the settings as HCL or JSON; in Helm values, put the JSON in `extraConfig`";
        sources.problem(pair.key_span, "Consul does not read YAML settings", "", Some(help));
    }
    let is_values = |root: &Node| {
        let has = |section, key: &str| root.get(section).is_some_and(|s| s.get(key).is_some());
        ["server", "client"].iter().any(|key| root.get(key).is_some_and(|s| s.text().is_none()))
            || GLOBAL_KEYS.split(' ').any(|key| has("global", key))
    };
    let Some(tree) = documents.into_iter().find(is_values) else { return Vec::new() };
    chart.has_values = true;
    if let Some(client) = tree.get("client").filter(|_| pool == Pool::Lan) {
        chart.has_clients = client.get("enabled").and_then(Node::text) != Some("false");
    }
    if let Some(replicas) = tree.get("server").and_then(|server| server.get("replicas"))
        && let Some(count) = replicas.text().and_then(|text| text.parse().ok())
    {
        let counted = "`server.replicas`, which counts only this datacenter's servers";
        chart.servers = Some(Size::new(count, counted, replicas.span));
    }
    if let Some(server) = tree.get("server") {
        chart.has_server = server.get("enabled").and_then(Node::text) != Some("false");
    }
    let datacenter = tree.get("global").and_then(|global| global.get("datacenter")?.text());
    chart.datacenter = datacenter.map(str::to_lowercase).or(chart.datacenter.take());
    let image = |section| tree.get(section)?.get("image").filter(|image| image.text().is_some());
    if let Some(image) = image("server").or_else(|| image("global")) {
        chart.version = image.text().and_then(image_release).map(|version| (version, image.span));
    }
    let is_read = |e: &&Pair| {
        ["extraConfig", "gossipEncryption", "image"].iter().any(|key| e.value.get(key).is_some())
            || e.key == "server" && e.value.get("replicas").is_some()
    };
    let others = tree.pairs().iter().filter(|e| !is_read(e));
    chart.other_sections.extend(others.map(|e| (e.key.clone(), e.key_span)));
    let encryption = tree.get("global").and_then(|g| g.pair("gossipEncryption"));
    let on = |e: &Pair| {
        let auto = e.value.get("autoGenerate").and_then(Node::text) == Some("true");
        auto || e.value.get("secretName").and_then(Node::text).is_some_and(|t| !t.is_empty())
    };
    chart.encryption = chart.encryption.or(encryption.filter(|e| on(e)).map(|e| e.key_span));
    let agents: &[&str] = match pool {
        Pool::Lan => &["server", "client"],
        Pool::Wan => &["server"],
    };
    let mut trees = Vec::new();
    for agent in agents {
        let Some(text) = tree.get(agent).and_then(|a| a.get("extraConfig")) else { continue };
        trees.extend(extra_config(sources, index, text));
    }
    chart.configures_servers_and_clients |=
        trees.iter().filter(|t| !t.pairs().is_empty()).count() > 1;
    trees
}

/// Returns the release in an image name such as `hashicorp/consul-enterprise:1.17.3-ent`.
fn image_release(image: &str) -> Option<String> {
    release(image.split('@').next()?.rsplit_once(':')?.1)
}

/// Returns the release in a tag or version such as `1.17.3+ent`.
pub fn release(tag: &str) -> Option<String> {
    let version = tag.trim_start_matches('v').split(['-', '+']).next()?;
    let numbers = version.split('.').map(|number| number.parse().ok());
    let numbers: Vec<u32> = numbers.collect::<Option<_>>()?;
    matches!(numbers[..], [major, _] | [major, _, _] if major > 0).then(|| version.to_owned())
}

/// Parses the JSON in an `extraConfig` value.
fn extra_config(sources: &mut SourceFiles<'_>, index: usize, value: &Node) -> Option<Node> {
    if matches!(value.kind, NodeKind::Null) || value.text().is_some_and(|t| t.trim().is_empty()) {
        return None;
    }
    let text = sources.files().get(index)?.text;
    // The span of a block scalar may start at its `|`.
    let start =
        text.get(value.span.from..).and_then(|rest| rest.find('{')).map(|i| value.span.from + i);
    let escaped = text.as_bytes().get(value.span.from) == Some(&b'"');
    match start {
        Some(start) if value.text().is_some() && !escaped => hcl::json_at(sources, index, start),
        _ => {
            let help = "use `extraConfig: |` and indent the JSON below it";
            let message = "extraConfig: expected JSON in a block scalar";
            sources.problem(value.span, message, "not a block scalar", Some(help));
            None
        }
    }
}

impl Chart {
    /// Adds the settings and notes of the chart to an import.
    pub fn apply(self, builder: &mut ImportBuilder<'_>) {
        if self.has_server {
            builder.servers.has_server = true;
            self.servers.as_ref().inspect(|replicas| builder.servers.count(replicas));
        }
        if let Some((version, at)) = self.version {
            builder.servers.set("version", "image", version, at);
        }
        builder.size = self.servers.filter(|_| !self.has_clients).or(builder.size.take());
        for (section, at) in self.other_sections {
            let text = "ignored chart value";
            builder.note(NoteKind::Irrelevant, &section, at, text);
        }
        if let Some(at) = self.encryption {
            builder.encrypt("global.gossipEncryption", at);
        }
        if self.configures_servers_and_clients {
            builder.note_rule(
                "extraConfig",
                "client.extraConfig overrides server.extraConfig for all nodes; if they differ, \
                 the real pool runs mixed settings",
            );
        }
    }
}

//! Finds the containers in Kubernetes manifests and the services in Compose files.

use crate::{
    File,
    source_files::{Node, NodeKind, Pair, SourceFiles},
    yaml,
};

/// A Kubernetes container or Compose service.
pub struct Container {
    /// Parts of the command line, such as the values of `command` and `args`.
    pub command: Vec<Node>,
    /// Environment variables, as a list or a map.
    pub variables: Option<Node>,
    /// Replica count, if the file specifies one.
    pub replicas: Option<u32>,
}

impl Container {
    /// Returns whether `flag` is one of this container's arguments.
    pub fn has(&self, flag: &Pair) -> bool {
        let at = flag.key_span;
        let holds = |node: &Node| {
            node.span.text_index == at.text_index && node.span.range().contains(&at.from)
        };
        // An aliased value has its span at the anchor.
        self.command.iter().any(|part| holds(part) || part.children().any(holds))
    }
}

/// Returns the containers in the file at index `file`, or an empty list if it is not YAML.
pub fn containers(files: &[File<'_>], file: usize) -> Vec<Container> {
    let mut found = Vec::new();
    // A command line need not be YAML, so its errors are dropped.
    for root in yaml::documents(&mut SourceFiles::new(files), file).iter().flatten() {
        collect(root, None, &mut found);
    }
    found
}

/// Collects the containers under `node`. `replicas` is the count inherited from a parent node.
fn collect(node: &Node, replicas: Option<u32>, found: &mut Vec<Container>) {
    let number = |node: &Node| node.get("replicas")?.text()?.parse().ok();
    let replicas = number(node).or_else(|| number(node.get("deploy")?)).or(replicas);
    let part = |key| node.pair(key).map(|pair| pair.value.clone());
    let command: Vec<Node> =
        ["entrypoint", "command", "args"].into_iter().filter_map(part).collect();
    if !command.is_empty() {
        let variables = part("environment").or_else(|| part("env"));
        found.push(Container { command, variables, replicas });
    }
    // Compose `x-` sections are only templates for services to reference.
    let pairs = node.pairs().iter().filter(|pair| !pair.key.starts_with("x-"));
    let items = if let NodeKind::List(items) = &node.kind { items.as_slice() } else { &[] };
    for child in items.iter().chain(pairs.map(|pair| &pair.value)) {
        collect(child, replicas, found);
    }
}

//! Finds the processes that a file starts: Kubernetes containers, Compose services, and the
//! commands in a script or Procfile.

use crate::{
    File,
    flags::{self, Word},
    source_files::{Node, NodeKind, Pair, SourceFiles, SourceSpan, span},
    yaml,
};

/// A Kubernetes container, a Compose service or a command in a script.
pub struct Container {
    /// The location of the command line, or of the image if there is no command line.
    pub at: SourceSpan,
    /// The name of the image or executable, without its path and tag.
    pub program: String,
    /// The name of the Compose service, or empty for other kinds of processes.
    pub service: String,
    /// Parts of the command line, such as the values of `command` and `args`.
    pub command: Vec<Node>,
    /// Environment variables, as a list or a map.
    pub variables: Option<Node>,
    /// The replica count and its location, if the file specifies one.
    pub replicas: Option<(u32, SourceSpan)>,
    /// Whether a DaemonSet runs the container on every Kubernetes node.
    pub is_daemon: bool,
    /// Whether this is an init container or part of a Job.
    is_transient: bool,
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

    /// Returns the words of the command line.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        let parts = self.command.iter().flat_map(|part| part.children().chain([part]));
        parts.filter_map(Node::text).flat_map(str::split_whitespace)
    }

    /// Returns whether the command line has a flag whose name starts with `prefix`.
    pub fn has_flag(&self, prefix: &str) -> bool {
        self.words().filter_map(flags::flag_body).any(|flag| flag.starts_with(prefix))
    }
}

/// Returns the containers with a command line in the file at index `file`, or an empty list if it
/// is not YAML.
pub fn containers(files: &[File<'_>], file: usize) -> Vec<Container> {
    all_containers(files, file).into_iter().filter(|found| !found.command.is_empty()).collect()
}

/// Returns the long-running containers or, if it has no containers, the commands in the file at
/// index `file`.
pub fn processes(files: &[File<'_>], file: usize) -> Vec<Container> {
    let found = all_containers(files, file);
    if found.is_empty() {
        return commands(files[file].text, file);
    }
    found.into_iter().filter(|container| !container.is_transient).collect()
}

fn all_containers(files: &[File<'_>], file: usize) -> Vec<Container> {
    let mut found = Vec::new();
    // A command line need not be YAML, so its errors are dropped.
    for root in yaml::documents(&mut SourceFiles::new(files), file).iter().flatten() {
        collect(root, Parent::default(), &mut found);
    }
    found
}

/// The properties that a container inherits from the nodes above it.
#[derive(Clone, Copy, Default)]
struct Parent<'n> {
    replicas: Option<(u32, SourceSpan)>,
    /// The kind of the Kubernetes resource.
    kind: Option<&'n str>,
    /// The key of the list or map that directly contains the node.
    collection: &'n str,
    /// The node's own key.
    key: &'n str,
}

/// Collects the containers under `node`.
fn collect<'n>(node: &'n Node, parent: Parent<'n>, found: &mut Vec<Container>) {
    let number = |node: &Node, key| {
        let value = node.get(key)?;
        Some((value.text()?.parse().ok()?, value.span))
    };
    let own = number(node, "replicas").or_else(|| number(node.get("deploy")?, "replicas"));
    let replicas = own.or_else(|| number(node, "scale")).or(parent.replicas);
    let kind = node.get("kind").and_then(Node::text).or(parent.kind);
    let part = |key| node.pair(key).map(|pair| pair.value.clone());
    let command: Vec<Node> =
        ["entrypoint", "command", "args"].into_iter().filter_map(part).collect();
    let image =
        node.get("image").filter(|_| matches!(parent.collection, "services" | "containers"));
    if let Some(at) = command.first().or(image).map(|node| node.span) {
        found.push(Container {
            at,
            program: program_name(image.and_then(Node::text).unwrap_or_default()),
            service: if parent.collection == "services" { parent.key } else { "" }.to_owned(),
            command,
            variables: part("environment").or_else(|| part("env")),
            replicas,
            is_daemon: kind == Some("DaemonSet"),
            is_transient: parent.collection == "initContainers"
                || matches!(kind, Some("Job" | "CronJob")),
        });
    }
    // Compose `x-` sections are only templates for services to reference.
    let pairs = node.pairs().iter().filter(|pair| !pair.key.starts_with("x-"));
    let items = if let NodeKind::List(items) = &node.kind { items.as_slice() } else { &[] };
    let items = items.iter().map(|item| ("", item));
    for (key, child) in items.chain(pairs.map(|pair| (pair.key.as_str(), &pair.value))) {
        collect(child, Parent { replicas, kind, collection: parent.key, key }, found);
    }
}

/// Strips the path and tag from the name of an image or executable.
fn program_name(name: &str) -> String {
    let name = name.rsplit('/').next().unwrap_or_default();
    name.split([':', '@']).next().unwrap_or_default().to_owned()
}

/// Returns the commands that have flags in a script or Procfile.
///
/// A command ends at `&` or `;`, and at a line break unless a flag or a flag's value follows.
pub fn commands(text: &str, file: usize) -> Vec<Container> {
    let words = flags::words(text).unwrap_or_default();
    let words: Vec<&Word> =
        words.iter().filter(|word| word.variable.is_none() && !word.is_list_item).collect();
    let is_flag = |word: &Word| flags::flag_body(&word.text).is_some();
    let continues = |before: &&Word, word: &&Word| {
        let gap = text.get(before.at.end..word.at.start).unwrap_or_default();
        let mut lines = gap.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        let is_continued = |line: &str| line.trim_end().ends_with('\\');
        let is_new_line = !text[..before.at.end].ends_with("\\\n") && !lines.all(is_continued);
        let is_value = is_flag(before) && !before.text.contains('=') && !gap.ends_with('\n');
        !matches!(before.text.as_str(), "&" | "&&" | ";")
            && (!is_new_line || is_flag(word) || is_value)
    };
    let command = |words: &[&Word]| {
        let is_prefix = |word: &&&Word| {
            word.text.ends_with(':') || matches!(&*word.text, "exec" | "nohup" | "sudo")
        };
        let program = words.iter().find(|word| !is_prefix(word))?;
        let node = |word: &&Word| Node {
            span: span(file, word.at.clone()),
            kind: NodeKind::Scalar { text: word.text.clone(), plain: true },
        };
        words.iter().any(|word| is_flag(word)).then(|| Container {
            at: span(file, program.at.clone()),
            program: program_name(&program.text),
            service: String::new(),
            command: words.iter().map(node).collect(),
            variables: None,
            replicas: None,
            is_daemon: false,
            is_transient: false,
        })
    };
    words.chunk_by(continues).filter_map(command).collect()
}

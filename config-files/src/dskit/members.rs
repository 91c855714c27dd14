//! Determines the cluster size from chart values, workloads and `join_members`.

use super::values::Values;
use crate::{
    File,
    containers::Container,
    flags::flag_body,
    size::Size,
    source_files::{Node, SourceSpan},
};

/// Names of the applications' images and executables.
const PROGRAMS: [&str; 5] = ["mimir", "loki", "tempo", "pyroscope", "cortex"];

/// The addresses that a node joins.
#[derive(Default)]
pub struct JoinList {
    key: String,
    addresses: Vec<(String, SourceSpan)>,
}

impl JoinList {
    /// Reads `join_members`, which replaces the list, or a `join` flag, which extends it.
    pub fn read(&mut self, key: &str, at: SourceSpan, value: &Node) {
        if !key.starts_with('-') {
            self.addresses.clear();
        }
        key.clone_into(&mut self.key);
        let texts = value.children().chain([value]).filter_map(Node::text);
        let addresses = texts.flat_map(|text| text.split(','));
        self.addresses.extend(addresses.map(|address| (address.trim().to_owned(), at)));
    }
}

/// Returns the number of nodes. Every simulated node is in the ingester ring, so components
/// without an ingester are not counted.
pub fn size(files: &[File<'_>], values: Option<&Values<'_>>, joined: &JoinList) -> Option<Size> {
    let listed = Size::of_members(&joined.addresses, &joined.key);
    let deployed = values.map(Values::size);
    let deployed = deployed.or_else(|| Size::of_processes(files, "ingester", runs_ingester));
    Size::larger(deployed, listed)
}

fn runs_ingester(process: &Container) -> bool {
    let mut words = process.words().map(|word| word.trim_matches(['"', '\'']));
    let target = words.find_map(|word| flag_body(word)?.strip_prefix("target"));
    let target = target.and_then(|rest| rest.strip_prefix('=').or_else(|| words.next()));
    let has_ingester =
        |name| matches!(name, "all" | "write" | "ingester" | "scalable-single-binary");
    (PROGRAMS.contains(&process.program.as_str()) || process.has_flag("memberlist."))
        && target.is_none_or(|names| names.split(',').any(has_ingester))
}

//! Parses YAML the way the Go products do: merge keys (`<<`) are applied, duplicate keys are
//! errors, and tags are ignored.

use std::ops::Range;

use wavetank_scenarios::yaml;

use crate::source_files::{Node, NodeKind, Pair, SourceFiles, SourceSpan};

/// Argo CD, Flux and K3s resources that contain Helm values.
const CHART_RESOURCES: [&str; 5] =
    ["Application", "ApplicationSet", "HelmRelease", "HelmChart", "HelmChartConfig"];

/// Parses all documents in the file at index `file` and reports any errors. A resource that
/// contains Helm values is replaced by those values.
pub(crate) fn documents(sources: &mut SourceFiles<'_>, file: usize) -> Option<Vec<Node>> {
    let mut documents = Vec::new();
    for document in read(sources, file, 0..sources.text(file).len())? {
        let mut values = Vec::new();
        let kind = document.get("kind").and_then(Node::text);
        if kind.is_some_and(|kind| CHART_RESOURCES.contains(&kind)) {
            collect_values(sources, &document, &mut values);
        }
        if values.is_empty() {
            documents.push(document);
        }
        documents.append(&mut values);
    }
    Some(documents)
}

/// Collects the Helm values under `part`, whether they are maps or strings.
fn collect_values(sources: &mut SourceFiles<'_>, part: &Node, found: &mut Vec<Node>) {
    for Pair { key, value, .. } in part.pairs() {
        match (key.as_str(), &value.kind) {
            ("values" | "valuesObject", NodeKind::Map(_)) => found.push(value.clone()),
            ("values" | "valuesContent", NodeKind::Scalar { text, .. }) if text.contains('\n') => {
                found.extend(embedded_documents(sources, value.span).unwrap_or_default());
            }
            _ => collect_values(sources, value, found),
        }
    }
    if let NodeKind::List(items) = &part.kind {
        for item in items {
            collect_values(sources, item, found);
        }
    }
}

/// Parses the documents in the block scalar at `at` (`config: |`) in place, so that messages have
/// correct line numbers.
pub(crate) fn embedded_documents(
    sources: &mut SourceFiles<'_>,
    at: SourceSpan,
) -> Option<Vec<Node>> {
    read(sources, at.text_index, block_content(sources.text(at.text_index), at)?)
}

/// Returns the byte range of the lines in the block scalar at `at`.
pub(crate) fn block_content(text: &str, at: SourceSpan) -> Option<Range<usize>> {
    let marked = text.get(at.range())?.starts_with(['|', '>']);
    let first = if marked {
        text[at.from..].find('\n').map_or(at.to, |end| at.from + end)
    } else {
        at.from
    };
    // Start at the beginning of the first line, so that all lines have their indentation.
    let start = text[..first.min(at.to)].rfind('\n').map_or(0, |end| end + 1);
    let start = if marked { (first + 1).min(at.to) } else { start };
    Some(start..at.to)
}

fn read(sources: &mut SourceFiles<'_>, file: usize, part: Range<usize>) -> Option<Vec<Node>> {
    let allows_tags_and_documents = true;
    let (documents, errors) =
        yaml::documents(sources.text(file), file, part, allows_tags_and_documents);
    let complete = errors.is_empty();
    for error in errors {
        sources.syntax_error(file, error);
    }
    let mut documents = documents.filter(|_| complete)?;
    documents.iter_mut().for_each(merge);
    Some(documents)
}

/// Applies merge keys (`<<`). A map's own keys take precedence.
fn merge(node: &mut Node) {
    match &mut node.kind {
        NodeKind::Null | NodeKind::Scalar { .. } => {}
        NodeKind::List(items) => items.iter_mut().for_each(merge),
        NodeKind::Map(pairs) => {
            for pair in &mut *pairs {
                merge(&mut pair.value);
            }
            let Some(at) = pairs.iter().position(|pair| pair.key == "<<") else { return };
            let merged = match pairs.remove(at).value {
                Node { kind: NodeKind::List(items), .. } => items,
                one => vec![one],
            };
            for pair in merged.iter().flat_map(Node::pairs) {
                if !pairs.iter().any(|own| own.key == pair.key) {
                    pairs.push(pair.clone());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::File;

    /// Renders the tree compactly, with the line of each scalar.
    fn short(sources: &SourceFiles<'_>, node: &Node) -> String {
        let short = |node: &Node| short(sources, node);
        match &node.kind {
            NodeKind::Null => "-".to_owned(),
            NodeKind::Scalar { text, plain } => {
                format!("{text}{}@{}", if *plain { "" } else { "\"" }, sources.line(node.span))
            }
            NodeKind::List(items) => {
                format!("[{}]", items.iter().map(short).collect::<Vec<_>>().join(" "))
            }
            NodeKind::Map(pairs) => {
                let each = pairs.iter().map(|e| format!("{}={}", e.key, short(&e.value)));
                format!("{{{}}}", each.collect::<Vec<_>>().join(" "))
            }
        }
    }

    fn read(text: &str) -> String {
        let files = [File { name: "x.yaml", text }];
        let mut sources = SourceFiles::new(&files);
        if let Some(documents) = documents(&mut sources, 0) {
            return documents.first().map_or("-".to_owned(), |value| short(&sources, value));
        }
        let one = |p: &wavetank_scenarios::Problem| {
            format!("{}:{} {} ({})", p.line, p.column, p.message, p.label)
        };
        sources.into_problems().0.iter().map(one).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn parsed_values_keep_their_line_numbers() {
        for (text, wanted) in [
            ("a: 1\nb:\n  c: \"x\"\n  d: [1, {e: f}]\n", "{a=1@1 b={c=x\"@3 d=[1@4 {e=f@4}]}}"),
            ("a: &x {b: 1}\nc: *x\nd:\n", "{a={b=1@1} c={b=1@1} d=-}"),
            ("a: &x {b: 1, c: 2}\nd:\n  <<: *x\n  c: 3", "{a={b=1@1 c=2@1} d={c=3@4 b=1@1}}"),
            ("{\"a\": null}", "{a=-}"),
            ("", "-"),
            ("a: |\n  x\n  y\n", "{a=x\ny\n\"@2}"),
            ("a: 1\na: 2", "2:1 duplicate key `a` (first set on line 1)"),
        ] {
            assert_eq!(read(text), wanted, "{text}");
        }
        assert!(read("a: [1").contains("invalid YAML"), "{}", read("a: [1"));
    }

    #[test]
    fn alias_expansion_is_limited() {
        let mut text = "a0: &a0 [x]\n".to_owned();
        for i in 1..40 {
            text = format!("{text}a{i}: &a{i} [*a{0}, *a{0}]\n", i - 1);
        }
        assert!(read(&text).contains("aliases expand to too many values"), "{}", read(&text).len());
    }
}

//! Finds a product's release in image tags and version fields.

use wavetank_scenarios::{Release, Software};

use crate::{
    File,
    import_builder::ImportBuilder,
    source_files::{Node, SourceFiles, SourceSpan, span},
    yaml,
};

/// Sets `cluster.release` to the first release of these products that the files name. If there are
/// several products, the value starts with the product's name.
pub fn read(files: &[File<'_>], products: &[Software], builder: &mut ImportBuilder<'_>) {
    let found = products.iter().find_map(|&software| Some((software, find(files, software)?)));
    let Some((software, (mut text, at))) = found else { return };
    if products.len() > 1 {
        text = format!("{} {text}", software.name().to_lowercase());
    }
    builder.set_cluster_key("release", &text);
    builder.mark_as_read("release", "image", at);
}

/// Returns the first release that the files name, and its location. Tags such as `latest` name none.
fn find(files: &[File<'_>], software: Software) -> Option<(String, SourceSpan)> {
    let (name, mut versions) = (software.name().to_lowercase(), Vec::new());
    let image = format!("{name}:");
    for (file, File { text, .. }) in files.iter().enumerate() {
        // A command line need not be YAML, so its errors are dropped.
        for root in yaml::documents(&mut SourceFiles::new(files), file).iter().flatten() {
            collect_fields(root, &name, &mut versions);
        }
        let code = text.lines().filter_map(|line| line.split('#').next());
        let words = code.flat_map(|line| line.split([' ', '"', '\'', ',', '}', '@']));
        versions.extend(words.filter_map(|word| {
            let (tag, end) = (word.split_once(&image)?.1, text.find(word)? + word.len());
            Some((tag.to_owned(), span(file, end - tag.len()..end)))
        }));
    }
    versions.into_iter().find(|(text, _)| Release::parse(text, software).is_some())
}

/// Collects the image tags in Helm values, and the Prometheus Operator's `version`.
fn collect_fields(node: &Node, name: &str, versions: &mut Vec<(String, SourceSpan)>) {
    let get = |path: &[&str]| path.iter().try_fold(node, |node, key| node.get(key));
    let text = |key| node.get(key).and_then(Node::text);
    let is_image = text("repository").is_some_and(|repository| repository.ends_with(name));
    let mut found = vec![get(&["tag"]).filter(|_| is_image), get(&[name, "image", "tag"])];
    if name == "alertmanager" {
        found.extend([
            get(&["spec", "version"]).filter(|_| text("kind") == Some("Alertmanager")),
            get(&["image", "tag"]).filter(|_| node.get("replicaCount").is_some()),
            get(&["alertmanagerSpec", "version"]),
            get(&["alertmanagerSpec", "image", "tag"]),
        ]);
    }
    let located = |node: &Node| Some((node.text()?.to_owned(), node.span));
    versions.extend(found.into_iter().flatten().filter_map(located));
    for child in node.children() {
        collect_fields(child, name, versions);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_come_from_image_tags_and_version_fields() {
        for (text, release) in [
            ("docker run prom/alertmanager:v0.25.0 --cluster.peer=a:9094", Some("v0.25.0")),
            ("kind: Alertmanager\nspec: {version: v0.27.0}", Some("v0.27.0")),
            ("image: {repository: prom/alertmanager, tag: v0.28.1}", Some("v0.28.1")),
            ("image: prom/alertmanager:latest # prom/alertmanager:v0.25.0", None),
            ("--cluster.peer=alertmanager:9094", None),
            ("kind: Prometheus\nspec: {version: v0.27.0}", None),
        ] {
            let found = find(&[File { name: "f", text }], Software::Alertmanager);
            assert_eq!(found.map(|(_, at)| &text[at.range()]), release, "{text}");
        }
    }
}

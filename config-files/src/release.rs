//! Finds a product's release in image tags and version fields.

use wavetank_applications::app::Kind;
use wavetank_scenarios::Release;

use crate::{
    File,
    source_files::{Node, SourceFiles},
    yaml,
};

/// Returns the first Alertmanager release that the files name. Tags such as `latest` name none.
pub fn of_alertmanager(files: &[File<'_>]) -> Option<String> {
    let mut versions = Vec::new();
    for (file, File { text, .. }) in files.iter().enumerate() {
        // A command line need not be YAML, so its errors are dropped.
        for root in yaml::documents(&mut SourceFiles::new(files), file).iter().flatten() {
            collect_fields(root, &mut versions);
        }
        let code = text.lines().filter_map(|line| line.split('#').next());
        let words = code.flat_map(|line| line.split([' ', '"', '\'', ',', '}', '@']));
        let tags = words.filter_map(|word| Some(word.split_once("alertmanager:")?.1));
        versions.extend(tags.map(str::to_owned));
    }
    versions.into_iter().find(|text| Release::parse(text, Kind::Alertmanager).is_some())
}

/// Collects the Prometheus Operator's `version` and the image tags in Helm values.
fn collect_fields(node: &Node, versions: &mut Vec<String>) {
    let text = |path: &[&str]| path.iter().try_fold(node, |node, key| node.get(key))?.text();
    let is_resource = text(&["kind"]) == Some("Alertmanager");
    let is_image = text(&["repository"]).is_some_and(|name| name.ends_with("alertmanager"));
    let found = [
        text(&["spec", "version"]).filter(|_| is_resource),
        text(&["tag"]).filter(|_| is_image),
        text(&["image", "tag"]).filter(|_| node.get("replicaCount").is_some()),
        text(&["alertmanager", "image", "tag"]),
        text(&["alertmanagerSpec", "version"]),
        text(&["alertmanagerSpec", "image", "tag"]),
    ];
    versions.extend(found.into_iter().flatten().map(str::to_owned));
    for child in node.children() {
        collect_fields(child, versions);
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
            assert_eq!(of_alertmanager(&[File { name: "f", text }]).as_deref(), release, "{text}");
        }
    }
}

//! Checks that links in the documents lead to existing files and headings.

use crate::{pages, read, root};

/// Targets of links and images outside of code blocks.
pub(crate) fn links(text: &str) -> Vec<&str> {
    let mut fenced = false;
    let prose = text.lines().filter(|line| {
        let fence = line.trim_start().starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    });
    prose
        .flat_map(|line| line.split("](").skip(1).filter_map(|rest| rest.split(')').next()))
        .collect()
}

#[test]
fn links_lead_to_existing_files_and_headings() {
    let mut lost = Vec::new();
    for page in pages() {
        let path = root().join(&page);
        let text = read(&path);
        for link in links(&text).into_iter().filter(|l| !l.contains("://")) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let file =
                if file.is_empty() { path.clone() } else { path.with_file_name("").join(file) };
            if !file.exists()
                || !heading.is_empty() && !headings(&read(&file)).any(|h| h == heading)
            {
                lost.push(format!("{page}: {link}"));
            }
        }
    }
    assert!(lost.is_empty(), "links that lead nowhere:\n{}", lost.join("\n"));
}

/// The sections of every page of the guide, in this order.
const SECTIONS: [&str; 5] = [
    "The command",
    "The picture",
    "How to read it",
    "What to do",
    "What the simulation cannot say",
];

#[test]
fn the_guide_lists_all_its_pages_and_these_have_the_same_sections() {
    let guide_pages: Vec<String> = pages()
        .into_iter()
        .filter_map(|name| name.strip_prefix("docs/how-to/").map(str::to_owned))
        .filter(|name| name != "README.md")
        .collect();
    let index = read(&root().join("docs/how-to/README.md"));
    let listed = links(&index).into_iter().filter(|link| !link.starts_with(".."));
    assert_eq!(listed.collect::<Vec<_>>(), guide_pages);
    for page in guide_pages {
        let text = read(&root().join("docs/how-to").join(&page));
        let sections = text.lines().filter_map(|line| line.strip_prefix("## "));
        let known: Vec<&str> = sections.filter(|section| SECTIONS.contains(section)).collect();
        assert_eq!(known, SECTIONS, "{page}");
        assert!(text.contains("<!-- picture: "), "{page} has no picture");
    }
}

/// The anchors of a page's headings.
fn headings(text: &str) -> impl Iterator<Item = String> {
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings.map(|line| {
        let words = line.trim_start_matches(['#', ' ']).to_lowercase().replace(' ', "-");
        words.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    })
}

//! Checks that links in the documents lead to existing files and headings.

use crate::{pages, read, root};

/// Returns the targets of links and images outside code blocks.
pub(crate) fn links(text: &str) -> Vec<&str> {
    let mut fenced = false;
    let prose = text.lines().filter(|line| {
        let fence = line.trim_start().starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    });
    let after = |line, mark| str::split(line, mark).skip(1);
    let targets = prose.flat_map(|line| after(line, "](").chain(after(line, "<img src=\"")));
    targets.filter_map(|rest| rest.split([')', '"']).next()).collect()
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
    assert!(lost.is_empty(), "broken links:\n{}", lost.join("\n"));
}

#[test]
fn the_book_lists_every_page_and_links_only_within_itself() {
    let summary = read(&root().join("docs/SUMMARY.md"));
    for page in pages() {
        let Some(name) = page.strip_prefix("docs/").filter(|name| *name != "SUMMARY.md") else {
            continue;
        };
        assert!(links(&summary).contains(&name), "add {name} to docs/SUMMARY.md");
        let outside = "../".repeat(page.matches('/').count());
        for link in links(&read(&root().join(&page))) {
            assert!(!link.starts_with(&outside), "{page}: {link} is not part of the book");
        }
    }
}

/// Returns the anchors of a page's headings.
fn headings(text: &str) -> impl Iterator<Item = String> {
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings.map(|line| {
        let words = line.trim_start_matches(['#', ' ']).to_lowercase().replace(' ', "-");
        words.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    })
}

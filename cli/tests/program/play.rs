//! Tests of `wavetank play`.

use crate::Shell;

#[test]
fn the_playground_is_one_file_without_external_references() {
    let shell = Shell::new();
    let first = shell.run("play small.yaml --no-open");
    assert_eq!((first.code, first.err.as_str()), (0, ""), "{}", first.out);
    let page = shell.read("wavetank.html");
    for reference in ["src=\"", "href=\"http", "url(", "@import", "fetch("] {
        assert!(!page.contains(reference), "{reference}");
    }
    assert!(page.contains("\"title\":\"small\"") && page.len() < 1_900_000, "{}", page.len());
    assert_eq!(shell.run("play --no-open").code, 0, "an older page is replaced");
}

#[test]
fn play_refuses_to_overwrite_other_files_or_embed_a_large_cluster() {
    let shell = Shell::new();
    shell.write("wavetank.html", "<p>mine</p>");
    let refused = shell.run("play --no-open");
    assert!(refused.code == 2 && refused.err.contains("already exists"), "{}", refused.err);
    let large = shell.run("play ten-thousand --out large.html --no-open");
    assert!(large.code == 2 && large.err.contains("at most 1000 nodes"), "{}", large.err);
}

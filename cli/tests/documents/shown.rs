//! Updates the output of a command that a page shows.

/// Returns the `shown` lines of a page, updated from the `printed` output. A `...` line matches any
/// number of lines. Each section between two such lines is replaced by the most similar section of
/// the output with the same length.
pub(crate) fn updated<'a>(shown: &[&'a str], printed: &'a str) -> Vec<&'a str> {
    let gap = |line: &&str| line.trim() == "...";
    let printed: Vec<&str> = printed.trim_end().lines().map(str::trim_end).collect();
    let pieces: Vec<&[&str]> = shown.split(gap).collect();
    let mut gaps = shown.iter().filter(|line| gap(line));
    let (mut now, mut from) = (Vec::new(), 0);
    for (nth, piece) in pieces.iter().enumerate() {
        let places = from..=printed.len().saturating_sub(piece.len()).max(from);
        let alike = |at: &usize| similarity(piece, &printed[*at..]);
        // The first piece begins at the first line, the last one ends at the last line.
        let (start, end) = if nth == pieces.len() - 1 {
            (places.max_by_key(alike), printed.len())
        } else {
            let start = places.rev().max_by_key(alike);
            (start, start.map_or(from, |start| start + piece.len()).min(printed.len()))
        };
        let start = if nth == 0 { 0 } else { start.expect("a place").min(end) };
        now.extend(&printed[start..end]);
        now.extend(gaps.next());
        from = end;
    }
    now
}

/// Scores how well `piece` matches the start of `there`: equal lines first, then common words.
fn similarity(piece: &[&str], there: &[&str]) -> (usize, usize) {
    let pairs = || piece.iter().zip(there);
    let words = |(a, b): (&&str, &&str)| {
        let b: Vec<&str> = b.split_whitespace().collect();
        a.split_whitespace().filter(|word| b.contains(word)).count()
    };
    (pairs().filter(|(a, b)| a == b).count(), pairs().map(words).sum())
}

#[test]
fn omitted_lines_stay_omitted_and_all_others_are_updated() {
    let printed = "TIMES\nfirst 1 s\nall 2 s\n\nCOUNTS\ndead 0\nmissed 3\ndone\n";
    let is = |shown: &[&str]| assert_eq!(updated(shown, printed), shown);
    let becomes = |shown: &[&str], wanted: &[&str]| assert_eq!(updated(shown, printed), wanted);
    let all: Vec<&str> = printed.lines().collect();
    is(&all);
    is(&["TIMES", "...", "done"]);
    is(&["...", "  ...", "COUNTS", "dead 0", "..."]);
    is(&["...", "all 2 s", "...", "missed 3", "done"]);
    becomes(&["TIMES", "..."][..1], &all);
    becomes(&["TIMES", "first 2 s", "..."], &["TIMES", "first 1 s", "..."]);
    becomes(&["...", "COUNTS", "dead 1", "..."], &["...", "COUNTS", "dead 0", "..."]);
    becomes(&["...", "missed 3"], &["...", "missed 3", "done"]);
    becomes(&["...", "done", "..."], &["...", "done", "..."]);
    becomes(
        &["...", "dead 9", "...", "all 2 s", "..."],
        &["...", "dead 0", "...", "missed 3", "..."],
    );
}

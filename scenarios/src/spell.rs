//! Spelling suggestions.

use strsim::osa_distance;

/// Words that users expect from other tools, each with the key to suggest.
const SYNONYMS: [(&str, &str); 3] =
    [("events", "timeline"), ("kill", "crash"), ("packet_loss", "loss")];

/// Returns the entry in `words` that is closest to `word`, if the edit distance is at most a third
/// of its length (or 1). Ties go to the earlier entry.
pub fn nearest<'a>(word: &str, words: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if word.len() > 64 {
        return None;
    }
    let simple = simplify(word);
    let enough = (simple.chars().count() / 3).max(1);
    words
        .into_iter()
        .filter(|w| w.len() <= 64)
        .map(|w| (osa_distance(&simple, &simplify(w)), w))
        .filter(|&(d, w)| d <= enough && d < w.len())
        .min_by_key(|&(d, _)| d)
        .map(|(_, w)| w)
}

/// Returns "did you mean ...?" for a known synonym or the closest spelling.
pub(crate) fn suggestion<'a>(
    word: &str,
    words: impl IntoIterator<Item = &'a str>,
) -> Option<String> {
    let words: Vec<&str> = words.into_iter().collect();
    let synonym = SYNONYMS.iter().find(|(other, key)| *other == word && words.contains(key));
    let meant = synonym.map(|(_, key)| *key).or_else(|| nearest(word, words));
    meant.map(|meant| format!("did you mean `{meant}`?"))
}

/// Converts to snake_case, so that `gossipInterval` and `gossip-interval` compare equal.
fn simplify(word: &str) -> String {
    let mut out = String::new();
    let mut lower = false;
    for c in word.chars() {
        if c.is_uppercase() && lower {
            out.push('_');
        }
        lower = c.is_lowercase();
        match c {
            '-' | ' ' => out.push('_'),
            c => out.extend(c.to_lowercase()),
        }
    }
    out
}

/// Returns whether two words differ by one insertion, deletion, substitution or transposition.
pub(crate) fn is_typo(a: &str, b: &str) -> bool {
    a.len().abs_diff(b.len()) <= 1 && osa_distance(a, b) == 1
}

/// Truncates text to one short line for use in a message.
pub(crate) fn shorten(text: &str) -> String {
    let mut out: String =
        text.chars().take(40).map(|c| if c.is_control() { ' ' } else { c }).collect();
    if text.chars().nth(40).is_some() {
        out.push_str("...");
    }
    out
}

/// Formats words as a comma-separated list in backticks.
pub(crate) fn list<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    let words: Vec<String> = words.into_iter().map(|w| format!("`{w}`")).collect();
    words.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_similar_words_are_suggested() {
        let words = ["gossip_interval", "gossip_nodes", "probe_interval", "crash", "every"];
        for (typed, meant) in [
            ("gossip_intervall", Some("gossip_interval")),
            ("GossipInterval", Some("gossip_interval")),
            ("gossip-nodes", Some("gossip_nodes")),
            ("crsah", Some("crash")),
            ("evry", Some("every")),
            ("latency", None),
            ("x", None),
        ] {
            assert_eq!(nearest(typed, words), meant, "{typed}");
        }
    }
}

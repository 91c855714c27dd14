//! Generates the playground's HTML file.

use std::fmt::Write;

use crate::{BASE_STYLE, PLAYER, PLAYER_STYLE, join};

const TEMPLATE: &str = include_str!("../play.html");
const STYLE: &str = include_str!("../styles/play.css");

/// An example scenario in the playground.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    /// The name used in the playground's URL.
    pub name: String,
    /// The question that the example answers. For a user's scenario, this equals `name`.
    pub title: String,
    /// The scenario as YAML.
    pub text: String,
}

macro_rules! stories {
    ($($name:literal)*) => {
        [$(($name, include_str!(concat!("../stories/", $name, ".yaml")))),*]
    };
}

/// Returns the built-in examples. The first line of each file is the title.
pub fn stories() -> Vec<Story> {
    let all = stories! {
        "update" "partition" "lossy" "crash" "leader" "dns" "lock" "twice" "silence" "sick" "outage" "frozen"
        "restarts" "leave" "rollout" "serf"
    };
    let story = |(name, text): (&str, &str)| {
        let (title, text) = text.split_once('\n').unwrap_or_default();
        let title = title.trim_start_matches("# ").to_owned();
        Story { name: name.to_owned(), title, text: text.to_owned() }
    };
    all.into_iter().map(story).collect()
}

/// Returns the playground's HTML, which opens with the first of `stories`. `engine` is the compiled
/// simulator, gzipped.
pub fn play(engine: &[u8], stories: &[Story]) -> String {
    let engine = base91(engine);
    let mut list = String::from("[");
    for (nth, story) in stories.iter().enumerate() {
        let comma = if nth > 0 { "," } else { "" };
        let [name, title, text] = [&story.name, &story.title, &story.text].map(|t| quoted(t));
        let _ = write!(list, "{comma}{{\"name\":{name},\"title\":{title},\"text\":{text}}}");
    }
    list.push(']');
    let worker =
        join(&[include_str!("../scripts/engine.js"), include_str!("../scripts/worker.js")]);
    let parts = scripts! {
        "engine" "worker_pool" "runs" "curves" "scorecard" "address" "trials" "controls"
        "acts" "scenario" "stages" "problems" "play"
    };
    let script = join(&[PLAYER, parts].concat());
    let style = [BASE_STYLE, PLAYER_STYLE, STYLE].concat();
    let mut page = String::with_capacity(engine.len() + 100_000);
    let mut rest = TEMPLATE;
    for (place, part) in [
        ("{style}", style.as_str()),
        ("{engine}", &engine),
        ("{worker}", &worker),
        ("{stories}", &list),
        ("{script}", &script),
    ] {
        let (before, after) = rest.split_once(place).expect("the template has this place");
        page.extend([before, part]);
        rest = after;
    }
    page + rest
}

/// Encodes bytes for `unpackBase91` in `packed.js`. The result is 8% shorter than base64.
///
/// Each 13 bits become two digits, least significant first. The digits are the visible ASCII
/// characters except `"`, `(` and `<`, so the text never looks like a tag or a reference.
fn base91(bytes: &[u8]) -> String {
    let digits: Vec<char> = ('!'..='~').filter(|c| !"\"(<".contains(*c)).collect();
    let (mut text, mut bits, mut count) = (String::new(), 0, 0);
    for &byte in bytes {
        bits |= usize::from(byte) << count;
        count += 8;
        if count >= 13 {
            let value = bits & 0x1fff;
            text.extend([digits[value % 91], digits[value / 91]]);
            (bits, count) = (bits >> 13, count - 13);
        }
    }
    // One digit holds six bits. An unneeded second digit could decode as an extra byte.
    text.extend((count > 0).then(|| digits[bits % 91]));
    text.extend((count > 6).then(|| digits[bits / 91]));
    text
}

/// Quotes a string as JSON that is safe to embed in a `<script>` element.
fn quoted(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"'
            | '\\'
            | '<'
            | '\u{0}'..='\u{1f}'
            | '\u{7f}'..='\u{9f}'
            | '\u{2028}'
            | '\u{2029}' => {
                let _ = write!(out, "\\u{:04x}", u32::from(c));
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_story_asks_a_question() {
        let stories = stories();
        assert_eq!(stories.len(), 16);
        for story in stories {
            assert!(
                story.title.ends_with('?') && story.text.starts_with("version: 1\n"),
                "{}",
                story.name
            );
        }
    }

    /// `web/test/scripts.mjs` decodes the same texts.
    #[test]
    fn base91_ends_with_as_few_digits_as_possible() {
        let texts = [0, 1, 2, 4, 13].map(|length| base91(&[0xff; 13][..length]));
        assert_eq!(texts, ["", "m$", "#~*", "#~#~c", "#~#~#~#~#~#~#~#~"]);
    }

    #[test]
    fn a_scenario_cannot_escape_its_script_tag() {
        let text = "# </script><script>alert(1)</script>\\\"\n".to_owned();
        let story = Story { name: "x".to_owned(), title: "{script}".to_owned(), text };
        let page = play(&[], &[story]);
        assert!(!page.contains("alert(1)</script>") && page.contains("\"title\":\"{script}\""));
    }
}

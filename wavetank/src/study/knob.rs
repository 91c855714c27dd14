//! Parses `--vary KEY=V1,V2` and `--vary KEY=LO..HI:STEP`. Tuning also accepts ranges without a
//! step (`crate::tune`).

use wavetank_config_files::setting_path;
use wavetank_scenarios::{parse_duration, server_setting, write_duration};

/// A scenario key and the values to try for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Knob {
    /// The key: a `--set` path, `nodes`, or `preset` for `cluster.preset`.
    pub path: String,
    /// The values, in scenario syntax. A sweep runs them in this order, and tuning treats adjacent
    /// values as neighbors.
    pub values: Vec<String>,
}

/// Maximum number of values in a range. A larger range is probably a mistake.
const MAX_VALUES: f64 = 10_000.0;

impl Knob {
    /// Creates a knob, as in `Knob::new("cluster.config.gossip_nodes", [2, 3, 4])`.
    pub fn new<V: ToString>(path: &str, values: impl IntoIterator<Item = V>) -> Self {
        let values = values.into_iter().map(|v| v.to_string()).collect();
        Self { path: path.to_owned(), values }
    }

    /// Returns whether both knobs change the same key, even if they name it differently.
    pub fn has_same_key(&self, other: &Self) -> bool {
        let [a, b] = [self, other].map(|knob| super::points::key(&knob.path));
        a == b || server_setting(a).is_some_and(|name| server_setting(b) == Some(name))
    }

    /// Parses `KEY=V1,V2,...`.
    ///
    /// A bare setting name refers to the cluster's setting. Commas inside brackets or quotes are
    /// not separators. `LO..HI:STEP` expands to LO, LO + STEP and so on up to HI. The step defaults
    /// to 1 for integers.
    ///
    /// ```
    /// use wavetank::study::Knob;
    /// let knob = Knob::parse_list("cluster.config.gossip_interval=100ms..300ms:100ms,1s").unwrap();
    /// assert_eq!(knob.values, ["100ms", "200ms", "300ms", "1s"]);
    /// ```
    ///
    /// # Errors
    ///
    /// Returns a message if the syntax is invalid or a value is repeated.
    pub fn parse_list(text: &str) -> Result<Self, String> {
        let Some((path, list)) = text.split_once('=') else {
            return Err(format!(
                "`{text}`: expected KEY=V1,V2,..., such as \
                 cluster.config.gossip_interval=100ms,200ms"
            ));
        };
        let path = path.trim();
        if path.is_empty() {
            return Err(format!("`{text}`: missing key before `=`"));
        }
        let mut values: Vec<String> = Vec::new();
        for part in split(list).map_err(|why| format!("{path}: {why}"))? {
            if part.is_empty() {
                return Err(format!("{path}: empty value; use `\"\"` for an empty string"));
            }
            let more = range(part).map_err(|why| format!("{path}: `{part}`: {why}"))?;
            values.extend(more.unwrap_or_else(|| vec![part.to_owned()]));
        }
        if let Some((i, twice)) = values.iter().enumerate().find(|(i, v)| values[..*i].contains(v))
        {
            return Err(format!("{path}: duplicate value `{twice}` at position {}", i + 1));
        }
        Ok(Self { path: setting_path(path), values })
    }
}

/// Splits a list at commas outside brackets and quotes, and trims each item.
fn split(list: &str) -> Result<Vec<&str>, String> {
    let mut parts = Vec::new();
    let (mut start, mut open, mut quote) = (0, Vec::new(), None);
    let mut escaped = false;
    for (at, c) in list.char_indices() {
        match (quote, c) {
            (Some('"'), '\\') if !escaped => {
                escaped = true;
                continue;
            }
            (Some(q), c) if c == q && !escaped => quote = None,
            // A quote inside a word is an ordinary character: `it's`.
            (None, '"' | '\'') if list[start..at].trim_end().ends_with(['[', '{', ',', ':']) => {
                quote = Some(c);
            }
            (None, '"' | '\'') if list[start..at].trim().is_empty() => quote = Some(c),
            (None, '[') => open.push(']'),
            (None, '{') => open.push('}'),
            (None, '(') => open.push(')'),
            (None, ']' | '}' | ')') if open.pop() != Some(c) => {
                return Err(format!("unmatched `{c}` in `{list}`"));
            }
            (None, ',') if open.is_empty() => {
                parts.push(list[start..at].trim());
                start = at + 1;
            }
            _ => {}
        }
        escaped = false;
    }
    if let Some(missing) = quote.or(open.pop()) {
        return Err(format!("missing closing `{missing}` in `{list}`"));
    }
    parts.push(list[start..].trim());
    Ok(parts)
}

/// Splits a quantity such as `12.5ms` into its number and unit.
fn quantity(text: &str) -> Option<(f64, &str)> {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(end);
    Some((number.parse().ok()?, unit.trim()))
}

/// Expands `LO..HI:STEP`. Returns `None` if `text` is not a range.
fn range(text: &str) -> Result<Option<Vec<String>>, String> {
    let Some((low, rest)) = text.split_once("..") else { return Ok(None) };
    let Some((mut from, mut unit)) = quantity(low) else { return Ok(None) };
    let (high, step) = rest.split_once(':').unwrap_or((rest, ""));
    let high = high.trim_start_matches('=');
    let wrong = || "expected a range such as 1..5, 100ms..500ms:100ms or 0%..5%:1%".to_owned();
    let (mut to, unit_of_high) = quantity(high).ok_or_else(wrong)?;
    let step = match step {
        "" if unit.is_empty() && from.fract() == 0.0 && to.fract() == 0.0 => "1",
        "" => return Err(format!("missing step; use {text}:STEP")),
        step => step,
    };
    let (mut by, unit_of_step) = quantity(step).ok_or_else(wrong)?;
    // The unit may be written once, at the end: 100..500ms:100ms.
    if unit.is_empty() && unit_of_high == unit_of_step {
        unit = unit_of_high;
    }
    // Do not parse `1m30s` as 1 with the unit `m30s`.
    let is_compound = unit.contains(|c: char| c.is_ascii_digit());
    if unit != unit_of_high || unit != unit_of_step || is_compound {
        let [Ok(l), Ok(h), Ok(s)] = [low, high, step].map(|part| parse_duration(part.trim()))
        else {
            return Err("the bounds and step have incompatible units".to_owned());
        };
        (from, to, by, unit) = (l as f64, h as f64, s as f64, "ns");
    }
    if by == 0.0 {
        return Err("the step must be greater than zero".to_owned());
    }
    if to < from {
        return Err("the range is empty because its end is less than its start".to_owned());
    }
    // Rounding errors must not drop the last step.
    let count = ((to - from) / by + 1e-9).floor() + 1.0;
    if count > MAX_VALUES {
        return Err(format!("the range has too many values ({count}); use a larger step"));
    }
    let value = |i: u32| {
        let value = from + f64::from(i) * by;
        if unit == "ns" {
            return write_duration(value as u64);
        }
        let digits = format!("{value:.9}");
        format!("{}{unit}", digits.trim_end_matches('0').trim_end_matches('.'))
    };
    Ok(Some((0..count as u32).map(value).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_and_ranges_are_parsed() {
        for (text, wanted) in [
            ("a=1,2", &["1", "2"] as &[&str]),
            ("a= 5% , 0.1 ", &["5%", "0.1"]),
            ("a=[1,2],{x: 1, y: (2,3)}", &["[1,2]", "{x: 1, y: (2,3)}"]),
            ("a=\"x,y\",'z,',it's", &["\"x,y\"", "'z,'", "it's"]),
            ("a=[\"],\", 'b'],c", &["[\"],\", 'b']", "c"]),
            ("a=\"q\\\",\",b", &["\"q\\\",\"", "b"]),
            ("a=1..4", &["1", "2", "3", "4"]),
            ("a=0.5..1:0.25", &["0.5", "0.75", "1"]),
            ("a=0%..2%:1%", &["0%", "1%", "2%"]),
            ("a=100..300ms:100ms", &["100ms", "200ms", "300ms"]),
            ("a=500ms..2s:500ms", &["500ms", "1s", "1.5s", "2s"]),
            ("a=1s..10s:4s,1m", &["1s", "5s", "9s", "1m"]),
            ("a=1m30s..4m30s:1m30s", &["1m30s", "3m0s", "4m30s"]),
            ("preset=memberlist-lan,consul-lan", &["memberlist-lan", "consul-lan"]),
            ("network.latency={file: ../x}", &["{file: ../x}"]),
        ] {
            assert_eq!(Knob::parse_list(text).expect(text).values, wanted, "{text}");
        }
    }

    #[test]
    fn invalid_values_report_an_error() {
        for (text, wanted) in [
            ("gossip_nodes", "expected KEY=V1,V2"),
            ("=1", "missing key"),
            ("a=1,,2", "empty value"),
            ("a=[1,2", "missing closing `]`"),
            ("a=1]", "unmatched"),
            ("a=1,2,1", "duplicate value `1`"),
            ("a=1s..5s", "missing step; use 1s..5s:STEP"),
            ("a=5..1", "the range is empty"),
            ("a=1..5:0", "the step must be greater than zero"),
            ("a=1..5s:1%", "incompatible units"),
            ("a=1..100000000", "a larger step"),
        ] {
            let error = Knob::parse_list(text).expect_err(text);
            assert!(error.contains(wanted), "{text}: {error}");
        }
    }
}

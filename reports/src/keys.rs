//! Short names for the keys of a sweep, and numeric values for plot axes.

use wavetank_sim_core::units;

/// Returns the shortest suffix of each key path that is unique and meaningful: `gossip_interval`
/// for `cluster.config.gossip_interval`, but `outage.for` for `timeline.outage.for`.
pub(crate) fn short_names(keys: &[String]) -> Vec<String> {
    let end = |key: &str, parts: usize| {
        let all: Vec<&str> = key.split('.').collect();
        all[all.len().saturating_sub(parts)..].join(".")
    };
    let mut parts: Vec<usize> = keys.iter().map(|key| distinctive_parts(key)).collect();
    loop {
        let names: Vec<String> = keys.iter().zip(&parts).map(|(k, p)| end(k, *p)).collect();
        let mut grown = false;
        for (i, name) in names.iter().enumerate() {
            let twice = names.iter().enumerate().any(|(j, other)| i != j && other == name);
            if twice && parts[i] < keys[i].split('.').count() {
                parts[i] += 1;
                grown = true;
            }
        }
        if !grown {
            return names;
        }
    }
}

/// Converts a short key name to a plot label: `suspicion_mult` becomes `suspicion multiplier`, and
/// `outage.for` becomes `outage duration`.
pub fn words(short: &str) -> String {
    let long = |word| match word {
        "mult" => "multiplier",
        "for" => "duration",
        word => word,
    };
    short.split(['.', '_']).map(long).collect::<Vec<_>>().join(" ")
}

/// Returns how many trailing path segments a key needs to be meaningful: one for a setting, and two
/// for other keys, such as those of a timeline event.
fn distinctive_parts(key: &str) -> usize {
    let alone = key.split('.').count() < 3 || key.starts_with("cluster.config.");
    // Checks and locks also have a `ttl`.
    if alone && !key.starts_with("dns.") { 1 } else { 2 }
}

/// The dimension of a quantity. All values on an axis must have the same dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Dimension {
    Number,
    Time,
    Share,
    Size,
    Rate,
}

/// Parses values as positions on one axis. Returns `None` if a value is not numeric, two values are
/// equal, or the dimensions differ.
pub(crate) fn numbers(values: &[String]) -> Option<Vec<f64>> {
    let parsed = values.iter().map(|v| number(v)).collect::<Option<Vec<_>>>()?;
    let kind =
        parsed.iter().map(|p| p.1).find(|k| *k != Dimension::Number).unwrap_or(Dimension::Number);
    // A number without a unit can be a fraction, and zero fits any dimension.
    let fits = |(value, k): &(f64, Dimension)| {
        *k == kind || (*k == Dimension::Number && (kind == Dimension::Share || *value == 0.0))
    };
    let numbers: Vec<f64> = parsed.iter().map(|p| p.0).collect();
    let distinct = numbers.iter().enumerate().all(|(i, n)| !numbers[..i].contains(n));
    (distinct && parsed.iter().all(fits)).then_some(numbers)
}

/// Parses a number, duration, percentage, size or rate in scenario file syntax.
fn number(text: &str) -> Option<(f64, Dimension)> {
    if let Some(number) = text.parse().ok().filter(|number: &f64| number.is_finite()) {
        return Some((number, Dimension::Number));
    }
    let time = units::offset(text).map(|ns| (ns as f64, Dimension::Time));
    time.or_else(|_| units::share(text).map(|share| (share, Dimension::Share)))
        .or_else(|_| {
            units::drift(text).map(|billionths| (billionths as f64 / 1e9, Dimension::Share))
        })
        .or_else(|_| units::size(text).map(|bytes| (bytes as f64, Dimension::Size)))
        .or_else(|_| units::rate(text).map(|bytes| (bytes as f64, Dimension::Rate)))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strings(all: &[&str]) -> Vec<String> {
        all.iter().map(|s| (*s).to_owned()).collect()
    }

    #[test]
    fn short_names_stay_distinct() {
        for (keys, wanted) in [
            (&["cluster.config.gossip_interval", "nodes"][..], &["gossip_interval", "nodes"][..]),
            (&["timeline.a.at", "timeline.b.at", "b"], &["a.at", "b.at", "b"]),
            (&["x.y", "x.y"], &["x.y", "x.y"]),
            (
                &["timeline.split.for", "timeline.starve.pause.nodes.pick", "network.latency.mean"],
                &["split.for", "nodes.pick", "latency.mean"],
            ),
            (&["thresholds.detection.all", "network.loss"], &["detection.all", "loss"]),
        ] {
            assert_eq!(short_names(&strings(keys)), wanted);
        }
    }

    #[test]
    fn plot_labels_spell_out_key_names() {
        for (short, wanted) in [
            ("suspicion_max_timeout_mult", "suspicion max timeout multiplier"),
            ("split.for", "split duration"),
            ("nodes", "nodes"),
        ] {
            assert_eq!(words(short), wanted);
        }
    }

    #[test]
    fn distinct_values_of_the_same_kind_are_parsed_as_numbers() {
        for (values, wanted) in [
            (&["200ms", "1m30s", "0"][..], Some(vec![2e8, 9e10, 0.0])),
            (&["5%", "0.1"], Some(vec![0.05, 0.1])),
            (&["64KiB", "1500B"], Some(vec![65536.0, 1500.0])),
            (&["1mbit", "1MB/s"], Some(vec![125e3, 1e6])),
            (&["100ppm", "1%"], Some(vec![1e-4, 0.01])),
            (&["4", "8"], Some(vec![4.0, 8.0])),
            (&["-5ms", "5ms"], Some(vec![-5e6, 5e6])),
            (&["1s", "1000ms"], None),
            (&["1s", "4"], None),
            (&["serf-lan", "serf-wan"], None),
            (&["true", "false"], None),
            (&["1s2", "4s"], None),
        ] {
            assert_eq!(numbers(&strings(values)), wanted, "{values:?}");
        }
    }
}

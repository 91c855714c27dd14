//! Unit names for report files, and human-readable number formatting.

use std::fmt;

use wavetank_sim_core::outcome::Unit;

/// The unit names used in report files.
const NAMES: [(Unit, &str); 6] = [
    (Unit::Nanoseconds, "ns"),
    (Unit::BytesPerSecond, "B/s"),
    (Unit::PacketsPerSecond, "packets/s"),
    (Unit::Bytes, "B"),
    (Unit::Count, "count"),
    (Unit::Share, "share"),
];

/// Returns the name of a unit in report files.
pub fn name(unit: Unit) -> &'static str {
    NAMES.iter().find(|(known, _)| *known == unit).map_or("", |(_, name)| name)
}

/// Returns the unit with the given name, or [`Unit::Count`] if the name is unknown.
pub fn from_name(name: &str) -> Unit {
    NAMES.iter().find(|(_, known)| *known == name).map_or(Unit::Count, |(unit, _)| *unit)
}

/// Formats a value with three significant digits and a scaled unit: `12.3s`, `1.25 MB/s`. Whole
/// counts are exact, and times of two minutes or more look like `3m20s`.
pub fn human(value: f64, unit: Unit) -> String {
    if unit == Unit::Nanoseconds && value >= 119.95e9 {
        return long_duration(value);
    }
    let (divisor, name) = scale(value, unit);
    format!("{}{name}", without_unit(value / divisor, unit))
}

/// Formats a value compactly: `9.1s`, `233ms`, `18.7/s`, `4m`.
pub fn brief(value: f64, unit: Unit) -> String {
    if unit == Unit::Nanoseconds && value >= 119.95e9 {
        let text = long_duration(value);
        return text.replace("m0s", "m").replace("h0m", "h");
    }
    let (divisor, name) = scale(value, unit);
    let value = value / divisor;
    let number = if value >= 99.95 {
        count(libm::rint(value))
    } else if value >= 0.995 {
        let text = format!("{value:.1}");
        text.strip_suffix(".0").unwrap_or(&text).to_owned()
    } else {
        let text = digits(value);
        if text.contains('.') && !text.contains('e') {
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        } else {
            text
        }
    };
    format!("{number}{name}")
}

/// Formats a duration with [`brief`].
pub fn time(ns: u64) -> String {
    brief(ns as f64, Unit::Nanoseconds)
}

/// Formats a count with [`brief`].
pub(crate) fn number(n: u64) -> String {
    brief(n as f64, Unit::Count)
}

/// Formats a value like [`human`], or returns `never` for `None` and infinity.
pub fn human_or_never(value: Option<f64>, unit: Unit) -> String {
    value.filter(|v| v.is_finite()).map_or_else(|| "never".to_owned(), |v| human(v, unit))
}

/// Formats a value and its interval in a common unit: `12.3 (11.8..13.0)s`. A missing bound is
/// shown as `…`, and the interval is omitted if both are missing.
pub fn human_with_interval(value: Option<f64>, interval: [Option<f64>; 2], unit: Unit) -> String {
    let (Some(v), true) = (value, interval.iter().any(Option::is_some)) else {
        return human_or_never(value, unit);
    };
    let (divisor, name) = scale(v, unit);
    let [low, high] =
        interval.map(|b| b.map_or_else(|| "…".to_owned(), |b| without_unit(b / divisor, unit)));
    format!("{} ({low}..{high}){name}", without_unit(v / divisor, unit))
}

/// Formats a count and its noun: `1 seed`, `3 seeds`.
pub fn plural(n: impl fmt::Display, noun: &str) -> String {
    let n = n.to_string();
    match noun.strip_suffix("ery") {
        _ if n == "1" => format!("{n} {noun}"),
        Some(start) => format!("{n} {start}eries"),
        None if noun.ends_with("sh") => format!("{n} {noun}es"),
        None => format!("{n} {noun}s"),
    }
}

/// Capitalizes the first letter of `text`.
pub(crate) fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().into_iter().flat_map(char::to_uppercase);
    first.chain(chars).collect()
}

/// Lowercases the first letter of a label: `Stale DNS` becomes `stale DNS`. An initial
/// abbreviation or name stays as it is.
pub(crate) fn uncapitalized(subject: &str) -> String {
    let mut subject = subject.to_owned();
    let is_name =
        subject.starts_with("Raft") || subject.chars().nth(1).is_some_and(char::is_uppercase);
    if let Some(first) = subject.get_mut(..1).filter(|_| !is_name) {
        first.make_ascii_lowercase();
    }
    subject
}

/// Formats values in the scaled unit that suits their median. Returns the numbers and the unit
/// name.
pub(crate) fn in_common_unit(values: &[f64], unit: Unit) -> (Vec<String>, &'static str) {
    let mut finite: Vec<f64> = values.iter().copied().filter(|v| v.is_finite()).collect();
    finite.sort_by(f64::total_cmp);
    let (divisor, name) = scale(finite.get(finite.len() / 2).copied().unwrap_or(0.0), unit);
    let write =
        |v: &f64| if v.is_finite() { without_unit(v / divisor, unit) } else { "never".to_owned() };
    (values.iter().map(write).collect(), name.trim_start())
}

/// Returns the divisor and unit name that scale a value to between 1 and 1000.
fn scale(value: f64, unit: Unit) -> (f64, &'static str) {
    const TIMES: [(f64, &str); 4] = [(1e9, "s"), (1e6, "ms"), (1e3, "us"), (1.0, "ns")];
    const BYTES: [(f64, &str); 5] =
        [(1e12, " TB"), (1e9, " GB"), (1e6, " MB"), (1e3, " kB"), (1.0, " B")];
    const RATES: [(f64, &str); 4] = [(1e9, " GB/s"), (1e6, " MB/s"), (1e3, " kB/s"), (1.0, " B/s")];
    let multiples: &[(f64, &str)] = match unit {
        Unit::Nanoseconds if value == 0.0 => return TIMES[0],
        Unit::Nanoseconds => &TIMES,
        Unit::Bytes => &BYTES,
        Unit::BytesPerSecond => &RATES,
        Unit::PacketsPerSecond => return (1.0, "/s"),
        Unit::Count => return (1.0, ""),
        Unit::Share => return (0.01, "%"),
    };
    let fits = multiples.iter().find(|(divisor, _)| value >= divisor * 0.9995);
    fits.or(multiples.last()).copied().unwrap_or((1.0, ""))
}

/// Formats a long duration: `3m20s`, `2h5m`.
fn long_duration(ns: f64) -> String {
    let [seconds, minutes] = [1e9, 60e9].map(|unit| (ns / unit + 0.5) as u64);
    if seconds < 3600 {
        format!("{}m{}s", seconds / 60, seconds % 60)
    } else {
        format!("{}h{}m", minutes / 60, minutes % 60)
    }
}

/// Formats the number before a unit: whole counts with thousands separators, other values with
/// three significant digits.
fn without_unit(value: f64, unit: Unit) -> String {
    if unit == Unit::Count { count(value) } else { digits(value) }
}

/// Formats a whole count with thousands separators, or a fraction with three significant digits.
fn count(value: f64) -> String {
    let Some(whole) = crate::report::whole(value) else {
        return digits(value);
    };
    let text = whole.to_string();
    let mut out = String::new();
    for (i, c) in text.chars().enumerate() {
        if i > 0 && (text.len() - i) % 3 == 0 {
            out.push(',');
        }
        out.push(c);
    }
    out
}

/// Formats a number with at least three significant digits. Uses scientific notation below 0.001
/// and from one million.
pub fn digits(value: f64) -> String {
    let size = value.abs();
    if size == 0.0 {
        "0".to_owned()
    } else if !(0.000_999_5..1e6).contains(&size) {
        format!("{value:.2e}")
    } else {
        let least = [99.95, 9.995, 0.9995, 0.099_95, 0.009_995];
        let decimals = least.iter().position(|least| size >= *least).unwrap_or(least.len());
        format!("{value:.decimals$}")
    }
}

/// Describes how many runs could have an event that none of `runs` runs had: `at most 17% of runs`.
pub(crate) fn at_most_of_runs(runs: u64) -> String {
    let most = crate::stats::bounds::share_interval(0, runs)[1];
    format!("at most {}% of runs", libm::ceil(100.0 * most))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_formatted_with_three_digits_and_a_unit() {
        for (value, unit, wanted) in [
            (0.0, Unit::Nanoseconds, "0s"),
            (850.0, Unit::Nanoseconds, "850ns"),
            (12_345_678.0, Unit::Nanoseconds, "12.3ms"),
            (999_960_000.0, Unit::Nanoseconds, "1.00s"),
            (4.5e9, Unit::Nanoseconds, "4.50s"),
            (99.96e9, Unit::Nanoseconds, "100s"),
            (200e9, Unit::Nanoseconds, "3m20s"),
            (7.5e12, Unit::Nanoseconds, "2h5m"),
            (7.559e12, Unit::Nanoseconds, "2h6m"),
            (999.7, Unit::Bytes, "1.00 kB"),
            (1_250_000.0, Unit::BytesPerSecond, "1.25 MB/s"),
            (12.0, Unit::PacketsPerSecond, "12.0/s"),
            (1_234_567.0, Unit::Count, "1,234,567"),
            (0.012_34, Unit::Count, "0.0123"),
            (0.000_012, Unit::Count, "1.20e-5"),
            (0.05, Unit::Share, "5.00%"),
        ] {
            assert_eq!(human(value, unit), wanted, "{value} {unit:?}");
        }
    }

    #[test]
    fn rounding_error_is_at_most_half_of_the_last_digit() {
        // Use 997 values per power of ten so that all three digits vary near every boundary.
        for value in (0..13 * 997).map(|i| libm::exp10(f64::from(i) / 997.0 - 5.0)) {
            let text = digits(value);
            let (number, power) = text.split_once('e').unwrap_or((&text, "0"));
            let decimals = number.split_once('.').map_or(0, |(_, decimals)| decimals.len());
            let last =
                libm::exp10(power.parse::<f64>().expect("the exponent parses") - decimals as f64);
            let shown: f64 = text.parse().expect("the number parses");
            assert!((shown - value).abs() <= 0.500_001 * last, "{value}: {text}");
            assert!((shown / last).round() >= 100.0, "{value}: {text}");
        }
    }

    #[test]
    fn the_brief_format_uses_fewer_digits() {
        for (value, unit, wanted) in [
            (0.0, Unit::Nanoseconds, "0s"),
            (9.11e9, Unit::Nanoseconds, "9.1s"),
            (10.0e9, Unit::Nanoseconds, "10s"),
            (233.4e6, Unit::Nanoseconds, "233ms"),
            (240.2e9, Unit::Nanoseconds, "4m"),
            (221e9, Unit::Nanoseconds, "3m41s"),
            (7200e9, Unit::Nanoseconds, "2h"),
            (2924.0, Unit::BytesPerSecond, "2.9 kB/s"),
            (5000.0, Unit::Count, "5,000"),
            (0.346, Unit::Count, "0.346"),
        ] {
            assert_eq!(brief(value, unit), wanted, "{value} {unit:?}");
        }
    }

    #[test]
    fn uncapitalizing_preserves_abbreviations() {
        assert_eq!(uncapitalized("Stale DNS"), "stale DNS");
        assert_eq!(uncapitalized("UDP blocked"), "UDP blocked");
    }

    #[test]
    fn intervals_use_the_same_unit_as_their_value() {
        let ns = Unit::Nanoseconds;
        for (value, interval, wanted) in [
            (Some(12.3e9), [Some(0.5e9), Some(250e9)], "12.3 (0.500..250)s"),
            (Some(12.3e9), [Some(11e9), None], "12.3 (11.0..…)s"),
            (Some(12.3e6), [None, None], "12.3ms"),
            (None, [Some(1e9), None], "never"),
        ] {
            assert_eq!(human_with_interval(value, interval, ns), wanted);
        }
        let count =
            [(1.0, [0.0253, 5.57], "1 (0.0253..5.57)"), (41.0, [0.0, 1234.0], "41 (0..1,234)")];
        for (value, interval, wanted) in count {
            assert_eq!(human_with_interval(Some(value), interval.map(Some), Unit::Count), wanted);
        }
        assert_eq!(
            in_common_unit(&[1.0, 2.5, f64::INFINITY], Unit::Count).0,
            ["1", "2.50", "never"]
        );
    }
}

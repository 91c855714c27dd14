//! Parsing and formatting of durations, fractions, rates and sizes. Formatted values parse back to
//! the same value.
//!
//! Durations use Go's syntax: a sequence of decimal numbers with units, or `0`. All arithmetic is
//! integer, except for fractions.

use wavetank_protocol::Nanos;

/// The maximum duration, 100 years. The sum of a few such durations fits in 64 bits.
pub const MAX_DURATION: Nanos = 100 * 365 * 24 * 3600 * 1_000_000_000;

const DURATION_UNITS: &[(&str, u64)] = &[
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("μs", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
];

/// An error from parsing a quantity.
#[derive(Debug, PartialEq, Eq)]
pub struct ParseError {
    /// What is wrong, for example ``expected a duration such as `30s` ``.
    pub message: String,
    /// The suggested fix, or an empty string if there is none.
    pub label: String,
}

fn parse_error<T>(message: impl Into<String>, instead: Option<String>) -> Result<T, ParseError> {
    let label = instead.map_or(String::new(), |i| format!("write `{i}`"));
    Err(ParseError { message: message.into(), label })
}

fn unknown_unit<T>(unit: &str, of: &str, units: &str) -> Result<T, ParseError> {
    let message = format!("unknown {of} unit `{}`", unit.trim());
    Err(ParseError { message, label: format!("valid units: {units}") })
}

/// Parses a duration with [`duration`] and returns any error as a message and a suggested fix.
pub fn parse_duration(text: &str) -> Result<Nanos, (String, String)> {
    duration(text).map_err(|wrong| (wrong.message, wrong.label))
}

/// Parses a non-negative duration in Go's syntax, such as `1m30s`, into nanoseconds.
pub fn duration(text: &str) -> Result<Nanos, ParseError> {
    let (negative, span) = signed_duration(text)?;
    if negative && span != 0 {
        return parse_error(
            "duration cannot be negative",
            text.strip_prefix('-').map(str::to_owned),
        );
    }
    Ok(span)
}

/// Parses a signed duration into nanoseconds.
pub fn offset(text: &str) -> Result<i64, ParseError> {
    let (negative, span) = signed_duration(text)?;
    // Bounded by `MAX_DURATION`, which fits.
    Ok(if negative { -(span as i64) } else { span as i64 })
}

/// Splits off the sign: whether it is negative, and the rest.
fn split_sign(text: &str) -> (bool, &str) {
    (text.starts_with('-'), text.strip_prefix(['-', '+']).unwrap_or(text))
}

/// Looks up the value of a unit.
fn unit(units: &[(&str, u64)], name: &str) -> Option<u64> {
    units.iter().find(|unit| unit.0 == name).map(|unit| unit.1)
}

fn signed_duration(text: &str) -> Result<(bool, Nanos), ParseError> {
    const EXPECTED: &str = "expected a duration such as `30s`, `200ms` or `1m30s`";
    let (negative, body) = split_sign(text);
    if body == "0" {
        return Ok((false, 0));
    }
    if text.contains("..") {
        let message = "expected a duration; keys that accept a range take `{from: 10s, to: 60s}`";
        return parse_error(message, None);
    }
    let mut rest = body;
    let mut total: u128 = 0;
    while !rest.is_empty() {
        let Some((value, scale, after)) = decimal(rest) else {
            return parse_error(EXPECTED, without_spaces(text));
        };
        let end = after.find(|c: char| c.is_ascii_digit() || c == '.').unwrap_or(after.len());
        let name = &after[..end];
        if name.is_empty() {
            let message = "missing unit";
            let is_whole = rest.len() == body.len();
            return parse_error(message, is_whole.then(|| format!("{text}s` or `{text}ms")));
        }
        let Some(nanos) = unit(DURATION_UNITS, name) else {
            if let Some(joined) = without_spaces(text) {
                return parse_error("duration cannot contain spaces", Some(joined));
            }
            return unknown_unit(name, "time", "`ns`, `us`, `ms`, `s`, `m`, `h`");
        };
        total += value.saturating_mul(nanos.into()) / u128::from(scale);
        if total > u128::from(MAX_DURATION) {
            return parse_error("duration cannot exceed 100 years", None);
        }
        rest = &after[end..];
    }
    if body.is_empty() {
        return parse_error(EXPECTED, None);
    }
    Ok((negative, total as Nanos))
}

/// Returns the text without spaces, if the result is a valid duration.
fn without_spaces(text: &str) -> Option<String> {
    if !text.contains(' ') {
        return None;
    }
    let joined: String = text.chars().filter(|c| *c != ' ').collect();
    (signed_duration(&joined).is_ok()).then_some(joined)
}

/// Splits a decimal number off the start of a text: value, scale and rest. The digits before the
/// point must fit 64 bits; those past the fifteenth decimal are dropped.
pub(crate) fn decimal(text: &str) -> Option<(u128, u64, &str)> {
    let bytes = text.as_bytes();
    let mut value: u128 = 0;
    let mut scale: u64 = 1;
    let mut digits = 0;
    let mut point = false;
    let mut at = 0;
    for &b in bytes {
        match b {
            b'0'..=b'9' => {
                digits += 1;
                if !point {
                    value = value.checked_mul(10)?.checked_add(u128::from(b - b'0'))?;
                    if value > u128::from(u64::MAX) {
                        return None;
                    }
                } else if scale < 1_000_000_000_000_000 {
                    value = value * 10 + u128::from(b - b'0');
                    scale *= 10;
                }
            }
            b'.' if !point => point = true,
            _ => break,
        }
        at += 1;
    }
    (digits > 0).then(|| (value, scale, &text[at..]))
}

/// Formats nanoseconds in Go's syntax, with `us` for microseconds: `200ms`, `1m30s`, `72h0m0s`.
pub fn write_duration(span: Nanos) -> String {
    let (unit, name) = match span {
        0 => return "0s".to_owned(),
        1..1_000 => (1, "ns"),
        1_000..1_000_000 => (1_000, "us"),
        1_000_000..1_000_000_000 => (1_000_000, "ms"),
        _ => {
            let seconds = span / 1_000_000_000;
            let (hours, minutes) = (seconds / 3600, seconds / 60 % 60);
            let rest = write_decimal(span - (hours * 60 + minutes) * 60_000_000_000, 1_000_000_000);
            return match (hours, minutes) {
                (0, 0) => format!("{rest}s"),
                (0, m) => format!("{m}m{rest}s"),
                (h, m) => format!("{h}h{m}m{rest}s"),
            };
        }
    };
    format!("{}{name}", write_decimal(span, unit))
}

fn write_decimal(value: u64, unit: u64) -> String {
    let (whole, part) = (value / unit, value % unit);
    if part == 0 {
        return whole.to_string();
    }
    let width = unit.to_string().len() - 1;
    let part = format!("{part:0width$}");
    format!("{whole}.{}", part.trim_end_matches('0'))
}

/// Formats a signed duration.
pub fn write_offset(offset: i64) -> String {
    let sign = if offset < 0 { "-" } else { "" };
    format!("{sign}{}", write_duration(offset.unsigned_abs()))
}

/// Parses a fraction between 0 and 1, written as `5%` or `0.05`.
pub fn share(text: &str) -> Result<f64, ParseError> {
    const EXPECTED: &str = "expected a percentage such as `5%` or a fraction such as `0.05`";
    let (number, percent) = match text.strip_suffix('%') {
        Some(number) => (number, true),
        None => (text, false),
    };
    let plain = |c: char| c.is_ascii_digit() || c == '.';
    let dots = number.matches('.').count();
    let digits = number.chars().any(|c| c.is_ascii_digit());
    if !number.chars().all(plain) || dots > 1 || !digits || number.len() > 40 {
        return parse_error(EXPECTED, None);
    }
    let Ok(value) = number.parse::<f64>() else { return parse_error(EXPECTED, None) };
    if percent {
        return if value <= 100.0 {
            Ok(value / 100.0)
        } else {
            parse_error("percentage cannot exceed 100%", None)
        };
    }
    if dots == 0 && value != 0.0 {
        let message = "ambiguous value: expected a percentage";
        return parse_error(message, (value <= 100.0).then(|| format!("{number}%")));
    }
    if value > 1.0 {
        let instead = (value <= 100.0).then(|| format!("{number}%"));
        return parse_error("fraction cannot exceed 1.0", instead);
    }
    Ok(value)
}

/// Formats a fraction, as a percentage if that is exact and short.
pub fn write_share(share: f64) -> String {
    let percent = format!("{}%", share * 100.0);
    if percent.len() <= 8 && self::share(&percent) == Ok(share) {
        return percent;
    }
    let plain = format!("{share}");
    if plain.contains('.') || share == 0.0 { plain } else { format!("{plain}.0") }
}

/// The bit rate units of `tc`, in lowercase.
const BIT_UNITS: &[(&str, u64)] = &[
    ("bit", 1),
    ("kbit", 1_000),
    ("mbit", 1_000_000),
    ("gbit", 1_000_000_000),
    ("tbit", 1_000_000_000_000),
    ("kibit", 1 << 10),
    ("mibit", 1 << 20),
    ("gibit", 1 << 30),
];

/// Parses a rate, in bytes per second.
pub fn rate(text: &str) -> Result<u64, ParseError> {
    const EXPECTED: &str = "expected a rate such as `1mbit` or `10MB/s`";
    let Some((value, scale, name)) = decimal(text) else { return parse_error(EXPECTED, None) };
    if name.is_empty() {
        return parse_error("missing unit", Some(format!("{text}mbit` or `{text}bit")));
    }
    let lower = name.to_ascii_lowercase();
    let per_second = lower.strip_suffix("/s");
    // In `tc`, units that end in `bps` are bytes per second.
    let bytes = per_second.or(lower.strip_suffix("ps")).and_then(|name| unit(SIZE_UNITS, name));
    let bits = unit(BIT_UNITS, per_second.unwrap_or(&lower)).or(bytes.map(|bytes| 8 * bytes));
    let Some(bits) = bits else {
        let units = "`bit`, `kbit`, `mbit`, `gbit` and `B/s`, `kB/s`, `MB/s`, `GB/s`";
        return unknown_unit(name, "rate", units);
    };
    let bytes = value.saturating_mul(bits.into()) / u128::from(scale) / 8;
    match u64::try_from(bytes) {
        Ok(0) => parse_error("rate must be at least 1B/s", None),
        Ok(bytes) if bytes <= 1 << 50 => Ok(bytes),
        _ => parse_error("rate cannot exceed 1 PiB/s", None),
    }
}

/// Formats a rate given in bytes per second.
pub fn write_rate(bytes: u64) -> String {
    format!("{}/s", write_size(bytes))
}

const SIZE_UNITS: &[(&str, u64)] = &[
    ("b", 1),
    ("kb", 1_000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
];

/// Parses a size, in bytes.
pub fn size(text: &str) -> Result<u64, ParseError> {
    const EXPECTED: &str = "expected a size such as `1500B` or `64KiB`";
    let Some((value, scale, name)) = decimal(text) else { return parse_error(EXPECTED, None) };
    if name.is_empty() {
        return parse_error("missing unit", Some(format!("{text}B")));
    }
    let Some(bytes) = unit(SIZE_UNITS, &name.to_ascii_lowercase()) else {
        return unknown_unit(name, "size", "`B`, `kB`, `MB`, `GB`, `KiB`, `MiB`, `GiB`");
    };
    match u64::try_from(value.saturating_mul(bytes.into()) / u128::from(scale)) {
        Ok(bytes) if bytes <= 1 << 50 => Ok(bytes),
        _ => parse_error("size cannot exceed 1 PiB", None),
    }
}

/// Formats a size in the largest unit that divides it evenly.
pub fn write_size(bytes: u64) -> String {
    for (unit, name) in [(1_000_000_000, "GB"), (1_000_000, "MB"), (1_000, "kB")] {
        if bytes >= unit && bytes.is_multiple_of(unit) {
            return format!("{}{name}", bytes / unit);
        }
    }
    format!("{bytes}B")
}

/// Parses a clock drift such as `100ppm`, `-20ppm`, `5ppb` or `0.1%` into parts per billion.
pub fn drift(text: &str) -> Result<i64, ParseError> {
    const EXPECTED: &str = "expected a drift such as `100ppm`, `-20ppm` or `0.1%`";
    let (negative, body) = split_sign(text);
    let Some((value, scale, unit)) = decimal(body) else { return parse_error(EXPECTED, None) };
    let parts: u128 = match unit {
        "ppb" => 1,
        "ppm" => 1_000,
        "%" => 10_000_000,
        "" if value == 0 => 1,
        "" => {
            let message = "missing unit";
            return parse_error(message, Some(format!("{text}ppm")));
        }
        _ => return parse_error(EXPECTED, None),
    };
    let parts = value * parts / u128::from(scale);
    if parts > 500_000_000 {
        return parse_error("drift cannot exceed 50%", None);
    }
    Ok(if negative { -(parts as i64) } else { parts as i64 })
}

/// Formats a clock drift in parts per million, or in parts per billion if needed.
pub fn write_drift(drift: i64) -> String {
    if drift % 1_000 == 0 { format!("{}ppm", drift / 1_000) } else { format!("{drift}ppb") }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn durations_use_go_syntax() {
        for (text, nanos) in [
            ("0", 0),
            ("0s", 0),
            ("1.5s", 1_500_000_000),
            ("1m30s", 90_000_000_000),
            ("200ms", 200_000_000),
            ("500us", 500_000),
            ("500µs", 500_000),
            ("7ns", 7),
            ("72h0m0s", 259_200_000_000_000),
            (".5s", 500_000_000),
            ("+1s", 1_000_000_000),
            ("1.0000000019s", 1_000_000_001),
        ] {
            assert_eq!(duration(text), Ok(nanos), "{text}");
        }
        for text in
            ["", "5", "-1s", "1 s", "1m 30s", "1d", "s", "1.2.3s", "1sec", "1e3s", "9999999h", "+"]
        {
            assert!(duration(text).is_err(), "{text}");
        }
        assert_eq!(offset("-1.5s"), Ok(-1_500_000_000));
        assert_eq!(write_duration(90_000_000_000), "1m30s");
        assert_eq!(write_duration(259_200_000_000_000), "72h0m0s");
        assert_eq!(write_duration(1_500_000), "1.5ms");
    }

    #[test]
    fn percentages_rates_sizes_and_drifts_parse() {
        assert_eq!(share("5%"), Ok(0.05));
        assert_eq!(share("0.05"), Ok(0.05));
        assert_eq!(share("0"), Ok(0.0));
        assert_eq!(share("100%"), Ok(1.0));
        for text in ["5", "1", "1.5", "101%", "-1%", "x", "%", "", "1e-3", "."] {
            assert!(share(text).is_err(), "{text}");
        }
        assert_eq!(rate("1mbit"), Ok(125_000));
        assert_eq!(rate("10MB/s"), Ok(10_000_000));
        assert_eq!(rate("1mbps"), Ok(1_000_000));
        assert_eq!(size("64KiB"), Ok(65_536));
        assert_eq!(size("1.5kB"), Ok(1_500));
        assert_eq!(drift("-20ppm"), Ok(-20_000));
        assert_eq!(drift("0.1%"), Ok(1_000_000));
        assert!(rate("7bit").is_err() && rate("5").is_err() && size("5").is_err());
    }

    proptest! {
        #[test]
        fn quantities_round_trip_through_text(
            nanos in 0..MAX_DURATION, part in 0.0..=1.0f64, bytes in 1..1u64 << 50, parts in -500_000_000i64..=500_000_000,
        ) {
            prop_assert_eq!(duration(&write_duration(nanos)), Ok(nanos));
            prop_assert_eq!(offset(&write_offset(-(nanos as i64))), Ok(-(nanos as i64)));
            prop_assert_eq!(rate(&write_rate(bytes)), Ok(bytes));
            prop_assert_eq!(size(&write_size(bytes)), Ok(bytes));
            prop_assert_eq!(drift(&write_drift(parts)), Ok(parts));
            if let Ok(read) = share(&format!("{part:.9}")) {
                prop_assert_eq!(share(&write_share(read)), Ok(read));
            }
        }
    }
}

//! The settings that tuning may change. Ranges expand to round values that an operator would write.

use wavetank_products::Product;
use wavetank_protocol::Config;
use wavetank_scenarios::{full_path, parse_duration, write_duration};

use crate::study::Knob;

/// Integer ranges narrower than this include every value.
const MAX_CONSECUTIVE: u64 = 24;
/// Number of steps in a range of percentages or decimals.
const LINEAR_STEPS: u64 = 10;
/// Round values in a decade, in hundredths: each a tenth to a third above the one before.
const PREFERRED_NUMBERS: [u64; 12] = [100, 125, 150, 200, 250, 300, 400, 500, 600, 700, 800, 900];

impl Knob {
    /// Parses `KEY=LO..HI`, choosing round values within the range. Also accepts the forms of
    /// [`Knob::parse_list`]: `KEY=V1,V2,...` and `KEY=LO..HI:STEP`.
    ///
    /// ```
    /// use wavetank::tune::Knob;
    /// let knob = Knob::parse("cluster.config.gossip_interval=100ms..500ms").unwrap();
    /// assert_eq!(knob.values, ["100ms", "125ms", "150ms", "200ms", "250ms", "300ms", "400ms", "500ms"]);
    /// ```
    ///
    /// # Errors
    ///
    /// Returns a message if the syntax or range is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        if let Some((path, range)) = text.split_once('=')
            && let Some((low, high)) = range.split_once("..")
            && !range.contains([',', ':'])
        {
            let (path, low, high) = (path.trim(), low.trim(), high.trim());
            if path.is_empty() {
                return Err(format!("`{text}`: missing key before `=`"));
            }
            let values =
                round_values(low, high).map_err(|why| format!("{path}: `{range}`: {why}"))?;
            return Ok(Self { path: full_path(path), values });
        }
        Self::parse_list(text)
    }

    /// The index of a value, or of the one nearest to it.
    pub(super) fn position_of(&self, value: &str) -> usize {
        if let Some(position) = self.values.iter().position(|v| v == value) {
            return position;
        }
        let Some(wanted) = as_number(value) else { return 0 };
        let distance = |v: &String| as_number(v).map_or(f64::INFINITY, |n| (n - wanted).abs());
        (0..self.values.len())
            .min_by(|a, b| distance(&self.values[*a]).total_cmp(&distance(&self.values[*b])))
            .unwrap_or(0)
    }
}

/// A value as a number, to compute distances.
pub(super) fn as_number(value: &str) -> Option<f64> {
    if let Ok(span) = parse_duration(value) {
        return Some(span as f64);
    }
    let digits = value.trim_end_matches('%').trim();
    digits.parse::<f64>().ok().filter(|n| n.is_finite())
}

/// Both ends of a range, and round values between them.
fn round_values(low: &str, high: &str) -> Result<Vec<String>, String> {
    const EXPECTED: &str =
        "expected LO..HI with two integers, durations or percentages, such as 100ms..1s";
    if let (Ok(a), Ok(b)) = (low.parse::<u64>(), high.parse::<u64>()) {
        ordered(a, b)?;
        if b - a < MAX_CONSECUTIVE {
            return Ok((a..=b).map(|n| n.to_string()).collect());
        }
        return Ok(preferred_numbers(a, b).iter().map(ToString::to_string).collect());
    }
    if let (Some(a), Some(b)) = (low.strip_suffix('%'), high.strip_suffix('%')) {
        return linear(a, b, "%").ok_or_else(|| EXPECTED.to_owned());
    }
    if let (Ok(a), Ok(b)) = (parse_duration(low), parse_duration(high)) {
        ordered(a, b)?;
        if a == 0 {
            return Err(
                "a duration range cannot start at 0; list the values instead, such as 0s,100ms,..."
                    .to_owned(),
            );
        }
        return Ok(preferred_numbers(a, b).into_iter().map(write_duration).collect());
    }
    linear(low, high, "").ok_or_else(|| EXPECTED.to_owned())
}

fn ordered(low: u64, high: u64) -> Result<(), String> {
    if low < high {
        Ok(())
    } else {
        Err("the start of the range must be less than its end".to_owned())
    }
}

/// Returns both ends and the preferred numbers between them that are at least 8% from each end.
fn preferred_numbers(low: u64, high: u64) -> Vec<u64> {
    let mut values = vec![low];
    let mut decade: u128 = 1;
    while decade <= u128::from(high) {
        for step in PREFERRED_NUMBERS {
            let value = decade * u128::from(step) / 100;
            let apart = |end: u64| {
                let (a, b) = (value.min(u128::from(end)), value.max(u128::from(end)));
                b * 100 >= a * 108
            };
            let exact = (decade * u128::from(step)).is_multiple_of(100);
            if exact
                && value > u128::from(low)
                && value < u128::from(high)
                && apart(low)
                && apart(high)
            {
                values.push(value as u64);
            }
        }
        decade *= 10;
    }
    values.push(high);
    values
}

/// Evenly spaced decimals.
fn linear(low: &str, high: &str, unit: &str) -> Option<Vec<String>> {
    let (a, b) = (low.trim().parse::<f64>().ok()?, high.trim().parse::<f64>().ok()?);
    if !(a.is_finite() && b.is_finite() && a < b) {
        return None;
    }
    let value = |i: u64| {
        // Rounded to six decimals, to hide the error of binary fractions.
        let exact = a + (b - a) * i as f64 / LINEAR_STEPS as f64;
        let rounded = (exact * 1e6).round() / 1e6;
        format!("{rounded}{unit}")
    };
    Some((0..=LINEAR_STEPS).map(value).collect())
}

/// Returns a product's tunable gossip settings, with ranges around the values in `config`.
/// Intervals range from a quarter to four times the current value, and most counts start at 1.
///
/// # Errors
///
/// Returns an error if the product has no tunable settings.
pub fn knobs_of(product: Product, config: &Config) -> Result<Vec<Knob>, String> {
    let names: &[&str] = match product {
        Product::Consul => &[
            "gossip_interval",
            "gossip_nodes",
            "probe_interval",
            "probe_timeout",
            "retransmit_mult",
            "suspicion_mult",
        ],
        Product::Dskit => {
            &["gossip_interval", "gossip_nodes", "retransmit_mult", "push_pull_interval"]
        }
        Product::Alertmanager => &[
            "gossip_interval",
            "probe_interval",
            "probe_timeout",
            "push_pull_interval",
            "peer_timeout",
        ],
        Product::Memberlist => &[
            "gossip_interval",
            "gossip_nodes",
            "probe_interval",
            "probe_timeout",
            "retransmit_mult",
            "suspicion_mult",
            "suspicion_max_timeout_mult",
            "indirect_checks",
        ],
        Product::Serf => {
            let values = ["serf-lan", "serf-wan", "serf-local"].map(str::to_owned).to_vec();
            return Ok(vec![Knob { path: "preset".to_owned(), values }]);
        }
        Product::Nomad => {
            return Err("nothing to tune: Nomad does not expose gossip tuning".to_owned());
        }
        Product::Docker => {
            return Err(
                "nothing to tune: Docker exposes no gossip settings except the packet size"
                    .to_owned(),
            );
        }
    };
    Ok(names.iter().filter_map(|name| knob_around(name, config)).collect())
}

/// A knob with values around the current one.
fn knob_around(name: &str, config: &Config) -> Option<Knob> {
    let span = |now: u64| {
        let values = preferred_numbers((now / 4).max(1_000_000), (now * 4).max(8_000_000));
        // The current value is always in the list.
        let mut values: Vec<u64> = values.into_iter().chain([now]).collect();
        values.sort_unstable();
        values.dedup();
        values.into_iter().map(write_duration).collect::<Vec<String>>()
    };
    let count = |now: u32, most: u32| {
        (1..=most.max(now + 2)).map(|n| n.to_string()).collect::<Vec<String>>()
    };
    let values = match name {
        "gossip_interval" => span(config.gossip_interval),
        "probe_interval" => span(config.probe_interval),
        "probe_timeout" => span(config.probe_timeout),
        "push_pull_interval" => span(config.push_pull_interval),
        "peer_timeout" => span(config.app?.peer_timeout),
        "gossip_nodes" => count(config.gossip_nodes, 6),
        "retransmit_mult" => count(config.retransmit_mult, 8),
        // Values below 3 disable suspicion confirmations, so they must be requested explicitly.
        "suspicion_mult" => {
            let least = config.suspicion_mult.clamp(1, 3) as usize;
            count(config.suspicion_mult, 8).split_off(least - 1)
        }
        "suspicion_max_timeout_mult" => count(config.suspicion_max_timeout_mult, 8),
        "indirect_checks" => count(config.indirect_checks, 5),
        _ => return None,
    };
    Some(Knob { path: format!("cluster.config.{name}"), values })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_become_lists_of_round_values() {
        for (text, wanted) in [
            ("k=1..5", "1 2 3 4 5"),
            ("k=10..200", "10 15 20 25 30 40 50 60 70 80 90 100 125 150 200"),
            ("k=0%..5%", "0% 0.5% 1% 1.5% 2% 2.5% 3% 3.5% 4% 4.5% 5%"),
            ("k=150ms..1s", "150ms 200ms 250ms 300ms 400ms 500ms 600ms 700ms 800ms 900ms 1s"),
            ("k=a,b", "a b"),
            ("k=1s..3s:1s", "1s 2s 3s"),
        ] {
            assert_eq!(Knob::parse(text).expect(text).values.join(" "), wanted, "{text}");
        }
        // A setting without a path belongs to the cluster; `nodes` is a key of the scenario.
        for (text, wanted) in
            [("gossip_nodes=1..3", "cluster.config.gossip_nodes"), ("nodes=3..5", "nodes")]
        {
            assert_eq!(Knob::parse(text).expect(text).path, wanted);
        }
    }

    #[test]
    fn invalid_ranges_are_explained() {
        for (text, wanted) in [
            ("k=5..1", "less than its end"),
            ("k=0s..1s", "cannot start at 0"),
            ("k=1s..x", "expected LO..HI"),
            ("=1..2", "missing key"),
        ] {
            let error = Knob::parse(text).expect_err(text);
            assert!(error.contains(wanted), "{text}: {error}");
        }
    }

    #[test]
    fn the_current_value_is_in_the_list() {
        let config = Config::wan();
        for knob in knobs_of(Product::Consul, &config).expect("Consul has knobs") {
            let now = match knob.path.rsplit('.').next() {
                Some("gossip_interval") => write_duration(config.gossip_interval),
                Some("probe_timeout") => write_duration(config.probe_timeout),
                Some("suspicion_mult") => config.suspicion_mult.to_string(),
                _ => continue,
            };
            assert_eq!(knob.values[knob.position_of(&now)], now, "{}", knob.path);
        }
        assert!(knobs_of(Product::Nomad, &config).is_err());
    }

    #[test]
    fn the_wait_for_other_alertmanagers_is_searched() {
        let preset = wavetank_scenarios::presets::get("alertmanager").expect("a preset");
        let knobs = knobs_of(Product::Alertmanager, &preset.config).expect("knobs");
        let knob = knobs.iter().find(|k| k.path.ends_with(".peer_timeout")).expect("its knob");
        assert!(["15s", "1m0s"].iter().all(|value| knob.values.iter().any(|v| v == value)));
    }
}

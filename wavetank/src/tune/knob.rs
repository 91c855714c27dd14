//! The settings that tuning may change. Ranges expand to round values that an operator would write.

use wavetank_config_files::Product;
use wavetank_config_files::setting_path;
use wavetank_protocol::time::{MINUTE, SECOND};
use wavetank_scenarios::{
    CheckedScenario, nearest, parse_duration, server_setting, server_setting_maximum,
    write_duration,
};
use wavetank_sim_core::metrics::{Component, Metric, Topic};

use crate::{compare::preset_settings, study::Knob};

/// Integer ranges narrower than this include every value.
const MAX_CONSECUTIVE: u64 = 24;
/// Number of steps in a range of percentages or decimals.
const LINEAR_STEPS: u64 = 10;
/// Round values in a decade, in hundredths: each a tenth to a third above the one before.
const PREFERRED_NUMBERS: [u64; 12] = [100, 125, 150, 200, 250, 300, 400, 500, 600, 700, 800, 900];

impl Knob {
    /// Parses `KEY=LO..HI`, choosing round values within the range. Also accepts the forms of
    /// [`Knob::parse_list`]: `KEY=V1,V2,...` and `KEY=LO..HI:STEP`. A bare `KEY` has no values
    /// until [`Knob::with_default_range`] adds them.
    ///
    /// ```
    /// use wavetank::tune::Knob;
    /// let knob = Knob::parse("cluster.config.gossip_interval=100ms..500ms").unwrap();
    /// assert_eq!(knob.values, ["100ms", "125ms", "150ms", "200ms", "250ms", "300ms", "400ms",
    /// "500ms"]);
    /// ```
    ///
    /// # Errors
    ///
    /// Returns a message if the syntax or range is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        if !text.contains('=') && !text.trim().is_empty() {
            return Ok(Self { path: setting_path(text.trim()), values: Vec::new() });
        }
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
            return Ok(Self { path: setting_path(path), values });
        }
        Self::parse_list(text)
    }

    /// Gives a knob without values a range around its value in the scenario: a quarter to four
    /// times a duration, or 1 to twice a count. The range always reaches the product's default.
    ///
    /// # Errors
    ///
    /// Returns a message if the key is unknown or has no default range.
    pub fn with_default_range(mut self, scenario: &CheckedScenario) -> Result<Self, String> {
        if !self.values.is_empty() {
            return Ok(self);
        }
        let (settings, name) =
            (scenario.settings(), self.path.rsplit('.').next().unwrap_or_default());
        let Some(current) = current_value(&settings, &self.path) else {
            let names = settings.iter().filter_map(|(key, _)| {
                key.strip_prefix("cluster.config.").or_else(|| server_setting(key))
            });
            let hint = nearest(name, names).map(|near| format!("did you mean `{near}`?"));
            let hint = hint.unwrap_or_else(|| format!("give a range, as in --vary {name}=LO..HI"));
            return Err(format!("--vary {name}: the scenario has no such setting; {hint}"));
        };
        let default = self.default_value(scenario).and_then(|value| as_number(&value));
        self.values = match (current.parse::<u64>(), parse_duration(&current)) {
            (Ok(now @ 1..=1_000_000), _) => {
                // Values below 3 disable suspicion confirmations, so they must be asked for.
                let least = if name == "suspicion_mult" { now.min(3) } else { 1 };
                let most = server_setting_maximum(&self.path).unwrap_or(u64::MAX);
                let high = (2 * now).max(6).max(default.unwrap_or(0.0) as u64).min(most);
                round_values(&least.to_string(), &high.to_string())?
            }
            (_, Ok(now @ 1..)) => {
                let default = default.map(|ns| ns as u64).filter(|ns| *ns > 0).unwrap_or(now);
                let high = now.saturating_mul(4).max(default).max(8_000_000);
                let values = preferred_numbers((now / 4).min(default).max(1_000_000), high);
                values.into_iter().map(write_duration).collect()
            }
            _ => {
                return Err(format!(
                    "--vary {name}: there is no default range around `{current}`; list the values, \
                     as in --vary {name}=A,B"
                ));
            }
        };
        Ok(self)
    }

    /// Returns the preset's value, if the knob is a gossip setting.
    fn default_value(&self, scenario: &CheckedScenario) -> Option<String> {
        let settings = preset_settings(Some(scenario.preset.name.to_owned()));
        let (_, name) = self.path.split_once(".config.")?;
        current_value(&settings, &format!("cluster.config.{name}"))
    }

    /// Returns the index of the value that is closest to the product's default, without passing it
    /// on the way from the index `current`.
    pub(super) fn toward_default(&self, current: usize, scenario: &CheckedScenario) -> usize {
        let default = self.default_value(scenario).and_then(|value| as_number(&value));
        let (Some(default), Some(now)) = (default, self.number(current)) else { return current };
        let between = |i: &usize| {
            self.number(*i).is_some_and(|v| (default.min(now)..=default.max(now)).contains(&v))
        };
        self.closest((0..self.values.len()).filter(between), default).unwrap_or(current)
    }

    /// Returns the one of the indices whose value is closest to a number.
    pub(super) fn closest(&self, among: impl Iterator<Item = usize>, to: f64) -> Option<usize> {
        let distances = among.filter_map(|i| Some(((self.number(i)? - to).abs(), i)));
        distances.min_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, index)| index)
    }

    /// Returns the value at an index as a number.
    pub(super) fn number(&self, index: usize) -> Option<f64> {
        as_number(&self.values[index])
    }

    /// Returns the index of a value, inserting it in numeric order if it is missing.
    pub(super) fn include(&mut self, value: &str) -> usize {
        // The same value may be written in several ways, such as `1s` and `1000ms`.
        let number = as_number(value);
        let is_same =
            |other: &String| other == value || number.is_some() && as_number(other) == number;
        self.values.iter().position(is_same).unwrap_or_else(|| {
            let index = self.values.iter().take_while(|other| as_number(other) < number).count();
            self.values.insert(index, value.to_owned());
            index
        })
    }
}

/// A value as a number, to compute distances.
fn as_number(value: &str) -> Option<f64> {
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

/// Returns a product's tunable gossip settings that are enabled in the scenario, with their
/// default ranges.
///
/// # Errors
///
/// Returns an error if the product has no tunable settings.
pub fn knobs_of(product: Product, scenario: &CheckedScenario) -> Result<Vec<Knob>, String> {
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
    let knobs = names.iter().map(|name| Knob::parse(name)?.with_default_range(scenario));
    Ok(knobs.filter_map(Result::ok).collect())
}

/// Returns the settings that affect any of the metrics, with their default ranges. Without metrics,
/// these are the product's gossip settings.
///
/// # Errors
///
/// Returns an error if the product exposes no such setting.
pub fn knobs_for(
    metrics: &[&Metric],
    product: Product,
    scenario: &CheckedScenario,
) -> Result<Vec<Knob>, String> {
    let mut knobs = Vec::new();
    let mut needs_gossip = metrics.is_empty();
    for metric in metrics {
        let names: &[&str] = match metric.topic {
            Topic::Writes | Topic::Leadership => &["raft_multiplier"],
            Topic::FailureTolerance => &["raft_multiplier", "server_stabilization_time"],
            Topic::DownClients | Topic::ClientDetection => {
                &["heartbeat_grace", "min_heartbeat_ttl"]
            }
            Topic::UnhealthyInstances | Topic::QuorumLoss => {
                &["heartbeat_period", "heartbeat_timeout"]
            }
            _ => &[],
        };
        let named = names.iter().map(|name| Knob::parse(name)?.with_default_range(scenario));
        let own: Vec<Knob> = named.flatten().chain(application_knobs(metric, scenario)).collect();
        needs_gossip |= own.is_empty() || metric.component == Component::Ring;
        for knob in own {
            knobs.extend(Some(knob).filter(|knob| !knobs.contains(knob)));
        }
    }
    if needs_gossip {
        match knobs_of(product, scenario) {
            Ok(gossip) => {
                let overridden = group_knobs(&gossip, scenario);
                knobs.extend(gossip.into_iter().chain(overridden));
            }
            Err(why) if knobs.is_empty() => return Err(why),
            Err(_) => {}
        }
    }
    // The wait between Alertmanager's peers is not a gossip setting.
    let topics = [
        Topic::NotificationTime,
        Topic::Duplicates,
        Topic::MissedNotifications,
        Topic::IgnoredSilences,
    ];
    if !metrics.iter().any(|metric| topics.contains(&metric.topic)) {
        knobs.retain(|knob| !knob.path.ends_with(".peer_timeout"));
    }
    Ok(knobs)
}

/// Returns a knob for each group that overrides the setting of one of the cluster's knobs.
fn group_knobs(knobs: &[Knob], scenario: &CheckedScenario) -> Vec<Knob> {
    let is_override = |path: &String| {
        let own = path.strip_prefix("cluster.groups.").and_then(|rest| rest.split_once('.'));
        own.is_some_and(|(_, key)| knobs.iter().any(|knob| knob.path == format!("cluster.{key}")))
    };
    let paths = scenario.settings().into_iter().map(|(path, _)| path).filter(is_override);
    paths.flat_map(|path| Knob { path, values: Vec::new() }.with_default_range(scenario)).collect()
}

/// Returns the settings of Consul's checks, DNS cache and locks that affect a metric and are
/// enabled in the scenario, with their default ranges.
fn application_knobs(metric: &Metric, scenario: &CheckedScenario) -> Vec<Knob> {
    let [has_dns, has_locks] = [Component::Dns, Component::Locks].map(|c| metric.component == c);
    let (settings, mut knobs) = (scenario.settings(), Vec::new());
    let dns_ttl = current_value(&settings, "dns.ttl");
    for (path, value) in settings {
        let (is_meant, minimum, maximum) = match path.split('.').collect::<Vec<_>>()[..] {
            ["dns", "ttl"] | ["services", _, "check", "timeout"] => (has_dns, 0, u64::MAX),
            ["services", _, "dns_ttl"] => (has_dns && dns_ttl != Some(value), 0, u64::MAX),
            ["services", _, "check", "interval" | "ttl"] => (has_dns, SECOND, u64::MAX),
            ["locks", _, "ttl"] => (has_locks, 10 * SECOND, u64::MAX),
            ["locks", _, "lock_delay"] => (has_locks, 0, MINUTE),
            ["locks", _, "retry_interval" | "renew_timeout"] => (has_locks, 0, u64::MAX),
            _ => continue,
        };
        if is_meant
            && let Ok(mut knob) = (Knob { path, values: Vec::new() }).with_default_range(scenario)
        {
            // Consul rejects or clamps other values, and DNS and Patroni count in whole seconds.
            let is_valid = |v: u64| (minimum..=maximum).contains(&v) && v.is_multiple_of(SECOND);
            knob.values.retain(|value| parse_duration(value).is_ok_and(is_valid));
            knobs.extend(Some(knob).filter(|knob| !knob.values.is_empty()));
        }
    }
    knobs
}

/// Returns the value of a knob's key among a scenario's settings.
pub(super) fn current_value(settings: &[(String, String)], path: &str) -> Option<String> {
    let path = match path {
        "preset" => "cluster.preset",
        "nodes" => "cluster.nodes",
        path => path,
    };
    let value_of = |path: &str| {
        let name = server_setting(path).filter(|name| *name == path);
        let is_meant = |key: &str| key == path || name.is_some() && server_setting(key) == name;
        settings.iter().find(|(key, _)| is_meant(key)).map(|(_, value)| value.clone())
    };
    // A group inherits unset values from the cluster.
    let inherited = || {
        let (_, key) = path.strip_prefix("cluster.groups.")?.split_once('.')?;
        value_of(&format!("cluster.{key}"))
    };
    value_of(path).or_else(inherited)
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::metrics;

    use super::*;

    #[test]
    fn a_goal_selects_the_settings_that_affect_it() {
        let text = "version: 1\nname: k\nduration: 1m\ndns: {ttl: 5s}\nlocks: {job: {nodes: clients}}\n\
                    cluster: {preset: consul-lan, nodes: 5, consul: {servers: 3}}\n\
                    services: {web: {nodes: clients, check: {interval: 2s}}}\n";
        let checked = crate::Scenario::parse(text).expect("valid").check().expect("valid");
        for (metric, wanted, unwanted) in [
            (&metrics::DNS_STALE_TIME, "dns.ttl", "locks.job.ttl"),
            (&metrics::LOCKS_FAILOVER_TIME, "locks.job.lock_delay", "dns.ttl"),
            (&metrics::WRITES_OUTAGE, "raft_multiplier", "cluster.config.gossip_nodes"),
            (&metrics::DETECTION_ALL, "cluster.config.probe_interval", "raft_multiplier"),
        ] {
            let knobs = knobs_for(&[metric], Product::Consul, &checked).expect("settings");
            let has = |path| knobs.iter().any(|knob| knob.path == path);
            assert!(has(wanted) && !has(unwanted), "{}: {knobs:?}", metric.name);
        }
        let locks = application_knobs(&metrics::LOCKS_FAILOVER_TIME, &checked);
        assert!(locks.iter().flat_map(|knob| &knob.values).all(|value| !value.contains("ms")));
    }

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
    fn a_bare_key_gets_a_range_around_its_current_value() {
        let text = "version: 1\nname: x\nduration: 1s\ncluster: {preset: consul-wan, nodes: 6}\n";
        let checked = crate::Scenario::raw("x", text).check().expect("valid");
        let range =
            |key| Knob::parse(key)?.with_default_range(&checked).map(|k| k.values.join(" "));
        assert_eq!(range("SuspicionMult").as_deref(), Ok("3 4 5 6 7 8 9 10 11 12"));
        assert!(
            range("gossip_interval")
                .is_ok_and(|all| all.starts_with("125ms") && all.ends_with("2s"))
        );
        assert!(range("gossip_intervl").is_err_and(|why| why.contains("did you mean")));
        assert!(range("disable_tcp_pings").is_err_and(|why| why.contains("no default range")));
        assert!(knobs_of(Product::Nomad, &checked).is_err());
    }

    #[test]
    fn the_current_value_is_included_in_order() {
        let mut knob = Knob::new("k", ["500ms", "2s"]);
        assert_eq!([knob.include("2000ms"), knob.include("1s")], [1, 1]);
        assert_eq!(knob.values, ["500ms", "1s", "2s"]);
    }
}

//! Formats results as an 80-column table or as JSON.
//!
//! A ratio compares the times of two subjects for the same case and cluster size.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::floor::EVENTS_PER_SECOND;

/// One measured time.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// The subject, such as `floor`, `foca` or `wavetank`.
    pub subject: &'static str,
    /// The workload, such as `steady` or `killed`.
    pub case: &'static str,
    /// Number of nodes.
    pub nodes: u32,
    /// Wall seconds per simulated second.
    pub wall: f64,
}

impl Measurement {
    /// Returns the wall time per node per simulated second, in nanoseconds.
    pub fn per_node(&self) -> f64 {
        self.wall * 1e9 / f64::from(self.nodes)
    }

    /// Returns the wall time per event in nanoseconds, or `None` if the number of events varies.
    pub fn per_event(&self) -> Option<f64> {
        let is_fixed = (self.subject, self.case) == ("floor", "steady");
        is_fixed.then(|| self.per_node() / EVENTS_PER_SECOND as f64)
    }

    fn json(&self) -> Value {
        json!({
            "subject": self.subject,
            "case": self.case,
            "nodes": self.nodes,
            "wall_seconds_per_second": self.wall,
            "ns_per_node_second": self.per_node(),
            "ns_per_event": self.per_event(),
        })
    }
}

/// A ratio's name, case, number of nodes and value.
type Ratio = (String, &'static str, u32, f64);

/// The pairs of subjects that are compared; the time of the first is divided by that of the second.
const RATIOS: &[(&str, &str)] =
    &[("wavetank", "floor"), ("foca", "wavetank"), ("serf", "swim"), ("1 thread", "2 threads")];

fn ratios(measurements: &[Measurement]) -> Vec<Ratio> {
    let mut ratios = Vec::new();
    for one in measurements {
        for other in measurements.iter().filter(|f| (f.case, f.nodes) == (one.case, one.nodes)) {
            if RATIOS.contains(&(one.subject, other.subject)) {
                let name = format!("{} / {}", one.subject, other.subject);
                ratios.push((name, one.case, one.nodes, one.wall / other.wall));
            }
        }
    }
    ratios
}

/// Formats the measurements and ratios as a table.
pub fn table(measurements: &[Measurement]) -> String {
    let mut out = format!(
        "{:<11}{:<7}{:>10}{:>18}{:>18}{:>12}\n",
        "subject", "case", "nodes", "ms/second", "ns/node-second", "ns/event"
    );
    for measurement in measurements {
        let event = measurement.per_event().map_or_else(|| "-".to_owned(), |ns| format!("{ns:.1}"));
        writeln!(
            out,
            "{:<11}{:<7}{:>10}{:>18.3}{:>18.1}{event:>12}",
            measurement.subject,
            measurement.case,
            measurement.nodes,
            measurement.wall * 1e3,
            measurement.per_node(),
        )
        .expect("writing to a string");
    }
    let ratios = ratios(measurements);
    if !ratios.is_empty() {
        writeln!(out, "\n{:<28}{:<8}{:>10}{:>12}", "ratio", "case", "nodes", "value")
            .expect("writing to a string");
    }
    for (name, case, nodes, value) in ratios {
        writeln!(out, "{name:<28}{case:<8}{nodes:>10}{value:>12.2}").expect("writing to a string");
    }
    out
}

/// Formats the measurements and ratios as JSON.
pub fn json(measurements: &[Measurement]) -> Value {
    let ratio = |(name, case, nodes, value): &Ratio| json!({"ratio": name, "case": case, "nodes": nodes, "value": value});
    json!({
        "measurements": measurements.iter().map(Measurement::json).collect::<Vec<_>>(),
        "ratios": ratios(measurements).iter().map(ratio).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measurement(subject: &'static str, nodes: u32, wall: f64) -> Measurement {
        Measurement { subject, case: "steady", nodes, wall }
    }

    #[test]
    fn only_measured_subjects_are_printed() {
        let alone = [measurement("floor", 1000, 8e-5), measurement("foca", 1000, 5e-3)];
        let text = table(&alone);
        assert!(text.contains("80.0        20.0"), "{text}");
        assert!(!text.contains("ratio"));
        assert_eq!(json(&alone)["ratios"], json!([]));
    }

    #[test]
    fn ratios_are_computed_for_the_listed_pairs() {
        let measurements = [
            measurement("floor", 10, 1.0),
            measurement("foca", 10, 12.0),
            measurement("wavetank", 10, 4.0),
        ];
        let values: Vec<_> = ratios(&measurements).into_iter().map(|r| (r.0, r.3)).collect();
        let expected = [("foca / wavetank", 3.0), ("wavetank / floor", 4.0)];
        assert_eq!(values, expected.map(|(name, value)| (name.to_owned(), value)));
    }

    #[test]
    fn lines_fit_80_columns() {
        let text = table(&[
            measurement("wavetank", 1_000_000, 123.4),
            measurement("floor", 1_000_000, 1e3),
        ]);
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
    }
}

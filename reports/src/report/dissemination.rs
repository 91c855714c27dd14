//! Dissemination curves: the fraction of nodes that a message has reached over time, for one or
//! more settings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wavetank_protocol::Nanos;

use super::{GroupedSamples, Report, Run, RunCurve};
use crate::stats::quantile;

/// The name of the CSV file in a results directory.
pub const CSV_FILE: &str = "dissemination.csv";
/// The first line of the CSV file.
pub const CSV_HEADER: &str = "setting,message,time_ns,reached,reached_p10,reached_p90";

/// The curve name, the noun and the metric prefix of each kind of message. The first kind that a run
/// has is plotted.
pub(crate) const MESSAGES: [(&str, &str, &str); 7] = [
    ("silence", "silence", "silences"),
    ("ring", "ring change", "ring"),
    ("endpoint", "container", "endpoints"),
    ("broadcast", "broadcast", "broadcast"),
    ("dissemination", "update", "dissemination"),
    ("event", "user event", "event"),
    ("query", "query", "query"),
];
/// The significant bits of a delay that are kept, which gives an error of at most 3%.
const DELAY_BITS: u32 = 6;

/// How long each message of one run took to reach each of its recipients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delays {
    /// The noun for the messages, such as `update`.
    pub message: String,
    /// The delays in nanoseconds, rounded up. Deliveries that never happened are missing.
    pub times: GroupedSamples,
    /// For each message, the longest pause between two deliveries. If some node never received the
    /// message, also the time of its last delivery since the start of the run.
    #[serde(default)]
    pub pauses: Vec<(Nanos, Option<Nanos>)>,
}

impl Delays {
    /// Pools the named curves of one run. Returns `None` if it has no dissemination curve.
    pub fn new<'a>(curves: impl Iterator<Item = (&'a str, &'a RunCurve)> + Clone) -> Option<Self> {
        let has = |kind: &str| curves.clone().any(|(name, _)| name == kind);
        let (kind, noun, _) = MESSAGES.into_iter().find(|(kind, ..)| has(kind))?;
        let (mut counts, mut missing) = (BTreeMap::<Nanos, u64>::new(), 0);
        let mut pauses = Vec::new();
        for (_, curve) in curves.filter(|(name, _)| *name == kind) {
            // The sender has its own message.
            let (mut reached, mut last, mut pause) = (1, 0, 0);
            for &(time, count) in &curve.points {
                let step = 1 << (Nanos::BITS - time.leading_zeros()).saturating_sub(DELAY_BITS);
                let more = (count as u64).saturating_sub(reached);
                *counts.entry(time.div_ceil(step).saturating_mul(step)).or_default() += more;
                reached += more;
                if more > 0 {
                    (pause, last) = (pause.max(time.saturating_sub(last)), time);
                }
            }
            missing += curve.members.saturating_sub(reached);
            let stuck = (reached < curve.members).then_some(curve.at_ns.saturating_add(last));
            pauses.extend((curve.members > 1).then_some((pause, stuck)));
        }
        let values = counts.into_iter().filter(|(_, count)| *count > 0).collect();
        Some(Self { message: noun.to_owned(), times: GroupedSamples { missing, values }, pauses })
    }

    /// Returns the number of deliveries up to `time`, and the number that were expected.
    fn reached(&self, time: Nanos) -> [f64; 2] {
        let counts = |until| self.times.values.iter().take_while(move |(at, _)| *at <= until);
        let [reached, all] =
            [time, Nanos::MAX].map(|until| counts(until).map(|v| v.1).sum::<u64>());
        [reached as f64, (all + self.times.missing) as f64]
    }
}

/// A step of a curve.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Point {
    /// The time since the message was sent, in nanoseconds.
    pub time_ns: Nanos,
    /// The fraction of nodes reached by then, over all messages of all runs.
    pub reached: f64,
    /// The 10th and 90th percentile of that fraction among the runs.
    pub band: [f64; 2],
}

/// The dissemination curve of one setting.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Curve {
    /// The name of the setting.
    pub label: String,
    /// The steps in ascending order. There is at least one.
    pub points: Vec<Point>,
}

/// The dissemination curves of several settings.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Curves {
    /// The noun for the messages, such as `update`.
    pub message: String,
    /// One curve per setting that has data. There is at least one.
    pub curves: Vec<Curve>,
}

impl Curves {
    /// Builds the curves of labeled reports. Returns `None` if no message spread in any of them.
    pub fn new<'a>(reports: impl IntoIterator<Item = (String, &'a Report)>) -> Option<Self> {
        let of = |report| delays(report).into_iter().map(|run| run.1).collect::<Vec<_>>();
        let all: Vec<_> = reports.into_iter().map(|(label, report)| (label, of(report))).collect();
        let has = |noun: &str| all.iter().flat_map(|(_, runs)| runs).any(|run| run.message == noun);
        let (_, message, _) = MESSAGES.into_iter().find(|(_, noun, _)| has(noun))?;
        let curves = all.into_iter().filter_map(|(label, mut runs)| {
            runs.retain(|run| run.message == message && run.reached(0)[1] > 0.0);
            (!runs.is_empty()).then(|| Curve { label, points: points(&runs) })
        });
        let curves: Vec<Curve> = curves.collect();
        (!curves.is_empty()).then(|| Self { message: message.to_owned(), curves })
    }

    /// Parses the output of [`Self::csv`].
    ///
    /// # Errors
    ///
    /// Returns the number of the first invalid line, starting at 1.
    pub fn from_csv(text: &str) -> Result<Self, usize> {
        let mut lines = text.lines().zip(1_usize..);
        lines.next().filter(|(header, _)| *header == CSV_HEADER).ok_or(1_usize)?;
        let mut found = Self { message: String::new(), curves: Vec::new() };
        for (line, number) in lines {
            let (label, message, point) = parse_row(line).ok_or(number)?;
            message.clone_into(&mut found.message);
            match found.curves.last_mut().filter(|curve| curve.label == label) {
                Some(curve) => curve.points.push(point),
                None => found.curves.push(Curve { label, points: vec![point] }),
            }
        }
        if found.curves.is_empty() { Err(2) } else { Ok(found) }
    }
}

impl Report {
    /// Returns the dissemination curve of this report, or `None` if no message spread.
    pub fn dissemination(&self) -> Option<Curves> {
        Curves::new([(self.scenario.name.clone(), self)])
    }

    /// Returns the fraction of messages whose gossip died out before it reached all nodes. A node
    /// sends a message a limited number of times, so gossip has ended once no node has received it
    /// for `silence`.
    pub(crate) fn stalled(&self, message: &str, silence: Nanos) -> f64 {
        let (mut stalled, mut all) = (0_u32, 0_u32);
        for (run, delays) in delays(self).iter().filter(|(_, delays)| delays.message == message) {
            for &(pause, stuck) in &delays.pauses {
                let open = stuck.map_or(0, |last| run.simulated_ns.saturating_sub(last));
                stalled += u32::from(pause.max(open) > silence);
                all += 1;
            }
        }
        f64::from(stalled) / f64::from(all.max(1))
    }
}

/// Parses a CSV row into the setting, the message noun and the step.
fn parse_row(line: &str) -> Option<(String, &str, Point)> {
    // Only the setting can contain a comma.
    let [high, low, reached, time, message, label] = line.rsplitn(6, ',').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let fraction = |text: &str| text.parse().ok().filter(|value| (0.0..=1.0).contains(value));
    let band = [fraction(low)?, fraction(high)?];
    let point = Point { time_ns: time.parse().ok()?, reached: fraction(reached)?, band };
    let quoted = label.strip_prefix('"').and_then(|label| label.strip_suffix('"'));
    Some((quoted.unwrap_or(label).replace("\"\"", "\""), message, point))
}

/// Returns the delays of each run that has any.
fn delays(report: &Report) -> Vec<(&Run, Delays)> {
    let mut by_seed: BTreeMap<u64, Vec<(&str, &RunCurve)>> = BTreeMap::new();
    for (name, curves) in &report.curves {
        for curve in curves {
            by_seed.entry(curve.seed).or_default().push((name, curve));
        }
    }
    let of_curves = |seed| Delays::new(by_seed.get(&seed)?.iter().copied());
    report
        .runs
        .iter()
        .filter_map(|run| Some((run, run.delays.clone().or_else(|| of_curves(run.seed))?)))
        .collect()
}

/// Pools runs into the steps of a curve.
fn points(runs: &[Delays]) -> Vec<Point> {
    let times = runs.iter().flat_map(|run| &run.times.values).map(|(time, _)| *time);
    let mut times: Vec<Nanos> = times.chain([0]).collect();
    times.sort_unstable();
    times.dedup();
    let point = |time_ns| {
        let counts: Vec<[f64; 2]> = runs.iter().map(|run| run.reached(time_ns)).collect();
        let mut fractions: Vec<f64> = counts.iter().map(|[reached, all]| reached / all).collect();
        fractions.sort_unstable_by(f64::total_cmp);
        let [reached, all] = [0, 1].map(|i| counts.iter().map(|count| count[i]).sum::<f64>());
        Point { time_ns, reached: reached / all, band: [0.1, 0.9].map(|q| quantile(&fractions, q)) }
    };
    times.into_iter().map(point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{RunWithCurves, ScenarioInfo};

    /// Returns a run in which an update for 4 other nodes reaches them at these times.
    fn report(times: &[Nanos]) -> Report {
        let points = [0].iter().chain(times).zip(1..).map(|(&at, n)| (at, f64::from(n))).collect();
        let (occurrence, subject) = ("update-1".to_owned(), "a".to_owned());
        let curve = RunCurve { occurrence, subject, at_ns: 0, seed: 0, members: 5, points };
        let curves = vec![("dissemination".to_owned(), curve)];
        let runs =
            vec![RunWithCurves { run: Run { simulated_ns: 1000, ..Run::default() }, curves }];
        Report::pool(ScenarioInfo::default(), runs, &[])
    }

    #[test]
    fn only_a_pause_shows_that_gossip_died_out() {
        let stalled = |times: &[Nanos]| report(times).stalled("update", 300);
        assert_eq!(stalled(&[200, 400, 600, 800]), 0.0, "slow gossip");
        assert_eq!(stalled(&[10, 20, 30, 400]), 1.0, "a late node");
        assert_eq!(stalled(&[10, 20, 30]), 1.0, "a node that still waits");
        assert_eq!(stalled(&[300, 600, 900]), 0.0, "the run ended during gossip");
    }

    #[test]
    fn nodes_that_are_never_reached_stay_in_the_tail() {
        let (all, some) = (report(&[1 << 20, 1 << 21, 1 << 22, 1 << 36]), report(&[1 << 20]));
        let labeled = [("a, \"b\"".to_owned(), &all), ("c".to_owned(), &some)];
        let curves = Curves::new(labeled).expect("the reports have curves");
        let reached = |curve: &Curve| curve.points.iter().map(|p| p.reached).collect::<Vec<_>>();
        assert_eq!(reached(&curves.curves[0]), [0.0, 0.25, 0.5, 0.75, 1.0]);
        assert_eq!(reached(&curves.curves[1]), [0.0, 0.25]);
        assert_eq!(Curves::from_csv(&curves.csv()), Ok(curves));
        assert_eq!(Curves::from_csv(&format!("{CSV_HEADER}\na,update,5,2,0,1")), Err(2));
    }
}

//! CSV and GitHub annotations.

use std::fmt::Write;

use super::{Comparison, Verdict, words};
use crate::format::{csv::quote, github_annotations};

impl Comparison {
    /// Renders CSV with one row per metric.
    pub fn csv(&self) -> String {
        let mut out = String::from(
            "statistic,unit,better,a,b,difference,low,high,relative,relative_low,relative_high,test,chance,adjusted,\
             verdict,smallest,more_seeds\n",
        );
        let number = |v: Option<f64>| v.map_or_else(String::new, |v| v.to_string());
        for r in &self.statistics {
            let verdict = match r.verdict {
                Verdict::None => "none",
                other => words::verdict(other).1,
            };
            let cells = [
                r.statistic.clone(),
                r.unit.to_owned(),
                r.better.to_owned(),
                number(r.a),
                number(r.b),
                number(r.difference),
                number(r.interval[0]),
                number(r.interval[1]),
                number(r.relative),
                number(r.relative_interval[0]),
                number(r.relative_interval[1]),
                r.test.to_owned(),
                r.p_value.to_string(),
                r.adjusted_p_value.to_string(),
                verdict.to_owned(),
                number(r.smallest_detectable),
                r.more_seeds.map_or_else(String::new, |n| n.to_string()),
            ];
            let cells: Vec<_> = cells.iter().map(|cell| quote(cell)).collect();
            let _ = writeln!(out, "{}", cells.join(","));
        }
        out
    }

    /// Renders CSV with one row per metric, side and seed. The value is empty if it is infinite or
    /// the run lacks the metric.
    pub fn runs_csv(&self) -> String {
        let mut out = String::from("statistic,side,seed,value,unit\n");
        for row in &self.statistics {
            for (side, runs) in ["a", "b"].iter().zip(&row.runs) {
                for (seed, value) in runs {
                    let value =
                        value.filter(|v| v.is_finite()).map_or_else(String::new, |v| v.to_string());
                    let _ = writeln!(
                        out,
                        "{},{side},{seed},{value},{}",
                        quote(&row.statistic),
                        row.unit
                    );
                }
            }
        }
        out
    }

    /// Renders GitHub annotations: errors for failed conditions and warnings for regressions.
    /// Annotations beyond GitHub's limit are printed as plain lines.
    pub fn github(&self) -> String {
        let broken = self.conditions.iter().filter(|condition| !condition.passed);
        let broken = broken
            .map(|c| format!("regression check failed: {}: {}", c.condition, c.why))
            .collect();
        let worse = self.statistics.iter().filter(|row| row.verdict == Verdict::Worse);
        let worse = worse.map(|row| {
            let [a, b] = [row.a, row.b].map(|v| words::value(row, v));
            format!("{} regressed from {a} to {b}: {}", row.statistic, words::difference(row))
        });
        let worse = worse.chain(self.new_problems.iter().map(|p| format!("only in B: {p}")));
        github_annotations("wavetank compare", broken, worse.collect(), &self.summary)
    }
}

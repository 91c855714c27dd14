//! Plots and tabulates the Pareto front of a search: the candidates that no other candidate
//! dominates.

use std::fmt::Write;

use super::words;
use crate::{
    answers::capitalized,
    document::{Cell, Table},
    keys,
    plots::{
        Plot,
        front::{self, Dot, Goal, Scatter},
        scale::Estimate,
    },
    report::Figure,
    terminal::Tone,
    units::plural,
    vocabulary,
};

pub use crate::plots::front::Role;

/// The maximum number of table rows for which the plot shows row numbers.
const MAX_NUMBERED: usize = 24;

/// Goals and the candidates that were evaluated.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ParetoFront {
    /// The metrics being optimized, at least one. Each pair gets a plot.
    pub goals: Vec<Figure>,
    /// The threshold limit for each goal. May be shorter than `goals`.
    pub limits: Vec<Option<f64>>,
    /// All candidates.
    pub candidates: Vec<Candidate>,
}

/// Settings that were evaluated.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Candidate {
    /// Keys and values.
    pub settings: Vec<(String, String)>,
    /// The value for each goal. Infinite if the measured event never happened.
    pub values: Vec<f64>,
    /// 95% CIs by goal; may be empty.
    pub intervals: Vec<[Option<f64>; 2]>,
    /// Whether the candidate ran with all search seeds and passed every threshold.
    pub holds_on_search_seeds: bool,
    /// Whether no other feasible candidate is at least as good in all goals and better in one.
    pub on_front: bool,
    /// Whether the candidate is the recommendation, the current settings or the defaults.
    pub role: Role,
    /// Whether every threshold passes on seeds that the search did not use, or `None` if the
    /// candidate was not validated.
    pub holds_on_fresh_seeds: Option<bool>,
}

impl Candidate {
    /// Returns whether the thresholds pass on all seeds that were run.
    pub fn is_feasible(&self) -> bool {
        self.holds_on_search_seeds && self.holds_on_fresh_seeds != Some(false)
    }

    fn estimate(&self, goal: usize) -> Estimate {
        Estimate {
            value: self.values.get(goal).copied().unwrap_or(f64::INFINITY),
            interval: self.intervals.get(goal).copied().unwrap_or_default(),
        }
    }
}

/// A role in words.
fn role(role: Role) -> &'static str {
    match role {
        Role::Winner => "recommended",
        Role::Today => "current",
        Role::Default => "defaults",
        Role::Other => "",
    }
}

impl ParetoFront {
    /// Returns the table rows: the Pareto front sorted by the first goal, then the current settings
    /// and the defaults.
    fn shown(&self) -> Vec<usize> {
        let all = 0..self.candidates.len();
        let mut front: Vec<usize> = all.clone().filter(|i| self.candidates[*i].on_front).collect();
        front.sort_by(|a, b| {
            let value = |i: usize| self.candidates[i].estimate(0).value;
            value(*a).total_cmp(&value(*b)).then(a.cmp(b))
        });
        let mut named: Vec<usize> =
            all.filter(|i| !front.contains(i) && self.candidates[*i].role != Role::Other).collect();
        named.sort_by_key(|i| std::cmp::Reverse(self.candidates[*i].role));
        front.into_iter().chain(named).collect()
    }

    /// Returns a plot for each pair of goals.
    pub fn plots(&self) -> Vec<Plot> {
        let pairs =
            (0..self.goals.len()).flat_map(|a| (a + 1..self.goals.len()).map(move |b| (a, b)));
        pairs.enumerate().filter_map(|(i, (a, b))| self.plot_of_pair(i, a, b)).collect()
    }

    /// The plot of a pair of goals.
    fn plot_of_pair(&self, nth: usize, a: usize, b: usize) -> Option<Plot> {
        let shown = self.shown();
        let number = |i: usize| shown.iter().position(|s| *s == i);
        // The current settings and the defaults get one label if they nearly coincide.
        let of_role = |role: Role| self.candidates.iter().find(|c| c.role == role);
        let is_near = |g: usize| {
            let value = |role: Role| of_role(role).map(|c| c.estimate(g).value);
            matches!((value(Role::Today), value(Role::Default)), (Some(a), Some(b)) if (a - b).abs() <= 0.02 * a.abs())
        };
        let share_label = is_near(a) && is_near(b);
        let dot = |(i, c): (usize, &Candidate)| Dot {
            x: c.estimate(a),
            y: c.estimate(b),
            feasible: c.is_feasible(),
            on_front: c.on_front,
            role: c.role,
            label: match (c.role, number(i)) {
                (Role::Other, Some(n)) if shown.len() <= MAX_NUMBERED => (n + 1).to_string(),
                (Role::Other, _) => String::new(),
                (Role::Default, _) if share_label => String::new(),
                (Role::Today, _) if share_label => "current, defaults".to_owned(),
                (named, _) => role(named).to_owned(),
            },
        };
        let goal = |g: usize| Goal {
            title: vocabulary::full_name(&self.goals[g]),
            unit: self.goals[g].unit(),
            less_is_better: !self.goals[g].more_is_better(),
            limit: self.limits.get(g).copied().flatten(),
        };
        let front = self.candidates.iter().filter(|c| c.on_front).count();
        let side = if self.goals[a].more_is_better() { "right" } else { "left" };
        let height = if self.goals[b].more_is_better() { "upper" } else { "lower" };
        let scatter = Scatter {
            title: self.finding(a, b),
            subtitle: format!(
                "{} evaluated, {front} on the Pareto front. The {height} {side} is better.",
                plural(self.candidates.len(), "candidate")
            ),
            x: goal(a),
            y: goal(b),
            dots: self.candidates.iter().enumerate().map(dot).collect(),
        };
        let mut caption = String::from(
            "A candidate is on the Pareto front if no other passing candidate beats it on every goal.",
        );
        if shown.len() <= MAX_NUMBERED {
            caption.push_str(" Numbers refer to table rows.");
        }
        if self.candidates.iter().any(|c| c.intervals.iter().flatten().any(Option::is_some)) {
            caption.push_str(" Thin crosses show the 95% CI.");
        }
        if self.goals.len() > 2 {
            caption.push_str(
                " Candidates off the line are on the Pareto front because of another goal.",
            );
        }
        let name = if nth == 0 { "front".to_owned() } else { format!("front-{}", nth + 1) };
        let _ = write!(caption, " Data: {}, {}.", self.goals[b], self.goals[a]);
        front::plot(name, caption, &scatter)
    }

    /// Returns a title that compares the recommended and current settings: `Recommended: 12.1s
    /// failure detection, 155 B/s bandwidth. Current: ...`.
    fn finding(&self, a: usize, b: usize) -> String {
        let noun = |g: usize| words::noun(&self.goals[g]);
        let value = |c: &Candidate, g: usize| {
            format!("{} {}", words::value(Some(c.estimate(g).value), self.goals[g].unit()), noun(g))
        };
        let parts = [Role::Winner, Role::Today].into_iter().filter_map(|r| {
            let one = self.candidates.iter().find(|c| c.role == r)?;
            Some(format!("{}: {}, {}", capitalized(role(r)), value(one, b), value(one, a)))
        });
        let parts: Vec<String> = parts.collect();
        if parts.is_empty() {
            return format!("{} vs. {}", capitalized(&noun(b)), noun(a));
        }
        parts.join(". ")
    }

    /// The keys of all candidates, in the order of their first appearance.
    fn keys(&self) -> Vec<String> {
        let mut keys: Vec<String> = Vec::new();
        for (key, _) in self.candidates.iter().flat_map(|c| &c.settings) {
            if !keys.contains(key) {
                keys.push(key.clone());
            }
        }
        keys
    }

    /// Returns a table of the Pareto front, the current settings and the defaults.
    pub fn table(&self) -> Table {
        let keys = self.keys();
        let shown = self.shown();
        let mut head = vec![String::new(), String::new()];
        head.extend(keys::short_names(&keys));
        head.extend(self.goals.iter().map(|g| format!(">{}\n{}", g.metric.name, g.aggregate)));
        head.push(">thresholds".to_owned());
        let tried = shown.iter().any(|i| self.candidates[*i].holds_on_fresh_seeds.is_some());
        head.extend(tried.then(|| ">fresh\nseeds".to_owned()));
        let rows = shown.iter().enumerate().map(|(n, &i)| {
            let c = &self.candidates[i];
            let tone = if c.role == Role::Winner { Tone::Good } else { Tone::Plain };
            let mut row = vec![Cell::from((n + 1).to_string()), Cell::new(role(c.role), tone)];
            for key in &keys {
                let value = c.settings.iter().find(|(k, _)| k == key);
                row.push(value.map_or("–", |(_, value)| value).into());
            }
            row.extend(self.goals.iter().enumerate().map(|(g, goal)| {
                let Estimate { value, interval } = c.estimate(g);
                Cell { tone, ..Cell::estimate(value, interval, goal.unit()) }
            }));
            row.push(Cell::passed(Some(c.holds_on_search_seeds)));
            let fresh =
                c.holds_on_fresh_seeds.map_or("–".into(), |fresh| Cell::passed(Some(fresh)));
            row.extend(tried.then_some(fresh));
            row
        });
        Table { rows: rows.collect(), head, more: 0 }
    }
}

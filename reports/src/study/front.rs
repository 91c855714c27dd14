//! Plots the Pareto front of a search: the candidates that no other candidate dominates.

use super::words;
use crate::{
    answers::capitalized,
    plots::{
        Plot,
        front::{self, Dot, Goal, Scatter},
        scale::Estimate,
    },
    report::Figure,
    units::plural,
    vocabulary,
};

pub use crate::plots::front::Role;

/// Goals and the candidates that were evaluated.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ParetoFront {
    /// The metrics being optimized. Each pair gets a plot.
    pub goals: Vec<Figure>,
    /// All candidates.
    pub candidates: Vec<Candidate>,
}

/// Settings that were evaluated.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Candidate {
    /// The value for each goal. Infinite if the measured event never happened.
    pub values: Vec<f64>,
    /// Whether the candidate passed every threshold and guard.
    pub passed: bool,
    /// Whether no other passing candidate is at least as good in all goals and better in one.
    pub on_front: bool,
    /// Whether the candidate is the first option or the current settings.
    pub role: Role,
}

impl ParetoFront {
    /// Returns a plot for each pair of goals.
    pub fn plots(&self) -> Vec<Plot> {
        let pairs =
            (0..self.goals.len()).flat_map(|a| (a + 1..self.goals.len()).map(move |b| (a, b)));
        pairs.enumerate().filter_map(|(i, (a, b))| self.plot_of_pair(i, a, b)).collect()
    }

    fn plot_of_pair(&self, nth: usize, a: usize, b: usize) -> Option<Plot> {
        let dot = |c: &Candidate| {
            let [x, y] = [a, b].map(|goal| Estimate { value: c.values[goal], interval: [None; 2] });
            let label = match c.role {
                Role::Winner => "first option",
                Role::Today => "current",
                _ => "",
            };
            let label = label.to_owned();
            Dot { x, y, feasible: c.passed, on_front: c.on_front, role: c.role, label }
        };
        let [x, y] = [a, b].map(|goal| Goal {
            title: vocabulary::full_name(&self.goals[goal]),
            unit: self.goals[goal].unit(),
            less_is_better: !self.goals[goal].more_is_better(),
            limit: None,
        });
        let side = if x.less_is_better { "left" } else { "right" };
        let height = if y.less_is_better { "lower" } else { "upper" };
        let [of_x, of_y] = [a, b].map(|goal| words::noun(&self.goals[goal]));
        let candidates = plural(self.candidates.len(), "candidate");
        let scatter = Scatter {
            title: format!("{} vs. {of_x}", capitalized(&of_y)),
            subtitle: format!("{candidates} ran with all seeds. The {height} {side} is better."),
            x,
            y,
            dots: self.candidates.iter().map(dot).collect(),
        };
        let caption = "A candidate is on the Pareto front if no other passing candidate beats it on \
                       every goal.";
        let name = if nth == 0 { "front".to_owned() } else { format!("front-{}", nth + 1) };
        front::plot(name, caption.to_owned(), &scatter)
    }
}

//! Plots the candidates of a search for each pair of goals, with a step line through the Pareto
//! front: the passing candidates that no other passing candidate dominates.

use super::{
    Plot,
    marker::{Marker, Shape},
    scale::{Extent, Scale},
    sheet::{Annotations, BLUE, INK, SECONDARY, Sheet, Stroke, Swatch, VERMILION, left_margin},
};
use crate::{
    report::Statistic,
    units::{capitalized, plural},
    vocabulary::{full_name, noun},
};

const FRONT_LINE: Stroke = Stroke::solid(BLUE, 1.6);

/// The role of a candidate in a search. Later roles are drawn on top of earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Any other candidate.
    Other,
    /// The current settings.
    Current,
    /// One of the recommended options.
    Recommended,
}

/// Settings that a search evaluated.
#[derive(Clone, Debug, PartialEq)]
pub struct Candidate {
    /// The value for each goal. Infinite if the measured event never happened.
    pub values: Vec<f64>,
    /// Whether the candidate passed every threshold and guard.
    pub passed: bool,
    /// The candidate's role.
    pub role: Role,
}

impl Candidate {
    /// Returns the marker and its legend entry.
    fn marker(&self) -> (Marker, &'static str) {
        let marker = if self.passed { Marker::filled } else { Marker::hollow };
        match self.role {
            Role::Recommended => (marker(Shape::Star, VERMILION, 5.5), "recommended"),
            Role::Current => (marker(Shape::Square, INK, 4.2), "current"),
            Role::Other if self.passed => (marker(Shape::Circle, BLUE, 2.6), "passes"),
            Role::Other => (marker(Shape::Circle, SECONDARY, 2.6), "fails a threshold or a guard"),
        }
    }
}

/// Returns a plot for each pair of goals, or no plots if there are no candidates.
pub fn plots(goals: &[Statistic], candidates: &[Candidate]) -> Vec<Plot> {
    let pairs = (0..goals.len()).flat_map(|a| (a + 1..goals.len()).map(move |b| [a, b]));
    let pairs = pairs.filter(|_| !candidates.is_empty()).enumerate();
    pairs.map(|(nth, pair)| plot(nth, goals, pair, candidates)).collect()
}

fn plot(nth: usize, all: &[Statistic], pair: [usize; 2], candidates: &[Candidate]) -> Plot {
    let goals = pair.map(|goal| all[goal]);
    let values = |candidate: &Candidate| pair.map(|goal| candidate.values[goal]);
    let [x, y] = pair.map(|goal| {
        let values: Vec<f64> = candidates.iter().map(|c| c.values[goal]).collect();
        let extent = Extent { values: &values, soft_bounds: &[], from_zero: false, ticks: 5 };
        Scale::new(&extent, all[goal].unit())
    });
    let mut order: Vec<&Candidate> = candidates.iter().collect();
    order.sort_by_key(|candidate| (candidate.role, candidate.passed));
    let corners = staircase(goals, order.iter().filter(|c| c.passed).map(|c| values(c)).collect());

    let markers = order.iter().rev().map(|candidate| candidate.marker());
    let mut legend: Vec<_> =
        markers.map(|(m, s)| (Swatch::Marked(None, m), s.to_owned())).collect();
    legend.dedup_by(|a, b| a.1 == b.1);
    legend.extend((corners.len() > 1).then(|| (Swatch::Line(FRONT_LINE), "Pareto front".into())));
    let title = format!("{} vs. {}", capitalized(&noun(&goals[1])), noun(&goals[0]));
    let side = if goals[0].more_is_better() { "right" } else { "left" };
    let height = if goals[1].more_is_better() { "upper" } else { "lower" };
    let count = plural(candidates.len(), "candidate");
    let mut sheet = Sheet::new();
    sheet.header(&title, &format!("{count}. The {height} {side} is better."), &legend);

    let (x_title, y_title) = (x.title(&full_name(&goals[0])), y.title(&full_name(&goals[1])));
    let (across, up) = ((x.axis.clone(), Some(x_title.as_str())), (y.axis.clone(), &*y_title));
    let panel = sheet.panel(left_margin([&y.axis]), across, up, &Annotations::NONE, 230.0);
    let at = |[a, b]: [f64; 2]| panel.at(x.coordinate(a), y.coordinate(b));
    if corners.len() > 1 {
        sheet.line(corners.into_iter().map(at).collect(), FRONT_LINE);
    }
    for candidate in order {
        sheet.marker(at(values(candidate)), candidate.marker().0);
    }
    let caption = "A candidate is on the Pareto front if no other passing candidate beats it on \
                   both goals.";
    let name = if nth == 0 { "front".to_owned() } else { format!("front-{}", nth + 1) };
    Plot::new(name, title, caption, sheet)
}

/// Returns the corners of the Pareto front of `points`, from the best first goal to the worst.
fn staircase(goals: [Statistic; 2], mut points: Vec<[f64; 2]>) -> Vec<[f64; 2]> {
    let cost = |point: &[f64; 2], goal: usize| goals[goal].objective(point[goal]);
    points.retain(|point| point.iter().all(|value| value.is_finite()));
    points
        .sort_by(|a, b| cost(a, 0).total_cmp(&cost(b, 0)).then(cost(a, 1).total_cmp(&cost(b, 1))));
    let mut corners: Vec<[f64; 2]> = Vec::new();
    for point in points {
        match corners.last().copied() {
            Some(last) if cost(&point, 1) >= cost(&last, 1) => {}
            Some(last) => corners.extend([[point[0], last[1]], point]),
            None => corners.push(point),
        }
    }
    corners
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plots::tests::assert_legible;

    fn goals<const N: usize>(names: [&str; N]) -> [Statistic; N] {
        names.map(|name| Statistic::parse(name).expect("the metric is valid"))
    }

    #[test]
    fn the_pareto_front_skips_dominated_points_in_either_direction() {
        let points = vec![[3.0, 1.0], [1.0, 5.0], [2.0, 6.0], [0.0, f64::INFINITY]];
        let lower = staircase(goals(["heal:med", "bandwidth.node:avg"]), points.clone());
        assert_eq!(lower, [[1.0, 5.0], [3.0, 5.0], [3.0, 1.0]]);
        let higher = staircase(goals(["heal:med", "query.acks:rate"]), points);
        assert_eq!(higher, [[1.0, 5.0], [2.0, 5.0], [2.0, 6.0]]);
    }

    #[test]
    fn each_pair_of_goals_has_a_legible_plot() {
        let candidate = |i: u32| Candidate {
            values: vec![1e9 * f64::from(i + 1), 900.0 / f64::from(i % 7 + 1), f64::from(i % 3)],
            passed: i < 15,
            role: *[Role::Current, Role::Recommended].get(i as usize).unwrap_or(&Role::Other),
        };
        let mut candidates: Vec<Candidate> = (0..20).map(candidate).collect();
        candidates[19].values[0] = f64::INFINITY;
        let all = plots(&goals(["heal:med", "bandwidth.node:avg", "missed:rate"]), &candidates);
        assert_eq!(all.len(), 3);
        all.iter().for_each(assert_legible);
    }
}

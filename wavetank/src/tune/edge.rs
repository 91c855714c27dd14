//! Detects recommended values at the edge of their range, where a wider range may give better
//! results.

use wavetank_scenarios::{parse_duration, write_duration};

use super::{
    Knob,
    knob::as_number,
    search::{GOAL_TOLERANCE, Search},
    surrogate::{Prediction, normalized},
};

/// Factor by which duration ranges are widened. Numeric ranges use half this factor.
const WIDENING: u64 = 4;
/// Violations that differ by less than this count as equal.
const VIOLATION_TOLERANCE: f64 = 0.01;

/// A key whose recommended value is the first or the last of its range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeEdge {
    /// The key.
    pub key: String,
    /// The recommended value.
    pub value: String,
    /// Whether it is the lowest value, rather than the highest.
    pub is_lowest: bool,
    /// A suggested wider range, in `--vary` syntax.
    pub wider: String,
}

impl Search<'_> {
    /// Returns the keys whose range may be too narrow: the trial's value is at an edge, one step
    /// inward is predicted to be worse, and valid values exist beyond the edge. "Worse" refers to
    /// the first goal if the trial `passes`, and to the violation otherwise.
    pub(super) fn edges(&self, trial: usize, passes: bool) -> Vec<RangeEdge> {
        let surrogate = self.surrogate();
        let knobs = self.evaluator.knobs;
        let positions = &self.evaluator.trials[trial].positions;
        let here = surrogate.predict(&normalized(positions, knobs));
        let is_worse = |other: &Prediction| {
            if passes {
                other.goals[0].mean > here.goals[0].mean + GOAL_TOLERANCE / 2.0
            } else {
                other.violation > here.violation + VIOLATION_TOLERANCE
            }
        };
        let edge = |(k, knob): (usize, &Knob)| {
            let (position, last) = (usize::from(positions[k]), knob.values.len() - 1);
            let inward = match position {
                _ if last == 0 => return None,
                0 => 1,
                position if position == last => last - 1,
                _ => return None,
            };
            let mut one_back = positions.clone();
            one_back[k] = inward as u16;
            let is_lowest = position == 0;
            let wider = if is_lowest {
                format!("{}..{}", self.value_beyond(knob, true)?, knob.values[last])
            } else {
                format!("{}..{}", knob.values[0], self.value_beyond(knob, false)?)
            };
            let (key, value) = (knob.path.clone(), knob.values[position].clone());
            is_worse(&surrogate.predict(&normalized(&one_back, knobs))).then_some(RangeEdge {
                key,
                value,
                is_lowest,
                wider,
            })
        };
        knobs.iter().enumerate().filter_map(edge).collect()
    }

    /// Returns a valid value below a knob's first value or above its last, if there is one.
    fn value_beyond(&self, knob: &Knob, below: bool) -> Option<String> {
        // Never propose a suspicion_mult below 3, which disables suspicion confirmations.
        let at_minimum = |value: &str| value.parse::<u64>().is_ok_and(|n| n <= 3);
        if below && knob.path.ends_with(".suspicion_mult") && at_minimum(knob.values.first()?) {
            return None;
        }
        let ascending = as_number(knob.values.first()?)? < as_number(knob.values.last()?)?;
        let end = if below { knob.values.first()? } else { knob.values.last()? };
        let farther = |n: u64, by: u64| if below { n / by } else { n * by };
        let farther = if let Ok(n) = end.parse::<u64>() {
            farther(n, WIDENING / 2).to_string()
        } else {
            write_duration(farther(parse_duration(end).ok()?, WIDENING))
        };
        let valid = |value: &String| {
            let one = [(knob.path.clone(), value.clone())];
            value != end
                && as_number(value) != Some(0.0)
                && self.evaluator.base.clone().with_settings(&one).check().is_ok()
        };
        Some(farther).filter(|value| ascending && valid(value))
    }
}

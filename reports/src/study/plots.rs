//! Plots for a sweep. Each metric gets a line plot or a dot plot, and possibly a heat map.
//!
//! - Line plot: the numeric key with the most values is the x-axis. A second key selects the line,
//!   and each combination of the remaining keys gets a panel.
//! - Dot plot: one row per point. Used if no key is numeric, or for small multi-key sweeps whose
//!   numeric keys have only two values.
//! - Heat map: used for exactly two keys with at least three values each.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use super::{Study, summary::StudySummary, words};
use crate::{
    answers::capitalized,
    dissemination::Curves,
    keys,
    plots::{
        Plot,
        bands::{self, Bands, KeyAxis, Line, PanelData},
        dots::{self, Dots, Row},
        heat::{self, HeatCell, HeatMap},
        scale::Estimate,
    },
    report::Statistic,
    vocabulary,
};

/// Maximum number of lines in a panel.
const MAX_LINES: usize = 6;
/// Maximum number of panels in a plot.
const MAX_PANELS: usize = 6;
/// Maximum number of rows of dots.
const MAX_ROWS: usize = 40;
/// Maximum number of rows or columns of a heat map.
const MAX_HEAT_MAP_SIDE: usize = 40;

/// A key with its distinct values.
struct Key {
    /// Its index in the study's keys.
    index: usize,
    /// The display name.
    name: String,
    values: Vec<String>,
    numbers: Option<Vec<f64>>,
}

/// The data shared by all plots of a study.
struct Grid<'a> {
    summary: &'a StudySummary<'a>,
    /// The keys with more than one value.
    keys: Vec<Key>,
    /// Points by the index of their value for each of `keys`.
    points: BTreeMap<Vec<usize>, usize>,
}

impl Study {
    /// Returns the plots for this sweep, starting with the dissemination curves.
    pub fn plots(&self) -> Vec<Plot> {
        let summary = StudySummary::new(self);
        let grid = Grid::new(&summary);
        let mut plots: Vec<Plot> = self.dissemination().iter().map(Curves::plot).collect();
        plots.extend(self.stages().map(|stages| stages.plot()));
        for (f, statistic) in self.statistics.iter().enumerate() {
            let name = words::file_name(statistic);
            if plots.iter().any(|p| p.name == name) {
                continue;
            }
            let plot = match grid.axis() {
                Some(x) => grid.bands(f, x, name.clone()),
                None => grid.dots(f, name.clone()),
            };
            plots.extend(plot);
            plots.extend(grid.heat(f, format!("{name}-field")));
        }
        plots
    }
}

impl<'a> Grid<'a> {
    fn new(summary: &'a StudySummary<'a>) -> Self {
        let study = summary.study;
        let mut all: Vec<Key> = Vec::new();
        for (index, name) in summary.keys.iter().enumerate() {
            let mut values: Vec<String> = Vec::new();
            for point in &study.points {
                if !values.contains(&point.values[index]) {
                    values.push(point.values[index].clone());
                }
            }
            if values.len() > 1 {
                let mut numbers = keys::numbers(&values);
                if let Some(numbers) = &mut numbers {
                    // Sort the values for the axis.
                    let mut sorted: Vec<_> = numbers.drain(..).zip(values).collect();
                    sorted.sort_by(|a, b| a.0.total_cmp(&b.0));
                    (*numbers, values) = sorted.into_iter().unzip();
                }
                all.push(Key { index, name: keys::words(name), values, numbers });
            }
        }
        let mut points = BTreeMap::new();
        for (i, point) in study.points.iter().enumerate() {
            let value_index = |k: &Key| k.values.iter().position(|v| *v == point.values[k.index]);
            let value_indices: Vec<usize> = all.iter().filter_map(value_index).collect();
            points.entry(value_indices).or_insert(i);
        }
        Self { summary, keys: all, points }
    }

    /// Returns the key for the x-axis of a line plot, or `None` for a dot plot.
    fn axis(&self) -> Option<usize> {
        let numeric = (0..self.keys.len()).filter(|k| self.keys[*k].numbers.is_some());
        let most = numeric.rev().max_by_key(|k| self.keys[*k].values.len())?;
        let few = self.keys[most].values.len() < 3;
        (!few || self.keys.len() == 1 || self.points.len() > MAX_ROWS).then_some(most)
    }

    fn estimate(&self, value_indices: &[usize], statistic: usize) -> Option<Estimate> {
        let found = &self.summary.results[*self.points.get(value_indices)?][statistic];
        Some(Estimate { value: found.value?, interval: found.interval })
    }

    fn statistic(&self, f: usize) -> &'a Statistic {
        &self.summary.study.statistics[f]
    }

    /// Lines of a metric over the key `x`; both are given by index.
    fn bands(&self, f: usize, x: usize, name: String) -> Option<Plot> {
        let statistic = self.statistic(f);
        let others: Vec<usize> = (0..self.keys.len()).filter(|k| *k != x).collect();
        let size = |k: &usize| self.keys[*k].values.len();
        // For the lines, pick the key with the most values that still fit, or else the key with the
        // fewest.
        let fits = others.iter().copied().filter(|k| size(k) <= MAX_LINES).rev();
        let lines = fits.max_by_key(size).or_else(|| others.iter().copied().min_by_key(size));
        let shown_lines = lines.map_or(vec![0], |k| evenly_spaced(size(&k), MAX_LINES));
        let rest: Vec<usize> = others.iter().copied().filter(|k| Some(*k) != lines).collect();
        let of_rest = |value_indices: &Vec<usize>| rest.iter().map(|k| value_indices[*k]).collect();
        let combinations: BTreeSet<Vec<usize>> = self.points.keys().map(of_rest).collect();
        let panel_data = |combination: &Vec<usize>| {
            let fixed: Vec<String> = rest
                .iter()
                .zip(combination)
                .map(|(k, v)| format!("{} {}", self.keys[*k].name, self.keys[*k].values[*v]))
                .collect();
            let line = |l: &usize| {
                let at = |i: usize| {
                    let mut value_indices = vec![0; self.keys.len()];
                    value_indices[x] = i;
                    for (k, v) in rest.iter().zip(combination) {
                        value_indices[*k] = *v;
                    }
                    if let Some(k) = lines {
                        value_indices[k] = *l;
                    }
                    self.estimate(&value_indices, f)
                };
                let name = lines.map_or(String::new(), |k| {
                    format!("{} {}", self.keys[k].name, self.keys[k].values[*l])
                });
                Line { name, estimates: (0..self.keys[x].values.len()).map(at).collect() }
            };
            PanelData { title: fixed.join(", "), lines: shown_lines.iter().map(line).collect() }
        };
        let panels: Vec<PanelData> = combinations.iter().take(MAX_PANELS).map(panel_data).collect();
        let key = &self.keys[x];
        let bands = Bands {
            title: self.finding(f),
            subtitle: words::meaning(statistic),
            key_axis: KeyAxis {
                title: key.name.clone(),
                values: key.numbers.clone()?,
                labels: key.values.clone(),
            },
            unit: statistic.unit(),
            y: vocabulary::full_name(statistic),
            limits: self.summary.limits(statistic),
            panels,
        };
        let mut caption = String::from(match lines {
            None => "The band shows the 95% CI.",
            Some(_) if bands.has_whiskers() => {
                "Whiskers show the 95% CI. Lines are offset slightly so that they do not hide \
                 each other."
            }
            Some(_) => "See the table for confidence intervals.",
        });
        caption.push_str(" All points use the same seeds.");
        if let Some(k) = lines.filter(|k| size(k) > MAX_LINES) {
            let _ = write!(
                caption,
                " The plot shows 6 of {} values of {}; the table lists all of them.",
                size(&k),
                self.keys[k].name
            );
        }
        if combinations.len() > MAX_PANELS {
            let _ = write!(
                caption,
                " {} more combinations of the other keys are in the table.",
                combinations.len() - MAX_PANELS
            );
        }
        caption.push_str(&self.names_in_files(f));
        bands::plot(name, caption, &bands)
    }

    /// A heat map, if there are exactly two keys, with more than two values each.
    fn heat(&self, f: usize, name: String) -> Option<Plot> {
        let [a, b] = &self.keys[..] else { return None };
        let sizes = [a.values.len(), b.values.len()];
        if sizes.iter().any(|n| *n < 3 || *n > MAX_HEAT_MAP_SIDE) {
            return None;
        }
        let statistic = self.statistic(f);
        // The key with more values is the vertical axis, where there is more room.
        let a_up = sizes[0] > sizes[1];
        let (up, across) = if a_up { (a, b) } else { (b, a) };
        let cell = |row: usize, column: usize| {
            let value_indices = if a_up { [row, column] } else { [column, row] };
            let point = *self.points.get(&value_indices[..])?;
            let found = &self.summary.results[point][f];
            Some(HeatCell {
                value: found.value?,
                fails: found.passed == Some(false),
                best: self.summary.marked_as_best(f).contains(&point),
            })
        };
        let noun = words::noun(statistic);
        let title = match self.summary.marked_as_best(f) {
            &[best] => {
                let settings = &self.summary.study.points[best].values;
                let value = words::value(self.summary.results[best][f].value, statistic.unit());
                let pairs =
                    self.keys.iter().map(|key| format!("{} {}", key.name, settings[key.index]));
                format!("Best {noun}: {value} with {}", pairs.collect::<Vec<_>>().join(", "))
            }
            _ => self.finding(f),
        };
        let limits = self.summary.limits(statistic).into_iter();
        let limits: Vec<String> = limits.map(|(_, condition)| condition).collect();
        let heat = HeatMap {
            title,
            subtitle: words::meaning(statistic),
            unit: statistic.unit(),
            columns: (across.name.clone(), across.values.clone()),
            rows: (up.name.clone(), up.values.clone()),
            cells: (0..up.values.len())
                .map(|row| (0..across.values.len()).map(|column| cell(row, column)).collect())
                .collect(),
            limit: limits.join(" and "),
        };
        let caption = format!(
            "The outlined cell is the best point that passes all thresholds, or the best overall if none passes. A red \
             corner marks a failed threshold on this metric.{}",
            self.names_in_files(f)
        );
        heat::plot(name, caption, &heat)
    }

    /// Returns a sentence with the raw names of the metric and the keys.
    fn names_in_files(&self, f: usize) -> String {
        let keys = self.keys.iter().map(|key| self.summary.study.keys[key.index].as_str());
        format!(" Data: {} by {}.", self.statistic(f), keys.collect::<Vec<_>>().join(" and "))
    }

    /// Returns a title with the metric's range: `Failure detection: from 5.91s (nodes 8) to 12.6s
    /// (nodes 64)`. The settings are named only if a single key is varied.
    fn finding(&self, f: usize) -> String {
        let (statistic, study) = (self.statistic(f), self.summary.study);
        let what = capitalized(&words::noun(statistic));
        let found = self.points.values().filter_map(|&point| {
            let value = self.summary.results[point][f].value?;
            Some((value, point))
        });
        let mut found: Vec<(f64, usize)> = found.collect();
        found.sort_by(|a, b| a.0.total_cmp(&b.0));
        let (Some(least), Some(most)) = (found.first(), found.last()) else {
            return format!("{what}: no data");
        };
        let value = |value: f64| words::value(Some(value), statistic.unit());
        if least.0.total_cmp(&most.0).is_eq() {
            return format!("{what}: {} at every point", value(least.0));
        }
        let [key] = &self.keys[..] else {
            return format!("{what}: from {} to {}", value(least.0), value(most.0));
        };
        let [least, most] = [least, most]
            .map(|extreme| (value(extreme.0), &study.points[extreme.1].values[key.index]));
        let name = &key.name;
        format!("{what}: from {} ({name} {}) to {} ({name} {})", least.0, least.1, most.0, most.1)
    }

    fn dots(&self, f: usize, name: String) -> Option<Plot> {
        if self.points.len() < 2 {
            return None;
        }
        let statistic = self.statistic(f);
        let study = self.summary.study;
        let rows: Vec<Row> = self
            .points
            .values()
            .take(MAX_ROWS)
            .map(|&i| {
                let values = self.keys.iter().map(|k| study.points[i].values[k.index].as_str());
                let found = &self.summary.results[i][f];
                Row {
                    label: values.collect::<Vec<_>>().join(" · "),
                    estimate: found.value.map(|value| Estimate { value, interval: found.interval }),
                    passed: found.passed,
                    is_highlighted: self.summary.marked_as_best(f).contains(&i),
                }
            })
            .collect();
        let names: Vec<&str> = self.keys.iter().map(|k| k.name.as_str()).collect();
        let plot = Dots {
            title: self.finding(f),
            subtitle: format!("{} Rows: {}.", words::meaning(statistic), names.join(" · ")),
            unit: statistic.unit(),
            x: vocabulary::full_name(statistic),
            limits: self.summary.limits(statistic),
            rows,
        };
        let mut caption = String::from("Lines show the 95% CI. The larger dot is the best point.");
        if self.points.len() > MAX_ROWS {
            let more = self.points.len() - MAX_ROWS;
            let _ = write!(caption, " {more} more points are in the table.");
        }
        caption.push_str(&self.names_in_files(f));
        dots::plot(name, caption, &plot)
    }
}

/// Returns up to `most` evenly spaced indices below `n`, including the first and the last.
fn evenly_spaced(n: usize, most: usize) -> Vec<usize> {
    if n <= most {
        return (0..n).collect();
    }
    (0..most).map(|i| (i * (n - 1) + (most - 1) / 2) / (most - 1)).collect()
}

//! The effect of each key: compares its last value with its first, over all values of the other
//! keys.

use wavetank_sim_core::metrics::parts_of_whole;

use super::{Study, StudyPoint};
use crate::{
    compare::{CompareOptions, Comparison, SettingDifference},
    report::{Report, Run, RunMetric, ScenarioInfo},
};

/// A comparison for each key that has several values.
pub(super) fn compare_keys(study: &Study) -> Vec<Comparison> {
    let Some((first, last)) = study.points.first().zip(study.points.last()) else {
        return Vec::new();
    };
    let varied: Vec<usize> =
        (0..study.keys.len()).filter(|&key| first.values[key] != last.values[key]).collect();
    // A percentage also needs the counters in its denominator.
    let of_shares =
        study.figures.iter().filter_map(|f| parts_of_whole(f.metric)).flatten().copied();
    let mut metrics: Vec<&str> =
        study.figures.iter().map(|f| f.metric.name).chain(of_shares).collect();
    metrics.sort_unstable();
    metrics.dedup();
    let compared = varied.iter().map(|&key| {
        let side = |value: &String| {
            let points = study.points.iter().filter(|p| p.values[key] == *value);
            Report::from_runs(ScenarioInfo::default(), pooled(points, &metrics), &[])
        };
        let [a, b] = [&first.values[key], &last.values[key]];
        let setting = SettingDifference {
            key: study.keys[key].clone(),
            a: Some(a.clone()),
            b: Some(b.clone()),
            from_preset: false,
        };
        let options = CompareOptions {
            figures: study.figures.clone(),
            by_topic: true,
            settings: vec![setting],
            other_comparisons: varied.len() - 1,
            ..CompareOptions::default()
        };
        Comparison::new(&side(a), &side(b), options)
    });
    compared.collect()
}

/// Pools the given metrics over several points. Runs with the same seed are merged, because they
/// share random numbers and are not independent.
fn pooled<'a>(points: impl Iterator<Item = &'a StudyPoint>, metrics: &[&str]) -> Vec<Run> {
    let mut pooled: Vec<Run> = Vec::new();
    for run in points.flat_map(|point| &point.report.runs) {
        let known = pooled.iter().position(|known| known.seed == run.seed);
        let place = known.unwrap_or(pooled.len());
        if known.is_none() {
            pooled.push(Run { seed: run.seed, ..Run::default() });
        }
        add(&mut pooled[place], run, metrics);
    }
    pooled
}

/// Adds the metrics of `run` to those of `total`.
fn add(total: &mut Run, run: &Run, metrics: &[&str]) {
    total.digest += &run.digest;
    let more = run.exposure_node_hours;
    total.exposure_node_hours += more;
    for (family, tally) in &run.expectations {
        *total.expectations.entry(family.clone()).or_default() += *tally;
    }
    total.preconditions.extend(run.preconditions.iter().cloned());
    for &name in metrics {
        let Some(values) = run.metrics.get(name) else { continue };
        let exposure = total.exposures.entry(name.to_owned()).or_default();
        let before = *exposure;
        *exposure += more;
        match (total.levels.get_mut(name), run.levels.get(name)) {
            (Some(total), Some(level)) => {
                if before + more > 0.0 {
                    total.mean = (total.mean * before + level.mean * more) / (before + more);
                }
                total.nodes += level.nodes;
                total.min = total.min.min(level.min);
                total.max = total.max.max(level.max);
            }
            (None, Some(level)) => _ = total.levels.insert(name.to_owned(), *level),
            (_, None) => {}
        }
        match (total.metrics.get_mut(name), values) {
            (Some(RunMetric::Count(total)), RunMetric::Count(count)) => *total += count,
            (Some(RunMetric::Samples(total)), more) => total.extend(more.samples()),
            // Comparisons use `levels`, which are merged above.
            (Some(_), _) => {}
            (None, values) => {
                let values = match values {
                    RunMetric::Grouped(_) => RunMetric::Samples(values.samples().collect()),
                    values => values.clone(),
                };
                total.metrics.insert(name.to_owned(), values);
            }
        }
    }
}

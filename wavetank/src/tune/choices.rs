//! Decides which settings the result shows, and compares them with the current ones.

use super::{Choice, EndReason, MAX_GOALS, Status, search::Search};
use crate::conditions::{CURRENT, Excuse, Halt, Results, Seeds};

/// The most options that are shown although they fail the guard.
const MAX_RISKY: usize = 2;

/// Why settings are shown.
#[derive(Clone, Copy, Debug)]
enum Kind {
    /// They restore the defaults of poor settings.
    Repair(Excuse),
    /// They are the best that pass.
    Option,
    /// They gain much more, but fail the guard.
    Risky,
    /// Nothing passes, and they come closest.
    Closest,
    /// The search was interrupted.
    SoFar,
}

/// A column of the result.
#[derive(Clone, Copy, Debug)]
pub(super) struct Column {
    kind: Kind,
    trial: usize,
    /// The index of the goal.
    stage: usize,
}

impl Column {
    /// Returns the columns of an interrupted search.
    pub fn so_far(search: &Search<'_>) -> Vec<Self> {
        let best = Self { kind: Kind::SoFar, trial: search.center, stage: search.stage };
        if best.trial == CURRENT { Vec::new() } else { vec![best] }
    }

    fn excuse(self) -> Option<Excuse> {
        if let Kind::Repair(excuse) = self.kind { Some(excuse) } else { None }
    }
}

impl Search<'_> {
    /// Runs the search. Returns a repair, the options that clearly pass the guard, the other
    /// options, and the settings that fail. A repair that clearly passes is the only column,
    /// because any other option would keep the poor settings.
    pub fn find_columns(&mut self) -> Result<Vec<Column>, Halt> {
        let needs_change = self.confirm(CURRENT)? == Status::Failed;
        let repair = self.repair()?;
        let repair =
            repair.map(|(trial, excuse)| Column { kind: Kind::Repair(excuse), trial, stage: 0 });
        let mut all = Vec::from_iter(repair);
        if repair.is_some_and(|repair| self.verdicts[&repair.trial] == Status::Confirmed) {
            return Ok(all);
        }
        let (mut options, mut risky) = (Vec::new(), Vec::new());
        for stage in 0..self.rules.goals.len() {
            let found = self.optimize(stage)?;
            options.extend(found.option.map(|trial| Column { kind: Kind::Option, trial, stage }));
            risky.extend(found.risky.map(|trial| Column { kind: Kind::Risky, trial, stage }));
        }
        options.sort_by_key(|option| self.verdicts[&option.trial]);
        risky.sort_by_key(|risky| options.iter().any(|option| option.stage == risky.stage));
        all.extend(options);
        let closest = Column { kind: Kind::Closest, trial: self.center, stage: self.stage };
        let closest = (needs_change && all.is_empty()).then_some(closest);
        risky.truncate(MAX_GOALS.saturating_sub(all.len()).clamp(1, MAX_RISKY));
        all.extend(risky.into_iter().chain(closest));
        let mut seen = vec![CURRENT];
        all.retain(|column| {
            let is_new = !seen.contains(&column.trial);
            seen.push(column.trial);
            is_new
        });
        Ok(all)
    }

    /// Compares the columns with the current settings in every condition. After an interrupt, only
    /// the finished runs of the search are used.
    pub fn results(&mut self, columns: &[Column]) -> Result<Results, Halt> {
        let (mut conditions, count) = (Vec::new(), self.trials.matrix.conditions.len());
        for condition in 0..count {
            let phrase = self.trials.matrix.conditions[condition].phrase;
            let done = 1.0 + condition as f64 / count as f64;
            self.announce_step(&format!("comparing the options {phrase}"), done);
            let rule = |column: &Column| (column.trial, self.rules.of(condition, column.excuse()));
            let variants: Vec<_> = columns.iter().map(rule).collect();
            let (matrix, pinned) = (&mut self.trials.matrix, self.rules.of(condition, None).wanted);
            if self.ended != EndReason::Stopped {
                conditions.push(matrix.results(condition, &variants, pinned)?);
                continue;
            }
            let trials = columns.iter().map(|column| column.trial).chain([CURRENT]);
            let runs = trials.map(|trial| matrix.runs(trial, condition, Seeds::Search).len()).min();
            if let Some(runs @ 1..) = runs {
                let seeds = (Seeds::Search, runs);
                conditions.push(matrix.results_on(condition, &variants, pinned, seeds)?);
            }
        }
        Ok(Results { conditions })
    }

    /// Returns each column with its name, its gain and its final status.
    pub fn options(&mut self, columns: &[Column], results: &Results) -> Vec<Choice> {
        let mut options: Vec<Choice> = Vec::new();
        for (i, &Column { kind, trial, stage }) in columns.iter().enumerate() {
            let (option, goal) = (self.choice(trial, results), self.rules.goals[stage].clone());
            let condition = self.trials.matrix.conditions[goal.condition].name;
            let own = results.findings(i).filter(|found| found.condition.name == condition);
            let gain = own.map(|found| found.effect.change).find(|c| c.statistic == goal.statistic);
            let is_taken = options.iter().any(|other| other.name == goal.name);
            let name = match kind {
                Kind::Repair(_) => "repair",
                Kind::Option if gain.is_some_and(|gain| gain.factor() < 1.0) => &goal.name,
                // If the current settings fail, an option may pass without improving the goal.
                Kind::Option => "recommended",
                Kind::Risky if !is_taken && self.trials.request.goals.is_empty() => &goal.name,
                Kind::Risky => "risky",
                Kind::Closest => "closest",
                Kind::SoFar => "best so far",
            };
            let repeats = options.iter().filter(|other| other.name.starts_with(name)).count();
            let name =
                if repeats == 0 { name.to_owned() } else { format!("{name} {}", repeats + 1) };
            let (status, goal) = match kind {
                Kind::Repair(_) => (option.status.max(results.status(i)), None),
                Kind::Option => (option.status.max(results.status(i)), Some(goal)),
                Kind::Risky | Kind::Closest | Kind::SoFar => (Status::Failed, Some(goal)),
            };
            options.push(Choice {
                name,
                gain: gain.filter(|_| goal.is_some()),
                goal,
                status,
                ..option
            });
        }
        options
    }

    /// Returns a trial with the verdict on its thresholds, under the name `current`.
    pub fn choice(&mut self, trial: usize, results: &Results) -> Choice {
        let seeds = if self.ended == EndReason::Stopped { Seeds::Search } else { Seeds::Fresh };
        let mut evaluation = self.evaluate(trial, seeds, usize::MAX);
        if evaluation.holds() {
            evaluation = self.failure_in_search(trial).unwrap_or(evaluation);
        }
        let status = match self.statuses.get(&trial) {
            _ if !evaluation.holds() => Status::Failed,
            status => status.copied().unwrap_or(Status::Unconfirmed),
        };
        let runs = results.conditions.first().map_or(0, |first| first.runs);
        Choice {
            name: "current".to_owned(),
            goal: None,
            gain: None,
            changes: self.trials.all[trial].changes.clone(),
            report: (*self.trials.matrix.report(trial, 0, seeds, runs)).clone(),
            evaluation,
            status,
        }
    }
}

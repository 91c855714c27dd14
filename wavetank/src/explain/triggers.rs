//! Finds the smallest sets of events, options and settings that produce a problem, by delta
//! debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input", 2002).

use std::collections::BTreeSet;

use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::plan::{Action, Entry, SlotSet, Start, When};

use super::{
    Experiments, Explanation, Problem, Proof, Trigger, TriggerSet, consul,
    evidence::{self, Blame, UNCLEAR, time},
    experiments::{MAX_SEEDS, Trial, is_lower},
    explain, explain_with, problems,
    remedies::{unify, value_at},
};
use crate::{Error, conditions::Halt, study};

/// The maximum number of sets of triggers.
const MAX_SETS: usize = 3;
/// The options of events that describe an operator's procedure.
const OPTIONS: [&str; 11] = [
    "leave",
    "address",
    "name",
    "data",
    "node_id",
    "instance_id",
    "parallel",
    "order",
    "strategy",
    "name_of",
    "node_id_of",
];
/// The options and settings that an operator cannot choose.
const ACCIDENTS: [&str; 3] = ["kind", "address_of", "dns_lag"];
/// The settings whose defaults cause outages that the standard conditions do not show.
const PROTECTIONS: [&str; 4] = ["min_quorum", "cleanup_dead_servers", "discovery", "retry_join"];
/// The settings that may be written directly under `cluster`.
const SHORTHANDS: [&str; 5] = ["encryption", "label", "compat", "release", "lifeguard"];
/// The keys that describe the cluster and its workload, and have no meaningful default.
const STRUCTURE: [&str; 6] = ["servers", "writers", "write_to", "nodes", "on", "preset"];

/// The steps of the search, in order. Restarts and joins are removed after the faults, because a
/// harmless crash can become an outage without its restart. Settings may be protective in the same
/// way, so they come last.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Faults,
    Starts,
    Settings,
}

/// Something that an experiment can remove or reset.
struct Factor {
    trigger: Trigger,
    stage: Stage,
    /// The index of the event, if it is one.
    event: Option<usize>,
}

/// The indices of some factors.
type Set = BTreeSet<usize>;

struct Search<'s, 'a> {
    lab: &'s mut Experiments<'a>,
    factors: Vec<Factor>,
}

/// A sufficient set of triggers.
#[derive(Default)]
struct Reduced {
    /// The triggers, each with its index among the factors.
    triggers: Vec<(usize, Trigger)>,
    /// The factors without which the cause is traced. Settings that do not matter keep their values.
    removed: Set,
}

/// Returns the path of the setting or option that a resolved key belongs to, if it can be reset.
fn resettable(key: &str) -> Option<String> {
    let parts: Vec<&str> = key.split('.').collect();
    let length = match parts[..] {
        ["network", ..] | ["cluster", "retry_join"] => 2,
        ["dns", key, ..] if !STRUCTURE.contains(&key) => 2,
        ["services", _, "check", _] => 4,
        ["cluster", "config" | "consul" | "nomad" | "retry_join", key, ..]
        | ["services" | "locks", _, key, ..]
            if !STRUCTURE.contains(&key) =>
        {
            3
        }
        ["cluster", "groups", _, "config", _, ..] => 5,
        ["timeline", _, _, key] if OPTIONS.contains(&key) || ACCIDENTS.contains(&key) => 4,
        _ => return None,
    };
    Some(parts[..length].join("."))
}

impl<'s, 'a> Search<'s, 'a> {
    fn new(lab: &'s mut Experiments<'a>) -> Self {
        let (plan, settings) = (&lab.checked.plan, lab.checked.settings());
        let event = |(index, entry): (usize, &Entry)| {
            let path = format!("timeline.{}", entry.id);
            let prefix = format!("{path}.");
            let mut keys = settings.iter().filter_map(|(key, _)| key.strip_prefix(&prefix));
            let action = keys.next_back().and_then(|key| key.split('.').next()).unwrap_or("event");
            let value = match entry.when {
                When::At(at) => format!("{action} at {}", time(at)),
                _ => action.to_owned(),
            };
            let starts = matches!(entry.action, Action::Restart { .. } | Action::Join { .. });
            let stage = if starts { Stage::Starts } else { Stage::Faults };
            Factor { trigger: Trigger { path, value, ..<_>::default() }, stage, event: Some(index) }
        };
        // In an empty cluster, the first joins are its formation.
        let is_formation = |(_, entry): &(usize, &Entry)| {
            plan.cluster.start == Start::Empty
                && matches!(entry.action, Action::Join { .. })
                && entry.when == plan.timeline[0].when
        };
        let events = plan.timeline.iter().enumerate().skip_while(is_formation);
        let mut factors: Vec<Factor> = events.map(event).collect();
        let mut paths: Vec<_> = settings.iter().filter_map(|(key, _)| resettable(key)).collect();
        paths.extend(SHORTHANDS.map(|key| format!("cluster.{key}")));
        paths.dedup();
        // Each option costs a validation of the whole timeline.
        paths.retain(|path| plan.timeline.len() <= 100 || !path.starts_with("timeline."));
        for path in paths {
            if lab.scenario.clone().set(&path, "null").check().is_ok_and(|new| new.plan != *plan) {
                let value = value_at(&settings, &path).unwrap_or_default();
                let value =
                    if value == "\"\"" { "none".to_owned() } else { value.replace('"', "") };
                let stage =
                    if path.starts_with("network.") { Stage::Faults } else { Stage::Settings };
                let trigger = Trigger { path, value, ..Trigger::default() };
                factors.push(Factor { trigger, stage, event: None });
            }
        }
        Self { lab, factors }
    }

    /// Returns the scenario without some factors, unless that is invalid. A removed event becomes
    /// one that does nothing, so that the others keep their random numbers and references.
    fn without(&self, removed: &Set) -> Option<CheckedScenario> {
        let removed = || removed.iter().map(|index| &self.factors[*index]);
        // Removing a link changes the indices of the later ones.
        let resets = removed().rev().filter(|factor| factor.event.is_none());
        let scenario = self.lab.scenario.clone();
        let mut checked =
            resets.fold(scenario, |s, f| s.set(&f.trigger.path, "null")).check().ok()?;
        for index in removed().filter_map(|factor| factor.event) {
            checked.plan.timeline[index].action = Action::AwaitJoin { who: SlotSet::default() };
        }
        Some(checked)
    }

    /// Returns 1 for each fresh seed on which a trial has the problem, and 0 for the others.
    fn outcomes(&mut self, trial: Trial, seeds: usize) -> Result<Vec<f64>, Halt> {
        self.lab.runs(trial, seeds)?;
        let runs = self.lab.finished(trial)[1..=seeds].iter();
        Ok(runs.map(|run| f64::from(u8::from(self.lab.target.occurs_in(run)))).collect())
    }

    fn trial(&mut self, removed: &Set) -> Option<Trial> {
        let checked = self.without(removed)?;
        Some(self.lab.trial(&checked, true))
    }

    /// Returns whether the problem is at least half as frequent without some factors.
    fn persists(&mut self, removed: &Set) -> Result<bool, Halt> {
        let Some(trial) = self.trial(removed) else { return Ok(false) };
        let seeds = self.lab.seeds;
        let mut hits = |seeds| -> Result<[f64; 2], Halt> {
            let all = [self.outcomes(Trial::ORIGINAL, seeds)?, self.outcomes(trial, seeds)?];
            Ok(all.map(|outcomes| outcomes.iter().sum()))
        };
        // A few runs settle the clear cases.
        if hits(3)? == [3.0; 2] {
            return Ok(true);
        }
        let [before, after] = hits(seeds)?;
        Ok(2.0 * after >= before)
    }

    /// Adds to `removed` all candidates that the problem does not need.
    fn reduce(&mut self, candidates: &[usize], removed: &mut Set) -> Result<(), Halt> {
        let more: Set = removed.iter().chain(candidates).copied().collect();
        if candidates.is_empty() || self.persists(&more)? {
            *removed = more;
        } else if candidates.len() > 1 {
            let (early, late) = candidates.split_at(candidates.len() / 2);
            self.reduce(late, removed)?;
            self.reduce(early, removed)?;
        }
        Ok(())
    }

    /// Tests whether the problem is significantly rarer without a factor, with more seeds while that
    /// is in doubt. Also returns whether the factor makes much difference. Returns `None` if the
    /// scenario is invalid without it.
    fn confirm(&mut self, factor: usize, removed: &Set) -> Result<Option<(Trigger, bool)>, Halt> {
        let more = removed.iter().copied().chain([factor]).collect();
        let (Some(with), Some(without)) = (self.trial(removed), self.trial(&more)) else {
            return Ok(None);
        };
        let mut trigger = self.factors[factor].trigger.clone();
        for seeds in [1, 2, 4].map(|times| times * self.lab.seeds) {
            let both =
                self.outcomes(with, seeds).and_then(|a| Ok([a, self.outcomes(without, seeds)?]));
            let [a, b] = match both {
                Err(Halt::Stopped) if seeds > self.lab.seeds => break,
                both => both?,
            };
            let [before, after] = [&a, &b].map(|outcomes| outcomes.iter().sum::<f64>() as usize);
            trigger.without = [after, seeds];
            if 3 * after >= 2 * before {
                return Ok(Some((trigger, false)));
            }
            trigger.is_confirmed = is_lower(&a, &b);
            if trigger.is_confirmed {
                break;
            }
        }
        Ok(Some((trigger, true)))
    }

    /// Finds a smallest set of triggers among the factors that are not `excluded`.
    fn minimize(&mut self, excluded: &Set) -> Result<Reduced, Halt> {
        let (mut found, mut removed) = (Reduced::default(), excluded.clone());
        for stage in [Stage::Faults, Stage::Starts, Stage::Settings] {
            found.removed.clone_from(&removed);
            let is_open = |index: &usize| self.factors[*index].stage == stage;
            let all: Vec<_> = (0..self.factors.len()).filter(is_open).collect();
            self.reduce(&all, &mut removed)?;
            for index in all {
                if !removed.contains(&index)
                    && let Some((trigger, matters)) = self.confirm(index, &removed)?
                {
                    if !matters {
                        self.reduce(&[index], &mut removed)?;
                    }
                    found.triggers.extend((!removed.contains(&index)).then_some((index, trigger)));
                }
            }
        }
        found.triggers.sort_by_key(|(index, _)| *index);
        Ok(found)
    }

    /// Finds sufficient sets for as long as the problem survives the removal of a trigger.
    fn find(&mut self, sets: &mut Vec<Reduced>) -> Result<(), Halt> {
        let mut excluded = Set::new();
        'sets: loop {
            let found = self.minimize(&excluded)?;
            let members: Vec<usize> = found.triggers.iter().map(|(index, _)| *index).collect();
            // By chance, an earlier set can have a trigger too many.
            let has = |set: &Reduced, index| set.triggers.iter().any(|one| one.0 == index);
            sets.retain(|old| members.is_empty() || !members.iter().all(|index| has(old, *index)));
            sets.extend((sets.is_empty() || !members.is_empty()).then_some(found));
            for member in members.into_iter().filter(|_| sets.len() < MAX_SETS) {
                // Without a restart, a fault that it repaired could look like another cause.
                let more = excluded.iter().copied().chain([member]).collect();
                if self.factors[member].stage != Stage::Starts && self.persists(&more)? {
                    excluded = more;
                    continue 'sets;
                }
            }
            return Ok(());
        }
    }

    /// Explains the problem in a run that has only a set of triggers, so that no other fault can be
    /// blamed. If the trace shows no cause, the last trigger stands for it.
    fn trace(&mut self, set: &Reduced) -> Option<Explanation> {
        let (mut checked, trial) = (self.without(&set.removed)?, self.trial(&set.removed)?);
        let lab = &self.lab;
        let nth = lab.finished(trial).iter().position(|run| lab.target.occurs_in(run))?;
        checked.plan = lab.plan(trial, nth);
        let report = study::report(&checked, vec![lab.finished(trial)[nth].clone()]);
        let all = problems(&checked.plan, &report);
        let reason = |problem: &Problem| problem.check.as_ref().map(|check| check.reason);
        let closest = |wanted: &Problem| {
            all.iter().filter(|other| other.kind == wanted.kind).min_by_key(|other| {
                (reason(other) != reason(wanted), other.subject != wanted.subject)
            })
        };
        let problem = closest(lab.problem).or_else(|| closest(&lab.target.problem))?;
        let fallback = set.triggers.iter().rev().find_map(|(index, trigger)| {
            let factor = &self.factors[*index];
            let entry = factor.event.map(|index| &checked.plan.timeline[index]);
            let text = format!("{} {}", trigger.path, trigger.value);
            if trigger.is_confirmed && text.ends_with(".data wiped") {
                let id = trigger.path.split('.').nth(1)?;
                let sentence = format!("`{id}` restarted servers without their Raft state");
                return Some(Blame {
                    event: Some(id.to_owned()),
                    ..Blame::new(consul::WIPED, sentence)
                });
            }
            let impairments = [
                ("loss", evidence::LOSS),
                ("bandwidth", evidence::BANDWIDTH),
                ("latency", evidence::LATENCY),
            ];
            let is_set = |key| text.starts_with("network.") && text.contains(key);
            let cause = match entry {
                Some(entry) => evidence::effect(&entry.action).0,
                None => impairments.into_iter().find(|(key, _)| is_set(*key))?.1,
            };
            let name = entry.map_or(&trigger.path, |entry| &entry.id);
            let sentence =
                format!("Experiments point to `{name}`, but the trace does not show how");
            let blame = Blame { event: entry.map(|e| e.id.clone()), ..Blame::new(cause, sentence) };
            (cause != UNCLEAR && trigger.is_confirmed).then_some(blame)
        });
        Some(explain_with(&checked, problem, |traced| {
            fallback.filter(|_| traced.cause == UNCLEAR).unwrap_or(traced)
        }))
    }

    /// Returns the overrides that undo a trigger, if an operator can do that safely.
    fn undo(&self, index: usize) -> Option<Vec<String>> {
        let Factor { trigger: Trigger { path, .. }, stage, .. } = &self.factors[index];
        let key = path.rsplit('.').next()?;
        if *stage != Stage::Settings || ACCIDENTS.contains(&key) || PROTECTIONS.contains(&key) {
            return None;
        } else if matches!(key, "encryption" | "label") {
            return unify(&self.lab.checked, key);
        }
        let default = value_at(&self.without(&[index].into())?.settings(), path);
        let default = default.unwrap_or_else(|| if key == "data" { "kept" } else { "null" }.into());
        let path = path.strip_prefix("cluster.config.").unwrap_or(path);
        Some(vec![format!("{path}={}", default.replace('"', ""))])
    }
}

impl Experiments<'_> {
    /// Finds the triggers of the problem, and a cause that agrees with them. This spends at most half
    /// of the budget.
    ///
    /// # Errors
    ///
    /// Returns an error if threads cannot be started or the memory limit is exceeded.
    pub fn explain(&mut self) -> Result<Explanation, Error> {
        let mut found = explain(&self.checked, self.problem);
        let mut proof = Proof { kind: self.target.problem.kind, ..Proof::default() };
        let Some(hits) = Halt::allow_stop(self.reproduce())? else {
            return Ok(Explanation { proof: Some(proof), ..found });
        };
        proof.reproduced = [hits, self.seeds];
        let (mut search, mut sets) = (Search::new(self), Vec::new());
        // Fewer runs with the problem say nothing about what prevents it.
        proof.is_complete = match hits {
            ..4 => search.lab.seeds >= MAX_SEEDS,
            _ => Halt::allow_stop(search.find(&mut sets))?.is_some(),
        };
        // The search follows only one of the triggers of each set.
        proof.may_have_more = sets.len() == MAX_SETS
            || sets.len() > 1 && sets.iter().any(|set| set.triggers.len() > 1);
        let blamed = found.cause.event.as_ref().map(|id| format!("timeline.{id}"));
        let has_blamed = |set: &Reduced| {
            set.triggers.iter().any(|(_, trigger)| Some(&trigger.path) == blamed.as_ref())
        };
        sets.sort_by_key(|set| !has_blamed(set));
        let mut candidates = Vec::new();
        for set in sets {
            let is_first = proof.sets.is_empty();
            let mut own = found.clone();
            // The original run is the better witness, as long as the experiments agree with it.
            if !(is_first && has_blamed(&set) && found.cause.name != UNCLEAR.name) {
                let unknown =
                    || Explanation { cause: Blame::unknown().finding(), ..<_>::default() };
                let reduced = search.trace(&set).unwrap_or_else(unknown);
                let [a, b] = [&reduced, &found].map(|one| (one.cause.name, &one.cause.event));
                if a != b {
                    let is_same_run = set.removed.is_empty() && reduced.problem == found.problem;
                    let seed = (is_first && !is_same_run).then_some(reduced.problem.seed);
                    proof.reduced_seed = proof.reduced_seed.or(seed);
                    own = Explanation { problem: own.problem, scenario: own.scenario, ..reduced };
                }
            }
            candidates.extend(set.triggers.iter().filter_map(|(index, _)| search.undo(*index)));
            candidates.append(&mut own.candidates);
            let triggers = set.triggers.into_iter().map(|(_, trigger)| trigger).collect();
            proof.sets.push(TriggerSet { triggers, cause: own.cause.clone() });
            if is_first {
                found = own;
            }
        }
        found.candidates.append(&mut candidates);
        Ok(Explanation { proof: Some(proof), ..found })
    }
}

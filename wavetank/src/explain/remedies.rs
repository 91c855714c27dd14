//! Turns a cause's remedies into overrides, and tests them in the scenario and under the standard
//! conditions.

use wavetank_config_files::{ExportOptions, Pool, Product, export, product_of_preset};
use wavetank_protocol::time::{MINUTE, SECOND};
use wavetank_reports::{
    Report, ScenarioInfo,
    conditions::{self as guard, Effect, Grade, Guard},
    report::Run,
    scorecard::LARGE,
};
use wavetank_scenarios::{
    CheckedScenario, conditions::standard, edit, full_path, parse_duration, write_duration,
};
use wavetank_sim_core::{metrics::VOTERS_CHECK, plan::Group};

use super::{
    Experiments, Explanation, Kind, Problem, Remedies, Remedy, all_causes,
    evidence::{Blame, REUSED_NAME, WRONG_KEY, WRONG_LABEL},
    experiments::{Trial, cases, is_lower},
    traced,
};
use crate::{
    Error, Scenario,
    conditions::{Condition, Halt, MAX_REGRESSION, MIN_SEEDS},
};

/// The maximum number of remedies that are listed.
const SHOWN: usize = 3;
/// The largest fraction of the problem that may remain after a remedy.
const REMAINDER: f64 = 0.75;

/// Returns the overrides that give each of several clusters its own label.
fn labels(scenario: &CheckedScenario) -> Option<Vec<String>> {
    let cluster = &scenario.plan.cluster;
    let label = |group: &Group| {
        Some(format!("cluster.groups.{}.config.label={}", group.name, group.label("service")?))
    };
    // Old releases of Alertmanager have no `--cluster.label`.
    let is_old = scenario.settings().iter().any(|(k, v)| k.ends_with("before_0_32") && v == "true");
    let upgrade = is_old.then(|| Some("cluster.release=0.32.0".to_owned()));
    cluster.groups.iter().map(label).chain(upgrade).collect()
}

/// Returns the changes that a cause suggests, each as a list of `PATH=VALUE`.
pub(super) fn candidates(
    scenario: &CheckedScenario,
    problem: &Problem,
    blame: &Blame,
) -> Vec<Vec<String>> {
    let (problem, kind) = (traced(problem).unwrap_or(problem), traced(problem).map(Kind::of));
    let settings = scenario.settings();
    let name = problem.subject.split(" on ").next().unwrap_or_default();
    let preset = settings.iter().find(|(key, _)| key == "cluster.preset");
    let profile = preset.and_then(|(_, preset)| preset.strip_prefix("memberlist-"));
    let cluster = &scenario.plan.cluster;
    let homes = cluster.datacenters.len().max(1) as u32;
    let servers = cluster.servers.as_ref().map(|all| (all.slots.len() / homes).to_string());
    // A shorter time would also remove healthy instances.
    let forget_time = cluster.configs[0].app.map(|app| write_duration(2 * app.heartbeat_timeout));
    let placeholders = [
        ("{event}", blame.event.as_deref()),
        ("{name}", Some(name)),
        ("{profile}", profile),
        ("{servers}", servers.as_deref()),
        ("{forget_time}", forget_time.as_deref()),
    ];
    let resolve = |template: &str| {
        let mut template = template.to_owned();
        for (placeholder, value) in placeholders {
            if template.contains(placeholder) {
                template = template.replace(placeholder, value?);
            }
        }
        let (path, value) = template.split_at(template.find(['=', '+', '*', '/'])?);
        let (operator, value) = value.split_at(1);
        let is_meant = |key: &str| {
            let sections = ["", "cluster.config.", "cluster.consul.", "cluster.nomad."];
            sections.iter().any(|section| key.strip_prefix(section) == Some(path))
        };
        let current =
            settings.iter().find(|(key, _)| is_meant(key)).map(|(_, value)| value.as_str());
        let scale = |old: u64| {
            let factor: u64 = value.parse().ok()?;
            let new = match operator {
                "+" => old.checked_add(factor)?,
                "*" => old.checked_mul(factor)?,
                _ => old.div_ceil(factor),
            };
            (new != old).then_some(new)
        };
        let new = match (operator, current) {
            ("=", Some(current)) => (current != value).then(|| value.to_owned())?,
            // A setting without a path belongs to another product.
            ("=", None) => path.contains('.').then(|| value.to_owned())?,
            (_, current) => match current?.parse() {
                Ok(number) => scale(number)?.to_string(),
                Err(_) => write_duration(scale(parse_duration(current?).ok()?)?),
            },
        };
        Some(format!("{path}={new}"))
    };
    // Longer timeouts would only postpone the effects of a misconfiguration.
    let is_final =
        [WRONG_KEY, WRONG_LABEL, REUSED_NAME, super::gossip::CORRECT].contains(&blame.cause);
    let general = kind.iter().flat_map(|kind| kind.remedies).filter(|_| !is_final);
    let mut all: Vec<Vec<String>> = Vec::new();
    for remedy in blame.cause.remedies.iter().chain(general) {
        let overrides = match *remedy {
            "{labels}" => labels(scenario),
            _ => remedy.split(' ').map(resolve).collect(),
        };
        all.extend(overrides.filter(|new| !all.contains(new)));
    }
    all
}

/// Returns the commands that a cause suggests, as timeline events. The operator reacts in a minute.
fn commands(found: &Explanation) -> Vec<String> {
    let cause = all_causes().filter(|cause| cause.name == found.cause.name);
    let actions = cause.flat_map(|cause| cause.remedies).filter_map(|text| text.strip_prefix('+'));
    let event = |action| {
        let script = found.chain.iter().find(|step| step.node.is_empty())?;
        let nodes = script.trace.get("nodes")?.to_string().replace('"', "").replace(',', ", ");
        let at = write_duration(script.time_ns.next_multiple_of(SECOND) + MINUTE);
        Some(format!("{{at: {at}, {action}: {nodes}}}"))
    };
    actions.filter_map(event).collect()
}

/// Returns the last key in the path of an override.
fn key(setting: &str) -> &str {
    setting.split('=').next().and_then(|path| path.rsplit('.').next()).unwrap_or(setting)
}

/// Returns whether the product's configuration has a key for each of the overrides.
fn is_expressible(changed: &CheckedScenario, settings: &[String]) -> bool {
    let (product, pool) =
        product_of_preset(changed.preset.name).unwrap_or((Product::Memberlist, Pool::Lan));
    let options = ExportOptions { scenario: Some(changed), ..ExportOptions::default() };
    let cluster = &changed.plan.cluster;
    let configs = cluster.groups.iter().map(|group| &cluster.configs[usize::from(group.config)]);
    let mut refused = configs.filter_map(|c| export(product, pool, c, options).err()).flatten();
    let names = settings.iter().filter(|setting| !setting.ends_with("=null"));
    let names: Vec<_> = names.map(|setting| key(setting)).collect();
    refused.all(|setting| !names.contains(&&*setting.name))
}

/// Returns the total size of all problems of one kind in each run.
fn totals(problem: &Problem, runs: &[Run]) -> Vec<f64> {
    runs.iter().map(|run| cases(problem, run).iter().map(|case| case.size as f64).sum()).collect()
}

/// A remedy that helps in the scenario.
struct Helpful {
    remedy: Remedy,
    scenario: Scenario,
    checked: CheckedScenario,
}

impl Experiments<'_> {
    /// Tests the changes that an explanation suggests, and returns those that make its problem
    /// significantly smaller without causing another one. `seeds` overrides the number of seeds.
    ///
    /// # Errors
    ///
    /// Returns an error if threads cannot be started or the memory limit is exceeded.
    pub fn remedies(&mut self, found: &Explanation, seeds: Option<u32>) -> Result<Remedies, Error> {
        self.limit = self.budget;
        // More seeds reveal smaller effects, if they are cheap.
        let usual = self.seeds.max(if 8 * self.spent < self.budget { 2 * MIN_SEEDS } else { 0 });
        let seeds = seeds.map_or(usual, |seeds| (seeds as usize).max(MIN_SEEDS));
        let mut all = Remedies { seeds, ..Remedies::default() };
        let overrides = found.candidates.iter().map(|settings| (settings.clone(), None));
        let commands = commands(found).into_iter().map(|event| (Vec::new(), Some(event)));
        let (mut helpful, mut plans) = (Vec::new(), vec![self.checked.plan.clone()]);
        for (settings, event) in overrides.chain(commands) {
            let added = event.as_ref().map(|event| edit::add_entry(&self.scenario.file(), event));
            let Ok(added) = added.transpose() else { continue };
            let base = added.map_or_else(|| self.scenario.clone(), |t| Scenario::raw("remedy", &t));
            let pairs = settings.iter().filter_map(|setting| setting.split_once('='));
            let scenario = pairs.fold(base, |all, (path, value)| all.set(&full_path(path), value));
            let Ok(checked) = scenario.check() else { continue };
            if plans.contains(&checked.plan) || !is_expressible(&checked, &settings) {
                continue;
            }
            plans.push(checked.plan.clone());
            let mut remedy = Remedy { settings, event, ..Remedy::default() };
            match Halt::allow_stop(self.helps(&checked, seeds, &mut remedy))? {
                Some(true) => helpful.push(Helpful { remedy, scenario, checked }),
                Some(false) => all.rejected += 1,
                None => all.untested += 1,
            }
        }
        // Among similar results, explicit values come first, and then the order of the candidates.
        let is_reset = |remedy: &Remedy| remedy.settings.iter().any(|s| s.ends_with("=null"));
        helpful.sort_by_key(|one| ((one.remedy.remainder * 10.0) as u32, is_reset(&one.remedy)));
        let path = |remedy: &Remedy| remedy.settings.first().map(|first| key(first).to_owned());
        for mut one in helpful {
            let is_repeated = all.changes.iter().any(|old| path(old) == path(&one.remedy));
            if all.changes.len() == SHOWN || is_repeated {
                continue;
            }
            match Halt::allow_stop(self.is_safe(&mut one, seeds))? {
                Some(false) => all.rejected += 1,
                verdict => all.changes.push(Remedy { is_guarded: verdict.is_some(), ..one.remedy }),
            }
        }
        Ok(all)
    }

    /// Measures the effect of a remedy in the scenario, and returns whether it helps.
    fn helps(
        &mut self,
        changed: &CheckedScenario,
        seeds: usize,
        remedy: &mut Remedy,
    ) -> Result<bool, Halt> {
        let problem = self.target.problem.clone();
        let before = totals(&problem, self.runs(Trial::ORIGINAL, seeds)?);
        if before.iter().filter(|size| **size > 0.0).count() < MIN_SEEDS {
            // No effect could be significant.
            return Err(Halt::Stopped);
        }
        let trials = [Trial::ORIGINAL, self.trial(changed, false)];
        let runs = [self.runs(trials[0], seeds)?.to_vec(), self.runs(trials[1], seeds)?.to_vec()];
        let sizes = |problem: &Problem| runs.each_ref().map(|runs| totals(problem, runs));
        let remainder = |[a, b]: &[Vec<f64>; 2]| b.iter().sum::<f64>() / a.iter().sum::<f64>();
        let own = sizes(&problem);
        remedy.runs = own.each_ref().map(|all| all.iter().filter(|size| **size > 0.0).count());
        remedy.remainder = remainder(&own);
        // Longer timers also extend deadlines, which hides a problem without changing its symptom.
        let symptom = problem.check.as_ref().and_then(|check| check.symptom.as_deref());
        let is_hidden = symptom.is_some_and(|symptom| remainder(&sizes(symptom)) >= 1.0);
        let [before, after] = runs.each_ref().map(|runs| {
            runs.iter().flat_map(|run| run.expectations.values()).map(|t| t.pending).sum::<u64>()
        });
        let count = runs[0].iter().map(|run| cases(&problem, run).len() as u64).sum();
        let is_postponed = Kind::of(&problem).metric.counts_missed_messages()
            && 2 * after.saturating_sub(before) >= count;
        let is_rarer = remedy.runs[1] <= remedy.runs[0];
        let is_smaller = remedy.remainder <= REMAINDER && is_lower(&own[0], &own[1]);
        Ok(is_smaller && is_rarer && !is_hidden && !is_postponed)
    }

    /// Returns whether a remedy causes no problem, in the scenario and under the standard conditions.
    /// Records its worst cost.
    fn is_safe(&mut self, one: &mut Helpful, seeds: usize) -> Result<bool, Halt> {
        let mut worst = (false, LARGE);
        // A condition starts all groups as one cluster, which needs one label.
        let paths = one.remedy.settings.iter().filter_map(|s| Some(s.split_once('=')?.0));
        let labels = paths.filter(|path| path.ends_with(".config.label"));
        let merged = labels.fold(one.scenario.clone(), |all, path| all.set(path, "cluster"));
        let conditions = standard(&self.checked, std::slice::from_ref(&one.checked));
        for condition in [Condition::SCENARIO].into_iter().chain(conditions) {
            let is_own = condition == Condition::SCENARIO;
            let changed = if is_own { &one.scenario } else { &merged };
            let sides = [self.scenario, changed].map(|s| s.clone().under(&condition).check());
            let [Ok(a), Ok(b)] = sides else { continue };
            // A condition replaces the timeline, and with it any change of a procedure.
            if a.hash == b.hash {
                continue;
            }
            let trials = [self.trial(&a, false), self.trial(&b, false)];
            let mut effects =
                self.effects(trials, if is_own { seeds } else { MIN_SEEDS }, &condition)?;
            let is_problem = |effect: &Effect| effect.change.statistic.metric.is_problem();
            if !is_own && effects.iter().any(|e| is_problem(e) && e.grade == Grade::Unclear) {
                effects = self.effects(trials, 3 * MIN_SEEDS, &condition)?;
            }
            for effect in effects {
                let (statistic, is_clear) =
                    (effect.change.statistic, effect.grade != Grade::Unclear);
                // A missing voter does not affect clients, so it can be the price of a quorum.
                let is_harm = is_problem(&effect) && statistic.metric != &VOTERS_CHECK;
                if is_harm && is_clear {
                    return Ok(false);
                }
                let rank = (is_problem(&effect), effect.change.factor());
                // A single case of a problem would hide the costs that are certain.
                let is_repeated = effect.change.events.is_some_and(|[a, b]| b > a + 1);
                if rank > worst && (is_clear || is_harm && is_repeated) {
                    let doubt = if is_clear { "" } else { "possibly " };
                    let cost = format!("{doubt}{} {}", effect.change.describe(), condition.phrase);
                    (worst, one.remedy.cost) = (rank, Some(cost));
                }
            }
        }
        Ok(true)
    }

    /// Returns what gets worse from one trial to another.
    fn effects(
        &mut self,
        [a, b]: [Trial; 2],
        seeds: usize,
        condition: &Condition,
    ) -> Result<Vec<Effect>, Halt> {
        let report = |runs: &[Run]| Report::from_runs(ScenarioInfo::default(), runs.to_vec(), &[]);
        let reports = [&report(self.runs(a, seeds)?), &report(self.runs(b, seeds)?)];
        let mut statistics = guard::statistics(&reports, &[]);
        statistics.retain(|statistic| !condition.ignored.contains(&statistic.metric));
        let all = Effect::all(&statistics, reports, Guard { limit: MAX_REGRESSION, exempt: &[] });
        Ok(all.into_iter().filter(Effect::is_cost).collect())
    }
}

//! Turns a cause's remedies into overrides, and tests them in the scenario and under the standard
//! conditions.

use wavetank_applications::consul;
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
    evidence::Blame,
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

/// Returns the value at a path of the resolved settings, which may be a map, as YAML.
pub(super) fn value_at(settings: &[(String, String)], path: &str) -> Option<String> {
    if let Some((_, value)) = settings.iter().find(|(key, _)| key == path) {
        return Some(value.clone());
    }
    let below = settings.iter().filter_map(|(key, _)| key.strip_prefix(path)?.strip_prefix('.'));
    let mut keys: Vec<_> = below.filter_map(|rest| rest.split('.').next()).collect();
    keys.dedup();
    let pair = |key| Some(format!("{key}: {}", value_at(settings, &format!("{path}.{key}"))?));
    let pairs: Vec<_> = keys.into_iter().filter_map(pair).collect();
    (!pairs.is_empty()).then(|| format!("{{{}}}", pairs.join(", ")))
}

/// Returns the overrides that give all groups the `encryption` or `label` of the largest group that
/// has one.
pub(super) fn unify(scenario: &CheckedScenario, key: &str) -> Option<Vec<String>> {
    let (settings, groups) = (scenario.settings(), &scenario.plan.cluster.groups);
    let path = |group: &Group| format!("cluster.groups.{}.config.{key}", group.name);
    let own = |group: &Group| {
        let value = value_at(&settings, &path(group));
        let value = value.or_else(|| value_at(&settings, &format!("cluster.{key}")));
        value.filter(|value| value != "none" && value != "\"\"")
    };
    let shared = own(groups.iter().rev().filter(|g| own(g).is_some()).max_by_key(|g| g.nodes)?)?;
    let others = groups.iter().filter(|group| own(group).as_ref() != Some(&shared));
    Some(others.map(|group| format!("{}={shared}", path(group))).collect())
}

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
    let loki_time = cluster.configs[0].app.filter(|_| scenario.preset.name == "loki");
    let loki_time = loki_time.map(|app| write_duration(app.heartbeat_timeout));
    let upgrade = cluster.servers.as_ref().map(|all| {
        let [_, (major, minor, patch)] = all.config.product.versions();
        let product =
            if all.config.product == consul::Product::Consul { "consul" } else { "nomad" };
        format!("cluster.{product}.version={major}.{minor}.{patch}")
    });
    // Consul has `min_quorum` since 1.6.2.
    let version = value_at(&settings, "cluster.consul.version").unwrap_or_default();
    let version: Vec<u32> = version.trim_matches('"').split('.').flat_map(str::parse).collect();
    let min_quorum =
        servers.as_deref().filter(|_| version.is_empty() || version[..] >= [1, 6, 2][..]);
    let one_by_one = blame.event.as_ref().and_then(|id| {
        let event = value_at(&settings, &format!("timeline.{id}"))?;
        let (when, options) = event.split_once(" restart: {")?;
        let options = options.replace(" delay:", " down:");
        Some(format!("{when} rolling-restart: {{wait: healthy, {options}"))
    });
    let peers = if servers.is_some() { "servers" } else { "all" };
    let all_peers = format!("{{nodes: {peers}, discovery: dns}}");
    let placeholders = [
        ("{event}", blame.event.as_deref()),
        ("{name}", Some(name)),
        ("{profile}", profile),
        ("{servers}", servers.as_deref()),
        ("{min_quorum}", min_quorum),
        ("{forget_time}", forget_time.as_deref()),
        ("{loki_time}", loki_time.as_deref()),
        ("{upgrade}", upgrade.as_deref()),
        ("{one_by_one}", one_by_one.as_deref()),
        ("{all_peers}", Some(&all_peers)),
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
        let current = settings
            .iter()
            .find(|(key, _)| is_meant(key))
            .map(|(_, value)| value.trim_matches('"'));
        // Consul runs a check at most once per second.
        let minimum = if path.ends_with(".check.interval") { SECOND } else { 0 };
        let scale = |old: u64| {
            let factor: u64 = value.parse().ok()?;
            let new = match operator {
                "+" => old.checked_add(factor)?,
                "*" => old.checked_mul(factor)?,
                _ => old.div_ceil(factor).max(minimum),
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
    let general = kind.iter().flat_map(|kind| kind.remedies).filter(|_| !blame.is_final());
    let server_slots = cluster.servers.iter().flat_map(|all| all.slots.iter());
    let mut groups: Vec<&str> = server_slots.map(|slot| &*cluster.locate(slot).0.name).collect();
    groups.dedup();
    let variants = |remedy: &&str| match remedy.split_once("{server_group}") {
        Some((start, end)) => groups.iter().map(|group| format!("{start}{group}{end}")).collect(),
        None => vec![(*remedy).to_owned()],
    };
    let mut all: Vec<Vec<String>> = Vec::new();
    for remedy in blame.cause.remedies.iter().chain(general).flat_map(variants) {
        let overrides = match &*remedy {
            "{labels}" => labels(scenario),
            _ => remedy.split(' ').map(resolve).collect(),
        };
        all.extend(overrides.filter(|new| !all.contains(new)));
    }
    all
}

/// Returns the commands that a cause suggests, as timeline events. The operator reacts in a minute.
/// If the nodes differ between runs, an override gives them a name.
fn commands(scenario: &CheckedScenario, found: &Explanation) -> Vec<Remedy> {
    let cause = all_causes().filter(|cause| cause.name == found.cause.name);
    let actions = cause.flat_map(|cause| cause.remedies).filter_map(|text| text.strip_prefix('+'));
    let all = scenario.settings();
    let command = |action| {
        let script = found.chain.iter().find(|step| step.node.is_empty())?;
        let id = script.trace.get("event")?.as_str()?.split('#').next()?;
        let path = format!("timeline.{id}.{}.nodes", script.trace.get("what")?.as_str()?);
        let selector = value_at(&all, &path).unwrap_or_default();
        let saved = ["as", "picked"].iter().find_map(|k| value_at(&all, &format!("{path}.{k}")));
        let varies =
            ["pick:", "leader", "followers", "holder"].iter().any(|w| selector.contains(w));
        let mut settings = Vec::new();
        let nodes = match saved {
            Some(name) => format!("{{nodes: {{picked: {name}}}}}"),
            None if varies => {
                let keys = selector.strip_prefix('{').map(str::to_owned);
                let keys = keys.unwrap_or_else(|| format!("nodes: {selector}}}"));
                settings.push(format!("{path}={{as: failed, {keys}"));
                "{nodes: {picked: failed}}".to_owned()
            }
            None => script.trace.get("nodes")?.to_string().replace('"', "").replace(',', ", "),
        };
        let at = write_duration(script.time_ns.next_multiple_of(SECOND) + MINUTE);
        let event = Some(format!("{{at: {at}, {action}: {nodes}}}"));
        Some(Remedy { settings, event, ..Remedy::default() })
    };
    actions.filter_map(command).collect()
}

/// Returns the last key in the path of an override.
fn key(setting: &str) -> &str {
    setting.split('=').next().and_then(|path| path.rsplit('.').next()).unwrap_or(setting)
}

/// Returns whether the product's configuration has a key for each of the overrides.
fn is_expressible(old: &CheckedScenario, changed: &CheckedScenario, settings: &[String]) -> bool {
    let (product, pool) =
        product_of_preset(changed.preset.name).unwrap_or((Product::Memberlist, Pool::Lan));
    let options = ExportOptions { scenario: Some(changed), ..ExportOptions::default() };
    let cluster = &changed.plan.cluster;
    let configs = cluster.groups.iter().map(|group| &cluster.configs[usize::from(group.config)]);
    let mut refused = configs.filter_map(|c| export(product, pool, c, options).err()).flatten();
    // A label that other nodes already have is available.
    let is_known = |s: &str| s.ends_with("=null") || key(s) == "label" && old.labels.len() > 1;
    let names = settings.iter().filter(|setting| !is_known(setting));
    let names: Vec<_> = names.map(|setting| key(setting)).collect();
    // This pair is Loki's `autoforget_unhealthy`, which exports do not write.
    names == ["auto_forget", "cautious_forget"]
        || refused.all(|setting| !names.contains(&&*setting.name))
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
        let is_counted = self.target.problem.is_only_counted;
        let mut all = Remedies { seeds, is_counted, ..Remedies::default() };
        let overrides = found.candidates.iter().cloned();
        let overrides = overrides.map(|settings| Remedy { settings, ..Remedy::default() });
        let (mut helpful, mut plans) = (Vec::new(), vec![self.checked.plan.clone()]);
        for mut remedy in overrides.chain(commands(&self.checked, found)) {
            let pairs = remedy.settings.iter().filter_map(|setting| setting.split_once('='));
            let mut scenario = pairs
                .fold(self.scenario.clone(), |all, (path, value)| all.set(&full_path(path), value));
            if let Some(event) = &remedy.event {
                let Ok(text) = edit::add_entry(&scenario.file(), event) else { continue };
                scenario = Scenario::raw("remedy", &text);
            }
            let Ok(checked) = scenario.check() else { continue };
            if plans.contains(&checked.plan)
                || !is_expressible(&self.checked, &checked, &remedy.settings)
            {
                continue;
            }
            plans.push(checked.plan.clone());
            match Halt::allow_stop(self.helps(&checked, seeds, &mut remedy))? {
                Some(true) => helpful.push(Helpful { remedy, scenario, checked }),
                Some(false) => all.reject(&remedy),
                None => all.untested += 1,
            }
        }
        // Among similar results, settings precede procedures, and explicit values precede resets.
        helpful.sort_by_key(
            |Helpful { remedy: Remedy { settings, event, remainder, .. }, .. }| {
                let is_procedure =
                    event.is_some() || settings.iter().any(|s| s.starts_with("timeline."));
                (
                    (remainder * 10.0) as u32,
                    is_procedure,
                    settings.iter().any(|s| s.ends_with("=null")),
                )
            },
        );
        let path = |remedy: &Remedy| remedy.settings.first().map(|first| key(first).to_owned());
        for mut one in helpful {
            let is_repeated = all.changes.iter().any(|old| path(old) == path(&one.remedy));
            if all.changes.len() == SHOWN || is_repeated {
                continue;
            }
            match Halt::allow_stop(self.is_safe(&mut one, seeds))? {
                Some(false) => all.reject(&one.remedy),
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
    /// Records its worst clear cost, and the worst problem that it may cause.
    fn is_safe(&mut self, one: &mut Helpful, seeds: usize) -> Result<bool, Halt> {
        let (mut worst, mut costs) = ([(false, LARGE); 2], [None, None]);
        // A condition starts all groups as one cluster, which needs one label.
        let pairs = one.remedy.settings.iter().filter_map(|setting| setting.split_once('='));
        let labels: Vec<_> = pairs.filter(|(path, _)| path.ends_with(".config.label")).collect();
        let merged =
            labels.iter().fold(one.scenario.clone(), |all, (path, _)| all.set(path, labels[0].1));
        // After an outage without an end, more traffic or an election is a sign of the cure.
        let is_endless = self.problem.check.is_some() && self.problem.until_ns.is_none();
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
                // A single case of a problem may be chance.
                let is_repeated = effect.change.events.is_some_and(|[a, b]| b > a + 1);
                let is_cure = is_own && is_endless && !is_problem(&effect);
                let index = usize::from(!is_clear);
                if rank > worst[index] && !is_cure && (is_clear || is_harm && is_repeated) {
                    let doubt = if is_clear { "" } else { "possibly " };
                    let cost = format!("{doubt}{} {}", effect.change.describe(), condition.phrase);
                    (worst[index], costs[index]) = (rank, Some(cost));
                    one.remedy.cost = costs.iter().flatten().cloned().reduce(|a, b| a + "; " + &b);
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

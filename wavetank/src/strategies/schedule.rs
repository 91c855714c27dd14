//! Random fault schedules, and the scenarios that they turn into.

use std::{fmt, ops::RangeInclusive};

use proptest::{
    collection::vec,
    prelude::*,
    sample::{Index, select},
};
use wavetank_protocol::{
    Nanos,
    time::{MILLISECOND, SECOND},
};
use wavetank_reports::report::OrderedMap;
use wavetank_scenarios::{
    CheckedScenario, Fault, FuzzBounds, Overrides, Targets, edit, write_duration,
};
use wavetank_sim_core::{plan::RepeatLimit, threshold::Threshold};

use crate::{Error, Scenario, recovery};

/// The earliest start of a fault, in milliseconds.
const EARLIEST: u64 = 1_000;

/// The events of a `timeline` in YAML flow style, sorted by start time.
#[derive(Clone, PartialEq, Eq)]
pub struct Faults {
    events: Vec<Event>,
}

/// One fault. Times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    at: u64,
    end: u64,
    kind: Fault,
    text: String,
}

impl Faults {
    /// Creates an empty fault schedule.
    pub fn none() -> Self {
        Self { events: Vec::new() }
    }

    /// Returns each timeline event as YAML, without the leading dash.
    pub fn entries(&self) -> impl ExactSizeIterator<Item = &str> {
        self.events.iter().map(|event| event.text.as_str())
    }

    /// Returns the kind of each fault.
    pub fn kinds(&self) -> Vec<Fault> {
        self.events.iter().map(|event| event.kind).collect()
    }
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("timeline:")?;
        if self.events.is_empty() {
            return f.write_str(" []");
        }
        self.entries().try_for_each(|entry| write!(f, "\n  - {entry}"))
    }
}

/// Generates schedules of at least one fault within `bounds`. Faults start in the first `window`
/// nanoseconds. They shrink toward fewer, earlier, shorter and milder ones.
///
/// # Panics
///
/// Panics if `bounds` allows no fault.
pub fn faults(bounds: &FuzzBounds, window: Nanos) -> impl Strategy<Value = Faults> + use<> {
    let keeps_servers = bounds.targets_servers && !bounds.faults.contains(&Fault::PermanentLoss);
    vec(fault(bounds, window), 1..=bounds.max_faults).prop_map(move |mut events| {
        events.sort();
        if keeps_servers {
            postpone_starts(&mut events);
        }
        Faults { events }
    })
}

/// Makes restarted nodes start only while the network is whole. A server whose first join fails is
/// lost for good once autopilot has removed it, because no node then reconnects to it.
fn postpone_starts(events: &mut [Event]) {
    let outages = events.iter().filter(|e| matches!(e.kind, Fault::Partition | Fault::Block));
    let outages: Vec<_> = outages.map(|outage| outage.at..=outage.end).collect();
    for event in events.iter_mut().filter(|event| is_restart(event.kind)) {
        let delay = |end: u64| format!("delay: {}", write_duration((end - event.at) * MILLISECOND));
        let after = |end, outage: &RangeInclusive<u64>| {
            if outage.contains(&end) { outage.end() + 1000 } else { end }
        };
        let end = outages.iter().fold(event.end, after);
        event.text = event.text.replace(&delay(event.end), &delay(end));
        event.end = end;
    }
}

fn is_restart(kind: Fault) -> bool {
    matches!(kind, Fault::Restart | Fault::Readdress | Fault::ReuseAddress | Fault::Wipe)
}

fn fault(bounds: &FuzzBounds, window: Nanos) -> impl Strategy<Value = Event> + use<> {
    let [window, longest, max_delay] =
        [window, bounds.max_duration, bounds.max_delay].map(|time| (time / MILLISECOND).max(1));
    // Whole seconds are easier to read, unless the bound is short.
    let in_steps = |least: u64, most: u64| {
        let step = if most >= 20_000 { 1000 } else { 1 };
        (least.div_ceil(step).max(1)..=(most / step).max(1)).prop_map(move |steps| steps * step)
    };
    // Short faults are as interesting as long ones, so they get their own share of the cases.
    let duration = (in_steps(1, longest), 0..3_u8)
        .prop_map(|(time, kind)| if kind == 2 { time.div_ceil(20) } else { time });
    let percent = |most: f64| 0..=(100.0 * most) as u64;
    let severity = (percent(bounds.max_nodes), 1..=100_u32, 1..=max_delay, any::<bool>());
    let (max_loss, partition_scale) = (bounds.max_loss, bounds.partition_scale);
    let instance = if bounds.has_ring { ", instance_id: new" } else { "" };
    let (kinds, has_servers) = (select(bounds.faults.clone()).no_shrink(), bounds.targets_servers);
    let kind = (kinds, any::<Index>().no_shrink());
    let all = bounds.clone();
    let kind = kind.prop_map(move |(kind, index)| (kind, index.get(&targets(kind, &all)).clone()));
    let has_applications = !(bounds.services.is_empty() && bounds.locks.is_empty());
    // The service, the lock, and the numbers of a flap's failures and of tenths that each lasts.
    let details = if has_applications {
        (one_of(&bounds.services), one_of(&bounds.locks), 2..=10_u64, 1..=9_u64).boxed()
    } else {
        Just((String::new(), String::new(), 1, 1)).boxed()
    };
    let parts = (kind, severity, duration, in_steps(EARLIEST.min(window), window), details);
    parts.prop_map(
        move |((kind, targets), (nodes, loss, delay, variant), duration, at, details)| {
            let (service, lock, flaps, tenths) = details;
            // A percentage of the bound, in percent with at most four decimals.
            let loss = libm::rint(1e4 * max_loss * f64::from(loss)) / 1e4;
            let pick = if nodes == 0 { "1".to_owned() } else { format!("{nodes}%") };
            let instances = format!("service: {service}, nodes: {{pick: {pick}}}");
            let mode = if variant { "hang" } else { "exit" };
            // Without `repick`, a restart could bring back a node that has crashed or left.
            let pick = if is_restart(kind) { format!("{pick}, repick: true") } else { pick };
            let who = match targets {
                Targets::Any => format!("{{pick: {pick}}}"),
                Targets::Among(nodes) => format!("{{{nodes}, pick: {pick}}}"),
                Targets::Exactly(nodes) => nodes,
            };
            let duration = duration * if kind == Fault::Partition { partition_scale } else { 1 };
            let [start, length] = [at, duration].map(|time| write_duration(time * MILLISECOND));
            let once = |action: String| (0, format!("{{at: {start}, {action}}}"));
            let during =
                |action: String| (duration, format!("{{at: {start}, for: {length}, {action}}}"));
            let restart = |options: &str| {
                (duration, once(format!("restart: {{nodes: {who}, delay: {length}{options}}}")).1)
            };
            let wiped = if has_servers { ", data: wiped" } else { "" };
            let (length, text) = match kind {
                // Services and lock holders outlive their agent, but not their host.
                Fault::Crash if variant && has_applications => {
                    once(format!("crash: {{nodes: {who}, kind: host}}"))
                }
                Fault::PermanentLoss if variant => once(format!("leave: {{nodes: {who}}}")),
                Fault::Crash | Fault::PermanentLoss => once(format!("crash: {{nodes: {who}}}")),
                Fault::Leave => once(format!("leave: {{nodes: {who}}}")),
                Fault::Restart => restart(""),
                Fault::Readdress => restart(", address: new"),
                Fault::ReuseAddress => restart(&format!(", name: new{instance}{wiped}")),
                Fault::Wipe => restart(wiped),
                Fault::Update => once(format!("update: {{nodes: {who}}}")),
                Fault::Pause => during(format!("pause: {{nodes: {who}}}")),
                Fault::Slow => during(format!("slow: {{nodes: {who}, service: {delay}ms}}")),
                Fault::Loss => during(format!("loss: {{probability: {loss}%}}")),
                Fault::Delay => {
                    during(format!("delay: {{latency: {delay}ms, jitter: {}ms}}", delay / 2))
                }
                Fault::Duplicate => during(format!("duplicate: {{probability: {loss}%}}")),
                Fault::Block => {
                    let protocol = if variant { "tcp" } else { "udp" };
                    during(format!("block: {{nodes: {who}, protocol: {protocol}}}"))
                }
                Fault::Partition => {
                    let direction = if variant { ", direction: to" } else { "" };
                    during(format!("partition: {{nodes: {who}{direction}}}"))
                }
                Fault::Disk => {
                    let latency =
                        if variant { String::new() } else { format!(", latency: {delay}ms") };
                    during(format!("disk: {{nodes: {who}{latency}}}"))
                }
                Fault::FailService => {
                    during(format!("fail-service: {{{instances}, mode: {mode}}}"))
                }
                Fault::FlapService => {
                    let [down, up] = [tenths, 10 - tenths].map(|tenths| {
                        write_duration((duration * tenths / (10 * flaps)).max(10) * MILLISECOND)
                    });
                    during(format!(
                        "flap-service: {{{instances}, mode: {mode}, down: {down}, up: {up}}}"
                    ))
                }
                Fault::DeregisterService => during(format!("deregister-service: {{{instances}}}")),
                Fault::ReleaseLock => {
                    let mode = if variant { "kill" } else { "graceful" };
                    during(format!("release-lock: {{lock: {lock}, mode: {mode}}}"))
                }
            };
            Event { at, end: at + length, kind, text }
        },
    )
}

/// Returns the equally likely targets of a kind of fault. There is at least one.
fn targets(kind: Fault, bounds: &FuzzBounds) -> Vec<Targets> {
    let first_of = |first: &[Targets], second: &[Targets]| {
        [first, second, &[Targets::Any]].into_iter().find(|all| !all.is_empty()).map(<[_]>::to_vec)
    };
    let exactly = |role: &str| Targets::Exactly(role.to_owned());
    let among = |role: &str| Targets::Among(format!("nodes: {role}"));
    let servers = vec![exactly("leader"), among("followers"), among("servers")];
    if matches!(kind, Fault::Crash | Fault::Leave) {
        first_of(&bounds.expendable, &bounds.essential).unwrap_or_default()
    } else if kind == Fault::PermanentLoss {
        first_of(&bounds.essential, &bounds.expendable).unwrap_or_default()
    } else if !bounds.targets_servers {
        vec![Targets::Any]
    } else if matches!(kind, Fault::Disk | Fault::Wipe) {
        servers
    } else {
        // A few servers among many clients would rarely be picked, so half of the faults target
        // them. With locks, a third of all faults target the holders instead.
        let holders = if bounds.locks.is_empty() { 0 } else { 3 };
        [vec![Targets::Any; 3], servers, vec![exactly("holder"); holders]].concat()
    }
}

/// Generates one of the names as a YAML string. Without names, the string is empty.
fn one_of(names: &[String]) -> BoxedStrategy<String> {
    let names: Vec<String> = names.iter().map(|name| format!("\"{name}\"")).collect();
    if names.is_empty() { Just(String::new()).boxed() } else { select(names).boxed() }
}

/// A scenario that is ready to receive fault schedules.
#[derive(Clone, Debug)]
pub(crate) struct Template {
    /// A self-contained scenario file whose timeline can be extended.
    pub text: String,
    /// The checked form of the original scenario.
    pub original: CheckedScenario,
}

impl Template {
    /// Prepares a scenario. Its repeating events stop at its `duration`, so that it can settle.
    pub fn new(scenario: &Scenario) -> Result<Self, Error> {
        let original = scenario.check()?;
        let until = write_duration(original.plan.duration);
        let endless = original.plan.timeline.iter().enumerate().filter(|(_, entry)| {
            entry.repeat.is_some_and(|repeat| repeat.limit == RepeatLimit::End)
        });
        let limits: Vec<_> =
            endless.map(|(i, _)| (format!("timeline[{i}].until"), until.clone())).collect();
        let limited = scenario.clone().with_settings(&limits);
        let probe = "{at: 0s, loss: 1%}";
        let text = limited.edited_text().filter(|text| edit::add_entry(text, probe).is_ok());
        let text = text.map_or_else(|| limited.check().map(|checked| checked.resolved()), Ok)?;
        Ok(Self { text, original })
    }

    /// Generates a fault schedule within `bounds`, and the seed of its run.
    pub fn cases(&self, bounds: &FuzzBounds) -> impl Strategy<Value = (Faults, u32)> + use<> {
        (faults(bounds, self.original.plan.duration), (1..1_000_000_u32).no_shrink())
    }

    /// Returns the single-seed scenario with these faults, and, if it `settles`, time without
    /// faults at the end. `thresholds` replace the original ones.
    pub fn scenario(
        &self,
        (faults, seed): &(Faults, u32),
        thresholds: &[&Threshold],
        settles: bool,
    ) -> Result<Scenario, Error> {
        let ends = faults.events.iter().map(|event| event.end * MILLISECOND);
        let settle = if settles { self.original.fuzz.settle } else { 0 };
        let plan = &self.original.plan;
        let own = if settles { recovery::faults_end(plan, plan.duration) } else { 0 };
        // An event must start before the end of the run.
        let end = ends.fold(plan.duration.max(own), Nanos::max).saturating_add(settle + 1);
        let mut by_metric = OrderedMap::<Vec<String>>::default();
        for Threshold { metric, expression, .. } in thresholds {
            by_metric.entry(metric.name.to_owned()).or_default().push(format!("\"{expression}\""));
        }
        let each = by_metric.iter().map(|(metric, all)| format!("{metric}: [{}]", all.join(", ")));
        let set = [
            ("duration", write_duration(end.div_ceil(SECOND).saturating_mul(SECOND))),
            ("seed", seed.to_string()),
            ("seeds", "1".to_owned()),
            ("thresholds", format!("{{{}}}", each.collect::<Vec<_>>().join(", "))),
        ];
        let set = set.map(|(key, value)| (key.to_owned(), value)).to_vec();
        let mut text = edit::change(&self.text, &Overrides { set, ..Overrides::default() })?;
        for entry in faults.entries() {
            text = edit::add_entry(&text, entry).map_err(Error::Usage)?;
        }
        Ok(Scenario::raw(&self.original.plan.name, &text))
    }
}

//! Renders explanations for the terminal.

use indexmap::IndexMap;
use wavetank_sim_core::outcome::Unit;

use super::{Breakdown, Explanation, Finding, Problem, Proof, Remedies, Remedy};
use crate::{
    answers::document::abbreviated_names,
    document::{Cell, Table},
    terminal::{TextPage, Tone, style},
    units::{brief, plural, time},
};

/// The number of rows in a list, which its kinds share. Every kind gets at least one.
const LISTED: usize = 20;

/// What an operator does, for the remedies whose overrides or events contain these texts.
const ACTIONS: &[(&str, &str)] = &[
    (", force-leave: ", "Run `force-leave` for the failed nodes"),
    (", forget: ", "Forget the failed instances on the ring page"),
    ("{wait: healthy", "Restart one server at a time, and wait until it is healthy"),
    (".wait=healthy", "Wait until each restarted server is healthy"),
    (".parallel=", "Restart one node at a time"),
    (".order=", "Restart the servers in the order of their names"),
    (".strategy=", "Start each new node before stopping an old one"),
    (".leave=false", "Stop nodes without a graceful leave"),
    (".data=kept", "Keep the data directory"),
    (".address=same", "Keep the address across restarts"),
    (".name=same", "Keep the node name across restarts"),
    (".name=new", "Restart under a new node name"),
    (".name_of=", "Give each node a unique name"),
    (".node_id=new", "Restart with a new node ID"),
    (".node_id=", "Keep the node ID together with the data directory"),
    (".node_id_of=", "Give each node a unique node ID"),
    (".instance_id=", "Keep the instance ID across restarts"),
    (".encryption=", "Give all nodes the same gossip key"),
    (".label=", "Use one label per cluster, on all of its nodes"),
    (".retry_join=", "Retry the join with addresses from DNS"),
    (".nodes=", "Add two servers"),
    (".version=", "Upgrade"),
    ("cautious_forget=true", "Enable Loki's `autoforget_unhealthy`"),
];

/// Formats the time of an event in a chain, such as `12.500s`.
pub(super) fn timestamp(ns: u64) -> String {
    format!("{}.{:03}s", ns / 1_000_000_000, ns / 1_000_000 % 1000)
}

impl Problem {
    /// Returns when the problem happened, such as `at 12s for 3.5s`.
    pub fn period(&self) -> String {
        match self.until_ns.map(|until| until.saturating_sub(self.from_ns)) {
            _ if self.is_only_counted => "during the run".to_owned(),
            Some(0) => format!("at {}", time(self.from_ns)),
            Some(length) => format!("at {} for {}", time(self.from_ns), time(length)),
            None => format!("from {} until the end", time(self.from_ns)),
        }
    }

    /// Describes the problem, such as `false positive (node-3) at 12s for 3.5s`.
    pub fn describe(&self) -> String {
        match self.subject.as_str() {
            "" => format!("{} {}", self.kind, self.period()),
            subject => format!("{} ({subject}) {}", self.kind, self.period()),
        }
    }
}

/// Renders the worst problems of each kind as a numbered table, and then the symptoms as another.
pub fn list(problems: &[Problem], width: usize, color: bool) -> String {
    let mut page = TextPage::new(width, color);
    let mut omitted = problems.len();
    for (title, is_symptom) in [("Problems", false), ("Symptoms", true)] {
        let mut kinds: IndexMap<&str, Vec<(usize, &Problem)>> = IndexMap::new();
        for (number, problem) in (1..).zip(problems).filter(|(_, p)| p.is_symptom == is_symptom) {
            kinds.entry(problem.kind).or_default().push((number, problem));
        }
        let is_first = page.out.is_empty();
        let each = if is_first { (LISTED / kinds.len().max(1)).max(1) } else { 1 };
        let mut shown: Vec<_> = kinds.values().flat_map(|all| all.iter().take(each)).collect();
        shown.sort_by_key(|(number, _)| *number);
        omitted -= shown.len();
        let rows = shown.iter().map(|(number, problem)| {
            let Problem { seed, kind, subject, .. } = problem;
            let cells = [number.to_string(), seed.to_string(), (*kind).to_owned(), subject.clone()];
            cells.into_iter().chain([problem.period()]).map(Cell::from).collect()
        });
        page.section(&Table::new(&[title, "seed", "kind", "about", "time"], rows));
    }
    if omitted > 0 {
        page.paragraph(2, style::FAINT, &format!("{omitted} more: --format json"));
    }
    page.out
}

impl Explanation {
    /// Renders the problem, its cause and the chain of events.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut page = TextPage::new(width, color);
        let Self { scenario, problem, cause, chain, .. } = self;
        let title = format!("{scenario}, seed {}: {}", problem.seed, problem.describe());
        let check = problem.check.iter().flat_map(|check| {
            let nodes = Some(abbreviated_names(&problem.observers, check.nodes));
            [
                ("Reason", Some(check.reason.to_owned()).filter(|_| check.reason != cause.name)),
                ("Nodes", nodes.filter(|nodes| !nodes.is_empty())),
                ("Deadline", (check.deadline_ns > 0).then(|| time(check.deadline_ns))),
                ("Traced through", check.symptom.as_deref().map(Problem::describe)),
            ]
        });
        let facts = check.filter_map(|(name, text)| Some(format!("{name}: {}.", text?)));
        page.header(&[title, facts.collect::<Vec<_>>().join(" ")]);
        page.line("");
        let proof = self.proof.as_ref();
        let doubt = if proof.is_none_or(Proof::is_confirmed) { "" } else { " (unconfirmed)" };
        page.paragraph(
            0,
            style::BOLD,
            &format!("Cause{doubt}: {}. {}.", cause.name, cause.sentence),
        );
        for other in proof.iter().flat_map(|proof| proof.sets.iter().skip(1)) {
            let Finding { name, sentence, .. } = &other.cause;
            if other.cause != *cause && other.triggers.iter().all(|one| one.is_confirmed) {
                page.paragraph(0, style::BOLD, &format!("Other cause: {name}. {sentence}."));
            }
        }
        let digits = chain.last().map_or(0, |step| timestamp(step.time_ns).len());
        let rows = chain.iter().map(|step| {
            let time = format!("{:>digits$}", timestamp(step.time_ns));
            vec![time.into(), step.node.as_str().into(), step.text.as_str().into()]
        });
        page.section(&Table::new(&["Events", "", ""], rows));
        if let Some(seed) = proof.and_then(|proof| proof.reduced_seed).filter(|_| digits > 0) {
            let note = format!("These events are from seed {seed} with only the triggers below.");
            page.paragraph(2, style::FAINT, &note);
        }
        if let Some(proof) = proof {
            proof.write(&mut page);
        }
        page.out
    }
}

impl Proof {
    /// Adds the triggers to a page.
    fn write(&self, page: &mut TextPage) {
        let [hits, runs] = self.reproduced;
        let sample = format!(" ({} in {hits} of {runs} fresh runs)", self.kind);
        page.heading(&format!("Triggers{}", if runs > 0 { &sample } else { "" }));
        for (index, set) in self.sets.iter().enumerate() {
            let title = match (set.triggers.len(), self.sets.len(), index) {
                (0, ..) => "None among the events and the network and cluster settings.",
                (1, 1, _) => "",
                (1, _, 0) => "Either",
                (1, ..) => "Or",
                (_, 1, _) => "All of",
                (.., 0) => "Either all of",
                _ => "Or all of",
            };
            page.paragraph(2, style::NONE, title);
            for one in &set.triggers {
                let mark = if one.is_confirmed { Tone::Good } else { Tone::Plain }.mark().0;
                let name = match one.path.strip_prefix("timeline.").filter(|id| !id.contains('.')) {
                    Some(id) => format!("event `{id}` ({})", one.value),
                    None if one.value.is_empty() => one.path.clone(),
                    None => format!("{}={}", one.path, one.value),
                };
                let ([hits, runs], doubt) = (one.without, ", unconfirmed");
                let result = format!("{hits} of {runs} without it").replace(' ', "\u{a0}");
                let text =
                    format!("{mark} {name}: {result}{}", if one.is_confirmed { "" } else { doubt });
                page.paragraph(if title.is_empty() { 2 } else { 4 }, style::NONE, &text);
            }
        }
        let note = match (self.is_complete, self.sets.is_empty()) {
            (true, true) => "The problem is too rare for experiments.",
            (true, false) if self.may_have_more => {
                "Each alternative was tested without the others. More may exist."
            }
            (true, false) if self.sets.len() > 1 => {
                "Each alternative was tested without the others."
            }
            (true, false) => "",
            (false, true) => "The budget ran out. Raise `--budget` to confirm the cause.",
            (false, false) => "The budget ran out. Raise `--budget` to look for other triggers.",
        };
        page.paragraph(2, style::FAINT, note);
    }
}

impl Remedy {
    /// Returns the operator's action, unless the change speaks for itself.
    pub(super) fn action(&self) -> Option<&'static str> {
        let change = self.change();
        ACTIONS.iter().find(|(text, _)| change.contains(text)).map(|(_, action)| *action)
    }

    /// Returns the change of the scenario. Overrides are quoted for a shell.
    pub(super) fn change(&self) -> String {
        let quoted =
            |text: &String| if text.contains(' ') { format!("'{text}'") } else { text.clone() };
        let event = self.event.iter().map(|event| format!("Add the event {event}"));
        let settings = self.settings.iter().map(quoted).collect::<Vec<_>>().join(" ");
        event.chain((!settings.is_empty()).then_some(settings)).collect::<Vec<_>>().join(" with ")
    }
}

impl Remedies {
    /// Renders each remedy with its effect and its cost.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut page = TextPage::new(width, color);
        page.line("");
        page.line(&page.style(style::BOLD, "What to do"));
        for change in &self.changes {
            let mark = if change.is_guarded { Tone::Good } else { Tone::Plain }.mark().0;
            let (action, overrides) = (change.action(), change.change());
            page.paragraph(2, style::NONE, &format!("{mark} {}", action.unwrap_or(&overrides)));
            if action.is_some() {
                page.paragraph(4, style::NONE, &overrides);
            }
            let ([before, after], seeds) = (change.runs, self.seeds);
            let total = if self.is_counted { "count" } else { "duration" };
            let percent = (100.0 - 100.0 * change.remainder).floor();
            let less = format!(", total {total} down {percent:.0}%");
            let less = if after > 0 { &less } else { "" };
            let effect = format!("Affected runs: {before} → {after} of {seeds}{less}");
            let cost = change.cost.as_ref().map(|cost| format!("Worst cost: {cost}"));
            let doubt = "Not checked under all standard conditions (raise `--budget`)".to_owned();
            for line in [Some(effect), cost, (!change.is_guarded).then_some(doubt)].iter().flatten()
            {
                page.paragraph(4, style::FAINT, line);
            }
        }
        let note = match (self.untested, self.rejected) {
            (1.., _) => {
                format!(
                    "Not tested: {}. Raise `--budget` or `--remedy-seeds`.",
                    plural(self.untested, "change")
                )
            }
            _ if !self.changes.is_empty() => String::new(),
            (_, 0) => "Wavetank knows no setting or procedure that prevents this.".to_owned(),
            _ => format!("Tested, but ineffective or harmful: {}.", self.rejected_names.join("; ")),
        };
        page.paragraph(2, style::NONE, &note);
        page.out
    }
}

impl Breakdown {
    /// Renders the causes of each kind of problem.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut page = TextPage::new(width, color);
        page.header(&[format!("{}: {}", self.scenario, plural(self.runs, "run"))]);
        for kind in &self.kinds {
            let sample = Some(kind.explained).filter(|explained| *explained < kind.problems);
            let sample = sample.map(|n| format!(", from a sample of {n}")).unwrap_or_default();
            page.heading(&format!("Causes of {}{sample}", plural(kind.problems, kind.kind)));
            let rows = kind.causes.iter().map(|share| {
                let Problem { seed, subject, .. } = &share.example;
                let event = share.cause.event.as_ref().map(|event| format!(" ({event})"));
                let cause = format!("{}{}", share.cause.name, event.unwrap_or_default());
                let example = format!("seed {seed} {subject}").trim_end().to_owned();
                [brief(share.fraction, Unit::Share), cause, example].map(Cell::from).into()
            });
            let table = Table::new(&["fraction", "cause", "example"], rows);
            page.out += &table.text(page.width, color);
        }
        page.out
    }
}

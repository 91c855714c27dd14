//! The evidence that all products share: faults of nodes and of the network.
//!
//! Only faults on the nodes and packets of a problem count. Experiments decide whether they matter.

use std::ops::RangeInclusive;

use wavetank_protocol::{Nanos, config::RejectReason};
use wavetank_sim_core::{
    Slot,
    net::DropReason,
    plan::{Action, Direction, Entry, PathFault, ProgramFault, SerfAction, Transport},
    watch::NodeFault,
};

use super::{
    Cause, Finding, Message, Step, causes, consul, gossip, joins,
    recording::{Datagram, Fate, Recording},
    seen::{self, Seen},
};
use crate::trace::{
    Body, Conflict, Destination, FaultEnded, FaultStarted, Line, LineKind, Misaddressed, Name,
    Script, ScriptStep, Started, Stopped, To,
};

pub(super) use wavetank_reports::units::time;

causes! {
    UNCLEAR "unclear" "The evidence does not single out a cause." []
    FROZEN "frozen node" "A `pause` froze a node, as a long garbage collection or a starved VM does." []
    SLOW "slow node" "A `slow` fault made a node handle messages too late." []
    STOPPED "stopped node" "A node crashed, left or was restarting." ["+force-leave"]
    PARTITION "partition" "A partition or firewall blocked all traffic between two nodes." []
    ONE_WAY "one-way block" "Traffic was blocked in one direction." []
    CLOSED_UDP "closed UDP port" "UDP was blocked while TCP worked." ["disable_tcp_pings=false"]
    CLOSED_TCP "closed TCP port" "TCP was blocked while UDP worked." []
    PATH_LOSS "lossy path" "A `loss` or `corrupt` fault dropped packets." ["disable_tcp_pings=false"]
    STARVED "CPU starvation" "A `starve` fault stalled a node at irregular times, as on a busy host." []
    BAD_ADDRESS "unreachable address" "A node advertised an address that other nodes could not reach." []
    LOSS "packet loss" "The network's own loss, in `network`, dropped packets." ["disable_tcp_pings=false"]
    LATENCY "high latency" "Packets arrived too late." ["probe_interval*2 probe_timeout*2"]
    BANDWIDTH "bandwidth limit" "A rate limit delayed or dropped packets." ["gossip_interval*2"]
    WRONG_KEY "wrong key" "A node could not decrypt the packets of another." []
    WRONG_LABEL "wrong label" "A node discarded packets with another cluster label." []
    OLD_ADDRESS "old address" "Packets went to an address that the node no longer had." ["timeline.{event}.restart.address=same", "timeline.{event}.rolling-restart.address=same", "dead_node_reclaim_time=1s"]
    REUSED_NAME "reused name" "Two processes, or two addresses, claimed the same node name." ["timeline.{event}.restart.name=new", "timeline.{event}.rolling-restart.name=new", "dead_node_reclaim_time=1s"]
    REUSED_ADDRESS "reused address" "Another process received the traffic for a node's address." []
}

/// A cause with the evidence for it.
#[derive(Clone, Debug)]
pub(super) struct Blame {
    pub cause: &'static Cause,
    /// The ID of the responsible timeline event.
    pub event: Option<String>,
    /// A sentence that names the responsible fault or setting, without a final period.
    pub sentence: String,
    /// The events that show the cause.
    pub steps: Vec<Step>,
}

impl Blame {
    pub fn new(cause: &'static Cause, sentence: impl Into<String>) -> Self {
        Self { cause, event: None, sentence: sentence.into(), steps: Vec::new() }
    }

    /// Returns the result for a problem without evidence.
    pub fn unknown() -> Self {
        Self::new(UNCLEAR, "No recorded fault or setting explains this")
    }

    /// Makes the event of a `script` line responsible, and adds the line to the chain.
    pub fn by(mut self, script: Option<Seen<'_, Script>>) -> Self {
        self.event = script.map(|line| line.id().to_owned());
        self.steps.extend(script.map(script_step));
        self
    }

    /// Adds an event to the chain.
    pub fn with(mut self, step: Step) -> Self {
        self.steps.push(step);
        self
    }

    /// Returns whether longer timeouts and more retries could only postpone the effects.
    pub fn is_final(&self) -> bool {
        [WRONG_KEY, WRONG_LABEL, REUSED_NAME, BAD_ADDRESS, joins::STALE_SEED, gossip::CORRECT]
            .contains(&self.cause)
    }

    pub fn finding(&self) -> Finding {
        Finding {
            name: self.cause.name,
            event: self.event.clone(),
            sentence: self.sentence.clone(),
        }
    }
}

/// Describes a `script` line.
pub(super) fn script_step(line: Seen<'_, Script>) -> Step {
    let nodes = match &line.nodes[..] {
        [] => String::new(),
        [only] => format!(" on {only}"),
        [a, b] => format!(" on {a} and {b}"),
        nodes => format!(" on {} nodes", nodes.len()),
    };
    let length = line.for_ns.filter(|length| *length > 0);
    let length = length.map(|length| format!(" for {}", time(length))).unwrap_or_default();
    line.step(match line.what {
        ScriptStep::Ends => format!("Event `{}` ends", line.id()),
        ScriptStep::Continues => format!("Event `{}` continues{nodes}", line.id()),
        ScriptStep::Acts(action) => format!("Event `{}`: `{action}`{nodes}{length}", line.id()),
    })
}

/// Returns the name of a timeline event for a sentence, or `otherwise` if there is none.
pub(super) fn source(script: Option<Seen<'_, Script>>, otherwise: &str) -> String {
    script.map_or_else(|| otherwise.to_owned(), |line| format!("`{}`", line.id()))
}

/// Returns the cause that a timeline action stands for, and what it does to packets.
pub(super) const fn effect(action: &Action) -> (&'static Cause, &'static str) {
    match action {
        Action::Block { transport: Some(Transport::Tcp), .. } => {
            (CLOSED_TCP, "blocked TCP connections")
        }
        Action::Block { direction: Direction::To | Direction::From, .. }
        | Action::Partition { direction: Direction::To | Direction::From, .. } => {
            (ONE_WAY, "blocked one direction, which includes the packets")
        }
        Action::Block { transport: Some(Transport::Udp), .. }
        | Action::Partition { streams_open: true, .. } => (CLOSED_UDP, "blocked UDP packets"),
        Action::Block { .. } | Action::Partition { .. } => (PARTITION, "blocked all traffic"),
        Action::Fault { fault: PathFault::Loss(_) | PathFault::Corrupt(_), .. } => {
            (PATH_LOSS, "dropped packets")
        }
        Action::Fault { fault: PathFault::Bandwidth(_), .. } => {
            (BANDWIDTH, "throttled the packets")
        }
        Action::Fault { .. } => (LATENCY, "delayed the packets"),
        Action::Pause { .. } => (FROZEN, ""),
        Action::Starve { .. } => (STARVED, ""),
        Action::BadAddress { .. } => (BAD_ADDRESS, "misdirected the traffic"),
        Action::Slow { .. } => (SLOW, ""),
        Action::Crash { .. }
        | Action::Leave { .. }
        | Action::RollingRestart { .. }
        | Action::RollingReplace { .. } => (STOPPED, ""),
        Action::Program { fault: ProgramFault::Disk(_), .. } => (consul::DISK, ""),
        Action::Program { .. } => (consul::BLOCKED_RPC, ""),
        Action::DiscoveryOutage { .. } => (joins::NO_DISCOVERY, ""),
        _ => (UNCLEAR, ""),
    }
}

impl Recording<'_> {
    /// Returns the line at which the latest occurrence of a timeline event began.
    pub fn script(&self, id: &str, until: Nanos) -> Option<Seen<'_, Script>> {
        self.lines::<Script>(0..=until)
            .rfind(|line| line.id() == id && line.what != ScriptStep::Ends)
    }

    /// Returns the latest line of a timeline event that acted on a slot and has one of these actions.
    /// A temporary fault counts only while it lasts.
    pub fn script_on(
        &self,
        slot: Slot,
        until: Nanos,
        is_meant: fn(&Action) -> bool,
    ) -> Option<Seen<'_, Script>> {
        let name = self.plan.cluster.name(slot);
        self.lines::<Script>(0..=until).rfind(|line| {
            line.what != ScriptStep::Ends
                && line.end() >= until
                && line.acts_on(&name)
                && self.entry(line.id()).is_some_and(|entry| is_meant(&entry.action))
        })
    }

    /// Returns the line at which a slot's process stopped, if it is not running at a time.
    pub fn stopped(&self, slot: Slot, time: Nanos) -> Option<Seen<'_, Stopped>> {
        let started = self.born(slot, time).unwrap_or(0);
        let stopped = self.at::<Stopped>(slot, 0..=time).next_back();
        stopped.filter(|line| {
            line.time > started || self.at::<Started>(slot, line.time..=time).count() == 0
        })
    }

    /// Blames the event that stopped a process.
    pub fn stop(&self, stopped: Seen<'_, Stopped>) -> Blame {
        let stops = |action: &Action| {
            action.starts_processes()
                || matches!(action, Action::Crash { .. } | Action::Leave { .. })
        };
        let script = self.script_on(stopped.slot, stopped.time, stops);
        let sentence = format!("{} stopped {}", source(script, "A shutdown"), stopped.node());
        Blame::new(STOPPED, sentence).by(script).with(stopped.step("Stops"))
    }

    /// Returns the fault that kept a node from working for at least half of a period.
    pub fn node_fault(&self, slot: Slot, period: RangeInclusive<Nanos>) -> Option<Blame> {
        let until = *period.end();
        let next_start = |time| Some(self.at::<Started>(slot, time..=self.end).next()?.time);
        if let Some(line) = self.cover(&period, self.at(slot, 0..=until), next_start) {
            return Some(self.stop(line));
        }
        let covers = |fault| {
            let starts = self.at::<FaultStarted>(slot, 0..=until).filter(|l| l.fault == fault);
            let ends = |time| self.at::<FaultEnded>(slot, time..=self.end);
            self.cover(&period, starts, |time| Some(ends(time).find(|l| l.fault == fault)?.time))
        };
        let (line, cause, verb) = match covers(NodeFault::Pause) {
            Some(line) => (line, FROZEN, "froze"),
            None => (covers(NodeFault::Slow)?, SLOW, "slowed down"),
        };
        let script = self.script_on(
            slot,
            line.time,
            match line.fault {
                NodeFault::Pause => {
                    |action| matches!(action, Action::Pause { .. } | Action::Starve { .. })
                }
                _ => |action| matches!(action, Action::Slow { .. }),
            },
        );
        let action = script.and_then(|line| Some(&self.entry(line.id())?.action));
        let is_starved = matches!(action, Some(Action::Starve { .. }));
        let (cause, verb) = if is_starved { (STARVED, "starved") } else { (cause, verb) };
        let length = script.and_then(|line| self.entry(line.id())?.duration);
        let length = length.map(|length| format!(" for {}", time(length))).unwrap_or_default();
        let sentence = format!("{} {verb} {}{length}", source(script, "A fault"), line.node());
        Some(Blame::new(cause, sentence).by(script))
    }

    /// Returns the start of the first span that touches a period, if all of them together cover half
    /// of it. `end` returns when a span that starts at a time ends.
    fn cover<'a, T>(
        &self,
        period: &RangeInclusive<Nanos>,
        starts: impl Iterator<Item = Seen<'a, T>>,
        end: impl Fn(Nanos) -> Option<Nanos>,
    ) -> Option<Seen<'a, T>> {
        let (&from, &until) = (period.start(), period.end());
        let (mut first, mut covered) = (None, 0);
        for line in starts {
            let end = end(line.time).unwrap_or(self.plan.duration);
            if end > from {
                first = first.or(Some(line));
                covered += end.min(until).saturating_sub(line.time.max(from));
            }
        }
        first.filter(|_| 2 * covered >= until.saturating_sub(from))
    }

    /// Blames a timeline event for what it did to the traffic between two nodes.
    fn network_fault(&self, entry: &Entry, from: Slot, to: Slot, at: Nanos) -> Blame {
        let (cause, deed) = effect(&entry.action);
        let (from, to) = (self.name(from, at), self.name(to, at));
        let sentence = format!("`{}` {deed} from {from} to {to}", entry.id);
        Blame::new(cause, sentence).by(self.script(&entry.id, at))
    }

    /// Returns why one node rejects the messages of another at a time, if it does.
    pub fn rejects(&self, from: Slot, to: Slot, at: Nanos) -> Option<RejectReason> {
        self.config(to, at).reject_reason(self.config(from, at).envelope())
    }

    /// Returns the wrong key or label, or else the network fault, that harms a TCP connection.
    pub fn stream_fault(&self, from: Slot, to: Slot, at: Nanos) -> Option<Blame> {
        if let Some(why) = self.rejects(from, to, at) {
            return Some(self.mismatch(from, to, at, why));
        }
        self.path_fault(from, to, at)
    }

    /// Returns the network fault that harms a TCP connection at a time.
    pub fn path_fault(&self, from: Slot, to: Slot, at: Nanos) -> Option<Blame> {
        let entry = self.network(at)?.stream_fault(from, to)?;
        Some(self.network_fault(&self.plan.timeline[usize::from(entry)], from, to, at))
    }

    /// Returns why a packet was lost or took longer than `limit`, with the packet as an event.
    /// `content` names it, as in `a ping`.
    pub fn packet_fault(&self, packet: &Datagram, limit: Nanos, content: &str) -> Option<Blame> {
        if matches!(packet.fate, Fate::Arrived(delay) if delay <= limit) {
            return None;
        }
        let Datagram { from, to, time: at, .. } = *packet;
        let (sender, receiver) = (self.name(from, at), self.name(to, at));
        let path = format!("from {sender} to {receiver}");
        let later = at + self.config(from, at).probe_timeout;
        let blame = match (packet.fate, packet.fault) {
            (Fate::Arrived(_) | Fate::Lost(_), Some(entry)) => {
                self.network_fault(&self.plan.timeline[usize::from(entry)], from, to, at)
            }
            (Fate::Arrived(delay), None) => {
                Blame::new(LATENCY, format!("`network` delayed packets {path} by {}", time(delay)))
            }
            (Fate::Lost(DropReason::QueueFull), None) => {
                Blame::new(BANDWIDTH, format!("The rate limit in `network` dropped packets {path}"))
            }
            (Fate::Lost(_), None) => {
                Blame::new(LOSS, format!("The loss in `network` dropped packets {path}"))
            }
            (Fate::Overflowed, _) => self.node_fault(to, at..=at)?,
            (Fate::Unheard, _) => {
                let stopped = self.stopped(to, at).or_else(|| self.stopped(to, later));
                let script = self.script_on(to, at, Action::starts_processes);
                let restart = source(script, "its restart");
                let sentence =
                    format!("{sender} still used the address that {receiver} had before {restart}");
                stopped.map_or_else(
                    || Blame::new(OLD_ADDRESS, sentence).by(script),
                    |line| self.stop(line),
                )
            }
            (Fate::Unreadable(why), _) => self.mismatch(from, to, at, why),
        };
        Some(blame.with(self.packet_step(packet, content)))
    }

    /// Blames the settings for which one node rejects the messages of another.
    pub fn mismatch(&self, from: Slot, to: Slot, at: Nanos, why: RejectReason) -> Blame {
        let is_label = matches!(why, RejectReason::Label(_));
        let (cause, key) = if is_label { (WRONG_LABEL, "label") } else { (WRONG_KEY, "key") };
        let changes = |action: &Action| {
            matches!(
                action,
                Action::SetConfig { .. } | Action::Serf { what: SerfAction::RotateKey { .. }, .. }
            )
        };
        let scripts = [from, to].map(|slot| {
            let script = self.script_on(slot, at, changes)?;
            let [old, new] =
                [script.time.saturating_sub(1), at].map(|time| self.config(slot, time));
            let has_changed = (old.envelope(), old.encryption) != (new.envelope(), new.encryption);
            let is_rotation = matches!(self.entry(script.id())?.action, Action::Serf { .. });
            (has_changed || is_rotation).then_some(script)
        });
        let script = scripts.into_iter().flatten().max_by_key(|line| line.time);
        let origin = source(
            script,
            if is_label { "The `label` setting" } else { "The `encryption` setting" },
        );
        let (from, to) = (self.name(from, at), self.name(to, at));
        Blame::new(cause, format!("{origin} left {from} and {to} with different {key}s")).by(script)
    }

    /// Returns a packet as an event in a chain.
    pub fn packet_step(&self, packet: &Datagram, content: &str) -> Step {
        let (node, to) = (self.name(packet.from, packet.time), self.name(packet.to, packet.time));
        let by = packet.fault.map(|entry| &self.plan.timeline[usize::from(entry)].id);
        let by = by.map(|id| format!(" by `{id}`")).unwrap_or_default();
        let fate = match packet.fate {
            Fate::Arrived(delay) => format!("arrives after {}", time(delay)),
            Fate::Lost(DropReason::Blocked) => format!("blocked{by}"),
            Fate::Lost(_) if by.is_empty() => "lost".to_owned(),
            Fate::Lost(_) => format!("dropped{by}"),
            Fate::Unheard => "no process at that address".to_owned(),
            Fate::Overflowed => "dropped from a full socket buffer".to_owned(),
            Fate::Unreadable(RejectReason::Label(_)) => "discarded for its label".to_owned(),
            Fate::Unreadable(_) => "cannot be decrypted".to_owned(),
        };
        let body =
            Body::Destination(Destination { to: To { to: Name(to.clone()), to_slot: None } });
        let (time_ns, kind, node) = (packet.time, LineKind::Sent, Some(Name(node)));
        let line = Line { time_ns, kind, node, slot: None, body };
        let step = seen::step(&line, format!("Sends {content} to {to}: {fate}"));
        let message = Some(Message { to, arrived: matches!(packet.fate, Fate::Arrived(_)) });
        Step { message, ..step }
    }

    /// Returns why other nodes confused a member with another process in a period, if they did.
    pub fn identity_fault(&self, name: &str, period: RangeInclusive<Nanos>) -> Option<Blame> {
        let starter = |until, claims: &dyn Fn(&Seen<'_, Started>) -> bool| {
            let started = self.lines(0..=until).rfind(claims)?;
            let script = self.script_on(started.slot, started.time, Action::starts_processes);
            Some((script, source(script, "The scenario")))
        };
        if let Some(line) = self.about::<Conflict>(name, period.clone()).next() {
            let (script, origin) = starter(line.time, &|started| started.node() == name)?;
            let sentence = format!(
                "{origin} started a process named {name} while other nodes had this name at another address"
            );
            let step = line.step(format!("Rejects {name} at {} as a conflict", line.address));
            return Some(Blame::new(REUSED_NAME, sentence).with(step).by(script));
        }
        let line = self.about::<Misaddressed>(name, period).next()?;
        let (script, origin) = starter(line.time, &|started| started.slot == line.slot)?;
        let sentence = format!("{origin} started {} at the address of {name}", line.node());
        let step = line.step(format!("Ignores a ping that is meant for {name}"));
        Some(Blame::new(REUSED_ADDRESS, sentence).with(step).by(script))
    }
}

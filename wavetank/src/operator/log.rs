//! Generates an agent's log from its node's events (serf 13.2).
//!
//! One line has no upstream equivalent: the error of a key operation, which Serf returns to the
//! `serf keys` command instead of logging it.

use std::{collections::BTreeMap, fmt, str::FromStr};

use wavetank_applications::app::ring::WALL_START;
use wavetank_protocol::{
    Time,
    member::MemberId,
    serf::{
        self,
        event::{HandlerEvent, MemberEvent, Receipt, ReceivedMessage},
        payloads::{InternalQuery, MessageBodyId, PayloadTable, QueryParamId},
    },
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{
    Slot,
    plan::{Action, Candidates, Plan, Selector, SerfAction, Start},
    watch::{self, AppStep, Detail, EventContext, SerfStep, Watch},
};

use super::{
    Message, Wording,
    memberlist::MemberlistLog,
    notifications::Notifications,
    products::{Product, ProductLog},
};

/// The level of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Details, such as each message.
    Debug,
    /// Normal events.
    Info,
    /// Possible errors.
    Warn,
    /// Errors.
    Err,
}

impl Level {
    /// Returns the level's name in the log.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Debug => "DEBUG",
            Self::Info => "INFO",
            Self::Warn => "WARN",
            Self::Err => "ERR",
        }
    }
}

impl FromStr for Level {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let all = [Self::Debug, Self::Info, Self::Warn, Self::Err];
        let found = all.into_iter().find(|l| l.name().eq_ignore_ascii_case(text));
        found.ok_or_else(|| "expected debug, info, warn or err".to_owned())
    }
}

/// A log line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The simulated time.
    pub time: Time,
    /// The log level.
    pub level: Level,
    /// The text, which begins with `agent`, `serf` or `memberlist`.
    pub text: String,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} [{}] {}",
            crate::trace::date(WALL_START + self.time.since_start()),
            self.level.name(),
            self.text
        )
    }
}

/// A watcher that generates the log of one slot.
#[derive(Debug)]
pub(super) struct Log<'p> {
    pub(super) plan: &'p Plan,
    pub(super) slot: Slot,
    level: Level,
    pub(super) product: ProductLog<'p>,
    /// Whether each slot's process is running.
    running: Vec<bool>,
    /// The name of the latest process on each slot.
    pub(super) names: BTreeMap<Slot, String>,
    /// The process's member ID. In a name conflict, this is another slot's ID.
    pub(super) me: MemberId,
    pub(super) memberlist: MemberlistLog<'p>,
    /// The last member event passed to handlers, and its time. A coalesced event is emitted per
    /// member but logged once.
    last_member_event: Option<(Time, MemberEvent)>,
    /// Whether the leave returned before the node counted as left.
    pub(super) is_leave_incomplete: bool,
    /// Whether the leave has returned.
    has_leave_returned: bool,
    /// The ID of the last ack that could not be relayed.
    pub(super) last_failed_relay: Option<u32>,
    lines: Vec<Line>,
    /// The notifications of all Alertmanager peers.
    pub(super) notifications: Notifications,
}

impl<'p> Log<'p> {
    pub(super) fn new(scenario: &'p CheckedScenario, slot: Slot, level: Level) -> Self {
        let plan = &scenario.plan;
        let is_converged = matches!(plan.cluster.start, Start::Converged { .. });
        let groups = plan.cluster.groups.iter();
        let running = groups
            .flat_map(|g| std::iter::repeat_n(is_converged && !g.stopped, g.nodes as usize))
            .collect();
        let memberlist = MemberlistLog::new(scenario, plan.cluster.config(slot).clone());
        let (lines, me) = (Vec::new(), MemberId(slot.0));
        Self {
            plan,
            slot,
            level,
            product: ProductLog::new(scenario, is_converged),
            running,
            names: BTreeMap::new(),
            me,
            memberlist,
            last_member_event: None,
            is_leave_incomplete: false,
            has_leave_returned: false,
            last_failed_relay: None,
            lines,
            notifications: Notifications::default(),
        }
    }

    /// Returns the lines in time order, for a run that has reached `end`.
    pub(super) fn into_lines(mut self, end: Time) -> Vec<Line> {
        self.log_failed_writes(end);
        self.lines.sort_by_key(|line| line.time);
        self.lines
    }

    pub(super) fn write(&mut self, now: Time, level: Level, text: String) {
        if level >= self.level {
            self.lines.push(Line { time: now, level, text });
        }
    }

    /// Logs a message of the table, in its first wording that contains `part`.
    pub(super) fn log(
        &mut self,
        now: Time,
        message: Message,
        part: &str,
        fields: &[&dyn fmt::Display],
    ) {
        let Wording { level, component, .. } = message.wording();
        self.write(now, level, format!("{component}: {}", message.worded(part, fields)));
    }

    /// Logs an `agent:` line if the node runs the `serf` agent.
    pub(super) fn log_agent(&mut self, now: Time, level: Level, text: impl fmt::Display) {
        if self.product.kind == Product::Serf {
            self.write(now, level, format!("agent: {text}"));
        }
    }

    /// Logs a `serf:` line.
    pub(super) fn log_serf(&mut self, now: Time, level: Level, text: impl fmt::Display) {
        self.write(now, level, format!("serf: {text}"));
    }

    /// Logs a `memberlist:` line.
    pub(super) fn log_memberlist(&mut self, now: Time, level: Level, text: impl fmt::Display) {
        self.write(now, level, format!("memberlist: {text}"));
    }

    fn is_running(&self, slot: Slot) -> bool {
        self.running.get(slot.index()).copied().unwrap_or(false)
    }

    /// Formats a member's address as `IP:PORT`.
    pub(super) fn member_address(&self, member: MemberId) -> String {
        self.memberlist.address_text(self.memberlist.address(member))
    }

    /// Returns whether this agent issues the force-leave for `slot`. Returns `false` if the agent
    /// was chosen by `pick`, because watchers cannot see that choice.
    fn is_force_leaving(&self, by: Option<&Selector>, slot: Slot) -> bool {
        let runs_serf = |s: Slot| self.plan.cluster.config(s).serf.is_some();
        let has_agent = |&s: &Slot| self.is_running(s) && runs_serf(s);
        let others = Slot::all(self.running.len()).filter(|&s| s != slot);
        let forcing = match by {
            None => others.into_iter().find(has_agent),
            Some(Selector { candidates: Candidates::Set(set), pick: None, .. }) => {
                set.iter().find(has_agent)
            }
            Some(_) => None,
        };
        forcing == Some(self.slot)
    }

    /// Returns the line that Serf logs for an event, if any.
    fn serf_line(
        &self,
        context: EventContext<'_>,
        payloads: &PayloadTable,
        event: &serf::Event,
    ) -> Option<(Level, String)> {
        let name = |member| context.interner.name(member);
        let old = |what: &str, name: &str, [ltime, clock]: [u64; 2]| {
            let text = format!("received old {what} {name} from time {ltime} (current: {clock})");
            (Level::Warn, text)
        };
        Some(match *event {
            serf::Event::Member { kind, member, forced, .. } => {
                let (name, ip) = (name(member), self.memberlist.address(member).ip());
                let what = match kind {
                    MemberEvent::Join => Message::Joined.text(&[&name, &ip]),
                    MemberEvent::Leave if forced => {
                        format!("EventMemberLeave (forced): {name} {ip}")
                    }
                    MemberEvent::Leave => Message::Left.text(&[&name, &ip]),
                    MemberEvent::Failed => Message::Failed.text(&[&name, &ip]),
                    MemberEvent::Update => format!("EventMemberUpdate: {name}"),
                    MemberEvent::Reap if forced => format!("EventMemberReap (forced): {name} {ip}"),
                    MemberEvent::Reap => format!("EventMemberReap: {name}"),
                };
                (Level::Info, what)
            }
            serf::Event::BadStateWhenLeave { status, .. } => {
                (Level::Warn, format!("Bad state when leave: {}", status as u8))
            }
            serf::Event::MessageReceived(message) => {
                let (kind, name) = match message {
                    ReceivedMessage::Leave(member) => ("messageLeaveType", name(member)),
                    ReceivedMessage::Join(member) => ("messageJoinType", name(member)),
                    ReceivedMessage::User(body) => {
                        ("messageUserEventType", &*payloads.body(body).name)
                    }
                    ReceivedMessage::Query(params) => {
                        ("messageQueryType", query_name(payloads, params))
                    }
                };
                (Level::Debug, format!("{kind}: {name}"))
            }
            serf::Event::RefutingLeave { .. } => {
                (Level::Debug, "Refuting an older leave intent".to_owned())
            }
            serf::Event::OldEvent { ltime, current, body } => {
                old("event", &payloads.body(body).name, [ltime, current])
            }
            serf::Event::OldQuery { ltime, current, params } => {
                old("query", query_name(payloads, params), [ltime, current])
            }
            serf::Event::Relayed { to } => {
                (Level::Debug, format!("Relaying response to addr: {}", self.member_address(to)))
            }
            serf::Event::QueueDepth { queue, depth } => {
                (Level::Warn, format!("{} queue depth: {depth}", queue.name()))
            }
            serf::Event::Pruned { queue, depth, limit, .. } => {
                let queue = queue.name();
                let why = Message::QueueOverflow.text(&[&depth]);
                (Level::Warn, format!("{queue} {why} ({limit}), dropping messages!"))
            }
            serf::Event::Reconnecting { member } => {
                let address = self.member_address(member);
                (Level::Info, format!("attempting reconnect to {} {address}", name(member)))
            }
            serf::Event::ForgoingReconnect => {
                (Level::Debug, "forgoing reconnect for random throttling".to_owned())
            }
            serf::Event::Rejoining { member } => {
                Message::Rejoining.line(&[&name(member), &self.member_address(member)])
            }
            serf::Event::Rejoined { with: Some(member) } => {
                let node = format!("{}: {}", name(member), self.member_address(member));
                (Level::Info, format!("Re-joined to previously known node: {node}"))
            }
            serf::Event::Rejoined { with: None } => {
                (Level::Warn, "Failed to re-join any previously known node".to_owned())
            }
            serf::Event::NameConflict { member, claimed } if member == self.me => {
                let other = self.memberlist.address_text(claimed);
                let serf = self.memberlist.config.serf;
                let enabled = serf.is_some_and(|s| s.enable_name_conflict_resolution);
                let text = format!(
                    "Node name conflicts with another node at {other}. Names must be unique! (Resolution \
                     enabled: {enabled})"
                );
                (Level::Err, text)
            }
            serf::Event::NameConflict { member, claimed } => {
                let (known, other) =
                    (self.member_address(member), self.memberlist.address_text(claimed));
                (
                    Level::Warn,
                    Message::Conflict.worded("Name conflict", &[&name(member), &known, &other]),
                )
            }
            serf::Event::ConflictVote { responses, matching } => {
                let (level, side, end) = if matching > responses / 2 {
                    (Level::Info, "majority", "")
                } else {
                    (Level::Warn, "minority", ", quiting")
                };
                let count = format!("[{matching} / {responses}]");
                (level, format!("{side} in name conflict resolution{end} {count}"))
            }
            _ => return None,
        })
    }

    /// Returns the line that the agent logs for a Serf event, if any.
    fn agent_line(
        &mut self,
        now: Time,
        payloads: &PayloadTable,
        event: &serf::Event,
    ) -> Option<(Level, String)> {
        Some(match *event {
            serf::Event::QuerySent { params, .. } => {
                let what = match payloads.query_param(params).internal? {
                    InternalQuery::InstallKey(_) => "key installation",
                    InternalQuery::UseKey(_) => "primary key change",
                    InternalQuery::RemoveKey(_) => "key removal",
                    InternalQuery::ListKeys => "key listing",
                    InternalQuery::Ping | InternalQuery::Conflict(_) => return None,
                };
                (Level::Info, format!("Initiating {what}"))
            }
            serf::Event::KeyStepDone { step, members, responses, errors, .. } => {
                let (count, outcome) = match (errors, responses) {
                    (1.., _) => (errors, "failure"),
                    _ if responses < members => (responses, "success"),
                    _ => return None,
                };
                let what = match step {
                    InternalQuery::InstallKey(_) => "Error installing key",
                    InternalQuery::UseKey(_) => "Error changing primary key",
                    InternalQuery::RemoveKey(_) => "Error removing key",
                    InternalQuery::ListKeys => "Failed to gather member keys",
                    InternalQuery::Ping | InternalQuery::Conflict(_) => return None,
                };
                (Level::Err, format!("{what}: {count}/{members} nodes reported {outcome}"))
            }
            serf::Event::HandlerStarted(handler_event) => {
                let last = self.last_member_event.take();
                let what = match handler_event {
                    HandlerEvent::Member(kind, _) => {
                        self.last_member_event = Some((now, kind));
                        let coalesces =
                            |s: serf::Config| s.coalesce_period > 0 && s.quiescent_period > 0;
                        if last == self.last_member_event
                            && self.memberlist.config.serf.is_some_and(coalesces)
                        {
                            return None;
                        }
                        kind.name().to_owned()
                    }
                    HandlerEvent::User(_, body) => {
                        format!("user-event: {}", payloads.body(body).name)
                    }
                    HandlerEvent::Query(_, params) => {
                        format!("query: {}", query_name(payloads, params))
                    }
                };
                (Level::Info, format!("Received event: {what}"))
            }
            _ => return None,
        })
    }

    /// Logs that the process ends after a leave.
    fn log_shutdown(&mut self, now: Time) {
        self.log_agent(now, Level::Info, "requesting serf shutdown");
        if self.is_leave_incomplete {
            self.log_serf(now, Level::Warn, "Shutdown without a Leave");
        }
        self.log_agent(now, Level::Info, "shutdown complete");
    }

    fn on_serf(&mut self, context: EventContext<'_>, event: &serf::Event) {
        let EventContext { now, payloads, .. } = context;
        match *event {
            serf::Event::KeyQuery { operation, error } => self.key_query(now, operation, error),
            serf::Event::LeaveTimedOut { wait } => self.leave_timed_out(now, wait),
            serf::Event::Joined { successes } => self.log_join(now, successes),
            serf::Event::LeaveReturned { .. } => self.has_leave_returned = true,
            serf::Event::AckReceived { ltime, id, from, receipt }
            | serf::Event::ResponseReceived { ltime, id, from, receipt, .. } => {
                let from = context.interner.name(from);
                self.log_serf(now, Level::Debug, format_args!("messageQueryResponseType: {from}"));
                if receipt == Receipt::Late {
                    let text = format_args!(
                        "reply for non-running query (LTime: {ltime}, ID: {id}) From: {from}"
                    );
                    self.log_serf(now, Level::Warn, text);
                }
            }
            serf::Event::Shutdown => {
                self.log_serf(now, Level::Warn, "Shutdown without a Leave");
                self.log_agent(now, Level::Warn, "Serf shutdown detected, quitting");
                self.log_agent(now, Level::Info, "requesting serf shutdown");
                self.log_agent(now, Level::Info, "shutdown complete");
            }
            _ => {
                if let Some((level, text)) = self.serf_line(context, payloads, event) {
                    self.log_serf(now, level, text);
                }
                if let serf::Event::Member { kind: MemberEvent::Join, member, .. } = *event {
                    self.log_server(context, member);
                }
                if let Some((level, text)) = self.agent_line(now, payloads, event) {
                    self.log_agent(now, level, text);
                }
            }
        }
    }

    fn on_process(&mut self, context: EventContext<'_>, name: MemberId, started: bool) {
        if let Some(running) = self.running.get_mut(context.slot.index()) {
            *running = started;
        }
        self.names.insert(context.slot, context.interner.name(name).to_owned());
        self.memberlist.process(name, context.slot);
        if context.slot != self.slot {
            return;
        }
        if self.is_running(self.slot) {
            self.me = name;
            self.memberlist.restart();
            self.log_start(context);
        } else if std::mem::take(&mut self.has_leave_returned) {
            self.log_shutdown(context.now);
        }
    }

    fn on_script(&mut self, now: Time, entry: &str, slots: &[Slot]) {
        let found = self.plan.timeline.iter().find(|e| e.id == entry);
        if let Some(Action::Serf { what: SerfAction::ForceLeave { by, prune }, .. }) =
            found.map(|e| &e.action)
        {
            let how = if *prune { " (prune)" } else { "" };
            for &slot in slots {
                if self.is_force_leaving(by.as_ref(), slot) {
                    let name = self.names.get(&slot).cloned();
                    let name = name.unwrap_or_else(|| self.plan.cluster.name(slot));
                    self.log_agent(
                        now,
                        Level::Info,
                        format_args!("Force leaving node{how}: {name}"),
                    );
                }
            }
        }
    }
}

/// Returns the name of a query.
pub(super) fn query_name(payloads: &PayloadTable, params: QueryParamId) -> &str {
    let body: MessageBodyId = payloads.query_param(params).body;
    &payloads.body(body).name
}

impl Watch for Log<'_> {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let now = context.now;
        self.product.is_converging &=
            now == Time::ZERO && !matches!(event, watch::Event::Script { .. });
        if context.slot == self.slot {
            self.on_product_event(context, event);
        }
        match event {
            watch::Event::App(AppStep::Event(event)) => {
                let Self { names, plan, notifications, .. } = self;
                let peer =
                    names.entry(context.slot).or_insert_with(|| plan.cluster.name(context.slot));
                notifications.on_event(context, peer, event);
            }
            watch::Event::Process { member, started } => self.on_process(context, member, started),
            watch::Event::Script { entry, slots, .. } => self.on_script(now, entry, slots),
            watch::Event::Converged(slots) => self.log_converged(context, slots),
            // The remaining events matter only at this node.
            _ if context.slot != self.slot => {}
            watch::Event::Program(record) => self.on_record(context, record),
            watch::Event::Serf(SerfStep::Event(event)) => self.on_serf(context, event),
            watch::Event::Swim(event) => {
                if let Some((level, text)) =
                    self.memberlist.event_line(context.interner, self.me, event)
                {
                    self.log_memberlist(now, level, text);
                }
            }
            watch::Event::Delivered { packet, .. } => self.memberlist.delivered(packet),
            watch::Event::Refused { to, packet } => self.send_failed(context, to, packet),
            watch::Event::Accepted { stream, from, token } => {
                if let Some(text) = self.memberlist.accepted(stream, from, token) {
                    self.log_memberlist(now, Level::Debug, text);
                }
            }
            watch::Event::Unreadable { from, why } => {
                let text = self.memberlist.unreadable(from, why);
                self.log_memberlist(now, Level::Err, text);
            }
            watch::Event::JoinCalled(through) => {
                let Some(serf) = self.memberlist.config.serf else { return };
                let addresses: Vec<String> =
                    through.iter().map(|&a| self.memberlist.address_text(a)).collect();
                let (addresses, replay) = (addresses.join(" "), serf.replay_on_join);
                let text = format_args!("joining: [{addresses}] replay: {replay}");
                self.log_agent(now, Level::Info, text);
            }
            watch::Event::ProcessInfo { config, .. } => self.memberlist.config = config.clone(),
            watch::Event::LeaveCalled => {
                (self.is_leave_incomplete, self.has_leave_returned) = (false, false);
                self.log_leave(now);
            }
            _ => {}
        }
    }
}

/// A watcher that generates the logs of all slots.
pub(super) struct Logs<'p>(pub(super) Vec<Log<'p>>);

impl Watch for Logs<'_> {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        if matches!(
            event,
            watch::Event::Process { .. } | watch::Event::Script { .. } | watch::Event::Converged(_)
        ) {
            self.0.iter_mut().for_each(|log| log.event(context, event));
        } else {
            self.0[context.slot.index()].event(context, event);
        }
    }
}

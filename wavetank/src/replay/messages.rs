//! Records message dissemination and alert notifications for a replay.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::app::Event;
use wavetank_protocol::{
    Nanos, Time,
    serf::{lamport::LTime, payloads::MessageBodyId},
};
use wavetank_reports::replay::{Change, Message};
use wavetank_sim_core::{
    Slot,
    plan::Plan,
    watch::{AppStep, EventContext},
};

use super::Changes;

/// Maximum number of messages in a recording.
const MAX_MESSAGES: usize = 1000;

/// A message's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum MessageKey {
    /// The number of an application's entry.
    Entry(u32),
    /// The Lamport time and body of a user event.
    UserEvent(LTime, MessageBodyId),
}

/// A message being disseminated.
#[derive(Debug)]
struct SpreadingMessage {
    /// Index in [`Messages::listed`].
    index: u32,
    /// The entry version. A node with this version or a newer one counts as a receiver.
    version: u64,
    /// Whether each slot's process has received the message.
    receivers: Vec<bool>,
    /// The kind of content.
    content: Content,
}

/// The kinds of message content that the replay distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    /// A silence: processes that start later need it too.
    Silence,
    /// A container in this Docker network, on the node of this slot.
    Container(u16, Slot),
    /// Anything else.
    Other,
}

/// A group of alerts, firing or resolved.
#[derive(Debug)]
struct Alerts {
    /// Index in [`Messages::listed`].
    index: u32,
    /// When the first notification was sent.
    first: Option<Time>,
}

/// The messages of a run.
#[derive(Debug, Default)]
pub(super) struct Messages {
    /// The messages shown in the replay.
    pub listed: Vec<Message>,
    /// Messages whose receivers are recorded; an entry has one for each of its versions.
    spreads: BTreeMap<MessageKey, Vec<SpreadingMessage>>,
    /// Alert groups, keyed by group number and firing state.
    alerts: BTreeMap<(u32, bool), Alerts>,
    /// Whether each slot's process has a delegate that can receive messages.
    can_receive: Vec<bool>,
    /// Pairs of a Docker network and an attached slot.
    attached: BTreeSet<(u16, Slot)>,
}

impl Messages {
    pub fn new(plan: &Plan) -> Self {
        let can_receive = |slot| {
            let config = plan.cluster.config(slot);
            config.serf.is_some() || config.app.is_some()
        };
        let can_receive = plan.cluster.all_slots().map(can_receive).collect();
        Self { can_receive, ..Self::default() }
    }

    /// Records that a process stopped, losing its messages and containers.
    pub fn stopped(&mut self, changes: &mut Changes, context: EventContext<'_>) {
        let slot = context.slot;
        self.attached.retain(|(_, other)| *other != slot);
        self.spreads.retain(|_, spreads| {
            let mut remains = true;
            for spread in spreads {
                spread.receivers[slot.index()] = false;
                if matches!(spread.content, Content::Container(_, node) if node == slot) {
                    changes.push(context.now, slot, spread.index, Change::Withdraws);
                    remains = false;
                }
            }
            remains
        });
    }

    /// Records that a process started and needs all silences.
    pub fn started(&self, changes: &mut Changes, context: EventContext<'_>) {
        if self.can_receive[context.slot.index()] {
            for spread in self.spreads.values().flatten() {
                if spread.content == Content::Silence {
                    changes.push(context.now, context.slot, spread.index, Change::Awaits);
                }
            }
        }
    }

    /// Records that a node received a Serf user event for the first time.
    pub fn user_event(
        &mut self,
        changes: &mut Changes,
        context: EventContext<'_>,
        name: &str,
        ltime: LTime,
        body: MessageBodyId,
    ) {
        let key = MessageKey::UserEvent(ltime, body);
        if !self.spreads.contains_key(&key) {
            let recipients = self.recipients(None, None);
            self.begin(changes, context, name, (key, 0, Content::Other), recipients);
        }
        self.learned(changes, context, key, 0);
    }

    /// Records a step of an application other than Serf.
    pub fn app(&mut self, changes: &mut Changes, context: EventContext<'_>, step: AppStep<'_>) {
        match step {
            AppStep::Spreads { occurrence, what, entry, to, network, .. } => {
                let recipients = self.recipients(to, network);
                let content = match network {
                    Some(network) => Content::Container(network, context.slot),
                    None if what == "silence" => Content::Silence,
                    None => Content::Other,
                };
                let message = (MessageKey::Entry(entry.key), entry.version, content);
                self.begin(changes, context, occurrence, message, recipients);
            }
            AppStep::Alerts { occurrence, group, firing, silenced, since, .. } => {
                let name = format!("{occurrence}{}", if firing { "" } else { " resolved" });
                let message = Message {
                    name,
                    at_ns: since.since_start(),
                    notifications: Some(u32::from(!silenced)),
                };
                if let Some(index) = self.add_message(message) {
                    self.alerts.insert((group, firing), Alerts { index, first: None });
                }
            }
            AppStep::Event(event) => match *event {
                Event::Learned { entry, .. } => {
                    self.learned(changes, context, MessageKey::Entry(entry.key), entry.version);
                }
                // From now on DNS at the node resolves the container's name.
                Event::DnsChanged { endpoint, in_dns: true } => {
                    self.learned(changes, context, MessageKey::Entry(endpoint), 0);
                }
                Event::DnsChanged { endpoint, in_dns: false } => {
                    self.lost(changes, context, MessageKey::Entry(endpoint));
                }
                Event::ContainerGone { endpoint } => {
                    for spread in
                        self.spreads.remove(&MessageKey::Entry(endpoint)).into_iter().flatten()
                    {
                        changes.push(context.now, context.slot, spread.index, Change::Withdraws);
                    }
                }
                Event::NetworkMembership { network, left: false } => {
                    self.attached.insert((network, context.slot));
                }
                Event::NetworkMembership { network, left: true } => {
                    self.attached.remove(&(network, context.slot));
                }
                Event::Notified { group, firing, sent, repeat_interval } => {
                    self.notified(changes, context, (group, firing), sent, repeat_interval);
                }
                _ => {}
            },
            AppStep::Queue(_) | AppStep::Forgets { .. } => {}
        }
    }

    /// Returns a message's recipients: one slot, a network's members, or every slot that can
    /// receive messages. `None` means all slots.
    fn recipients(&self, to: Option<Slot>, network: Option<u16>) -> Option<Vec<Slot>> {
        if to.is_none() && network.is_none() && !self.can_receive.contains(&false) {
            return None;
        }
        let fits = |slot: &Slot| {
            self.can_receive[slot.index()]
                && to.is_none_or(|to| to == *slot)
                && network.is_none_or(|network| self.attached.contains(&(network, *slot)))
        };
        Some(Slot::all(self.can_receive.len()).filter(fits).collect())
    }

    /// Lists a message and returns its index; `None` if there are too many.
    fn add_message(&mut self, message: Message) -> Option<u32> {
        let index = self.listed.len();
        (index < MAX_MESSAGES).then(|| {
            self.listed.push(message);
            index as u32
        })
    }

    /// Adds a message that starts spreading from a node.
    fn begin(
        &mut self,
        changes: &mut Changes,
        context: EventContext<'_>,
        name: &str,
        (key, version, content): (MessageKey, u64, Content),
        recipients: Option<Vec<Slot>>,
    ) {
        let message = Message {
            name: name.to_owned(),
            at_ns: context.now.since_start(),
            notifications: None,
        };
        let Some(index) = self.add_message(message) else { return };
        match recipients {
            None => changes.push(context.now, context.slot, index, Change::Spreads),
            Some(slots) => {
                for slot in slots {
                    changes.push(context.now, slot, index, Change::Awaits);
                }
            }
        }
        let receivers = vec![false; self.can_receive.len()];
        let spread = SpreadingMessage { index, version, receivers, content };
        self.spreads.entry(key).or_default().push(spread);
        self.learned(changes, context, key, version);
    }

    fn learned(
        &mut self,
        changes: &mut Changes,
        context: EventContext<'_>,
        key: MessageKey,
        version: u64,
    ) {
        for spread in self.spreads.get_mut(&key).into_iter().flatten() {
            let has = &mut spread.receivers[context.slot.index()];
            if version >= spread.version && !*has {
                *has = true;
                changes.push(context.now, context.slot, spread.index, Change::Has);
            }
        }
    }

    /// Records that a node's DNS no longer resolves a container. The node needs the entry again
    /// unless it left the network or the container's own node also removed the entry.
    fn lost(&mut self, changes: &mut Changes, context: EventContext<'_>, key: MessageKey) {
        for spread in self.spreads.get_mut(&key).into_iter().flatten() {
            let Content::Container(network, node) = spread.content else { continue };
            let had = std::mem::take(&mut spread.receivers[context.slot.index()]);
            let is_attached = self.attached.contains(&(network, context.slot));
            if had && is_attached && spread.receivers[node.index()] {
                changes.push(context.now, context.slot, spread.index, Change::Awaits);
            }
        }
    }

    fn notified(
        &mut self,
        changes: &mut Changes,
        context: EventContext<'_>,
        key: (u32, bool),
        sent: Time,
        repeat_interval: Nanos,
    ) {
        let Some(mut alerts) = self.alerts.remove(&key) else { return };
        let first = *alerts.first.get_or_insert(sent);
        if sent >= first + repeat_interval {
            // After `repeat_interval`, the next notification is not a duplicate.
            let message =
                Message { at_ns: sent.since_start(), ..self.listed[alerts.index as usize].clone() };
            let Some(index) = self.add_message(message) else { return };
            alerts = Alerts { index, first: Some(sent) };
        }
        changes.push(context.now, context.slot, alerts.index, Change::Notifies);
        self.alerts.insert(key, alerts);
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::{Slot, cluster::Simulation};

    use crate::{Scenario, replay::Recorder};

    #[test]
    fn message_holders_are_recorded_without_changing_the_run() {
        for (preset, act, holders) in [
            ("alertmanager", "silence: {nodes: node-0}", 5),
            ("serf-lan", "user-event: {nodes: node-0, name: deploy}", 5),
            ("dskit", "ring-change: {nodes: node-0}", 5),
            ("docker-networkdb", "start-container: {nodes: node-0}", 5),
            ("memberlist-lan", "send: {nodes: node-0, to: node-1, bytes: 100}", 2),
        ] {
            let text = format!(
                "version: 1\nname: a\nduration: 40s\ncluster: {{preset: {preset}, nodes: 5}}\n\
                 timeline: [{{at: 1s, {act}}}]\n"
            );
            let plan = Scenario::raw("a", &text).check().expect("a scenario").plan;
            let (outcome, recorder) = Simulation::run_watched(&plan, 1, Recorder::new(&plan));
            let unwatched = Simulation::run(&plan, 1);
            assert_eq!(outcome.digest, unwatched.digest, "{preset}");
            let mut spreads = recorder.messages.spreads.values().flatten();
            let has =
                spreads.next().map(|spread| spread.receivers.iter().filter(|has| **has).count());
            assert_eq!((has, spreads.count()), (Some(holders), 0), "{preset}");
        }
    }

    /// Records a run with three members.
    fn record(preset: &str, duration: &str, timeline: &str) -> Recorder {
        let text = format!(
            "version: 1\nname: a\nduration: {duration}\ncluster: {{preset: {preset}, nodes: 3}}\n\
             timeline: [{timeline}]\n"
        );
        let plan = Scenario::raw("a", &text).check().expect("a scenario").plan;
        Simulation::run_watched(&plan, 1, Recorder::new(&plan)).1
    }

    #[test]
    fn a_partitioned_nodes_container_is_removed_from_dns() {
        let timeline =
            "{at: 2s, start-container: {nodes: node-1}}, {at: 9s, partition: {nodes: node-1}}";
        let messages = record("docker-networkdb", "40s", timeline).messages;
        let container = messages.spreads.values().flatten().next().expect("a container");
        assert_eq!(container.receivers, [false, true, false]);
    }

    #[test]
    fn a_docker_restart_drops_containers_and_their_networks() {
        let timeline = "{at: 2s, start-container: {nodes: node-1, network: web}}, \
                        {at: 9s, restart: {nodes: node-1}}";
        let messages = record("docker-networkdb", "40s", timeline).messages;
        assert!(messages.spreads.is_empty());
        // All nodes are in Docker's default network.
        assert_eq!(Vec::from_iter(messages.attached), [(0, Slot(0)), (0, Slot(1)), (0, Slot(2))]);
    }

    #[test]
    fn an_alertmanager_restarted_during_a_partition_lacks_the_silence() {
        let restart = "{at: 10s, partition: {nodes: node-1}}, {at: 10s, restart: {nodes: node-1}}";
        let changes = |silence: &str| {
            record("alertmanager", "10500ms", &format!("{silence}{restart}")).changes.count
        };
        // One change for the send, three for the recipients, and one for the new process.
        assert_eq!(changes("{at: 1s, silence: {nodes: node-0}}, ") - changes(""), 1 + 3 + 1);
    }

    #[test]
    fn two_nodes_with_one_name_are_one_member() {
        let timeline = "{at: 2s, crash: {nodes: node-1}}, \
                        {at: 3s, join: {nodes: node-1, name_of: node-0}}";
        let recorder = record("memberlist-lan", "5s", timeline);
        assert!(recorder.slots.contains(&vec![Slot(0), Slot(1)]), "{:?}", recorder.slots);
    }
}

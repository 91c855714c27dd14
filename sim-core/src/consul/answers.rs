//! The check `problems.dns`: every agent's DNS answer would be correct, whether or not an
//! application asks for it.
//!
//! A server answers its own queries, and a client may ask any server that it can call. The answers
//! of all agents are therefore the catalogs of a few servers, and a log entry affects only the
//! instances of one node.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::{
    consul::{Agent, Command, RECONCILE_INTERVAL, ServiceId},
    raft::{Data, Index},
};
use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{
    apps::{SLACK, Scene, Truth, fail},
    dns::{Key, is_healthy},
};
use crate::{
    Slot,
    health::{Failure, Periods},
    metrics,
    outcome::{Outcome, Reason},
    watch::AgentState,
};

/// A way in which DNS can be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    /// An answer lists this instance although it is not usable.
    Stale(Key),
    /// An answer omits this instance although it is usable.
    Missing(Key),
    /// An agent of this datacenter gets no answer about any instance.
    Unanswered(u16),
}

/// What the check remembers about an instance.
#[derive(Debug, Default)]
struct Instance {
    slot: Slot,
    /// Whether the latest answers listed it. They stay in use while no server answers.
    is_listed: Option<bool>,
    /// Whether its agent cannot call some running server, and when that was last so.
    is_blocked: bool,
    blocked_at: Option<Time>,
    /// When a sync of its agent last failed.
    sync_failed_at: Option<Time>,
    /// When its agent last registered it while leaving, after the leader had removed it.
    relisted_at: Option<Time>,
}

/// The state of the check.
#[derive(Debug, Default)]
pub(super) struct DnsCheck {
    pub periods: Periods<Subject>,
    instances: BTreeMap<(MemberId, ServiceId), Instance>,
    /// The last log entry of each server that the check has looked at.
    applied: BTreeMap<Slot, Index>,
    /// The agents of each datacenter that get no answer.
    unanswered: BTreeMap<u16, BTreeSet<Slot>>,
}

impl Instance {
    /// Returns the deadline of a wrong answer that began at `from`: the usual one, and the one
    /// that allows for the repairs in progress.
    fn deadlines(&self, scene: Scene<'_>, id: ServiceId, gossip: Nanos, from: Time) -> [Nanos; 2] {
        let Scene { truth, runtime, .. } = scene;
        let usual = truth.definitions.services[usize::from(id)].check.longest_delay();
        let datacenter = truth.datacenter(self.slot);
        let allow = |at: Option<Time>, repair| at.filter(|at| *at + repair >= from).map(|_| repair);
        let failover = allow(datacenter.changed_at.max(self.blocked_at), datacenter.failover);
        // A retry repairs nothing until the leader can commit again.
        let agent = runtime.program(self.slot).filter(|_| datacenter.outage.is_none());
        let retry = agent.and_then(|agent| allow(self.sync_failed_at, agent.longest_sync_wait()));
        let reconcile = allow(self.relisted_at, RECONCILE_INTERVAL);
        let repairs: Nanos = [failover, retry, reconcile].into_iter().flatten().sum();
        [0, repairs].map(|extra| usual + gossip + SLACK + extra)
    }
}

impl DnsCheck {
    /// Updates the check after a change of a node's agent or services.
    pub fn node_changed(&mut self, scene: Scene<'_>, slot: Slot) {
        let node = scene.truth.node(slot);
        match node.agent {
            AgentState::Up => {
                for id in node.services.keys() {
                    self.instances.entry((node.name, *id)).or_default().slot = slot;
                }
            }
            AgentState::Paused => {}
            AgentState::Down => _ = self.applied.remove(&slot),
        }
        if scene.truth.datacenter(slot).up.len() <= 1 {
            return self.datacenter_changed(scene, node.home);
        }
        self.check_node(scene, node.name);
        let unanswered = self.unanswered.entry(node.home).or_default();
        if node.agent == AgentState::Up {
            unanswered.extend((!is_answered(scene, slot)).then_some(slot));
            self.check_agents(scene, node.home);
        } else if unanswered.remove(&slot) && unanswered.is_empty() {
            self.periods.suspend(Subject::Unanswered(node.home), scene.now);
        }
    }

    /// Updates the check after a change of a datacenter's servers or of the network.
    pub fn datacenter_changed(&mut self, scene: Scene<'_>, home: u16) {
        let local = self.instances.iter().filter(|(_, i)| scene.truth.node(i.slot).home == home);
        for (name, id) in local.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.check_instance(scene, (id, name));
        }
        let up = &scene.truth.datacenters[usize::from(home)].up;
        let unanswered = up.iter().copied().filter(|slot| !is_answered(scene, *slot));
        self.unanswered.insert(home, unanswered.collect());
        self.check_agents(scene, home);
    }

    /// Updates the check after a server has applied its log up to `last`.
    pub fn committed(&mut self, scene: Scene<'_>, server: Slot, last: Index) {
        let Some(raft) = scene.runtime.program(server).and_then(Agent::raft) else { return };
        let first = self.applied.insert(server, last).unwrap_or(0) + 1;
        for entry in (first..=last).filter_map(|index| raft.storage().entry(index)) {
            let Data::Command(word) = entry.data else { continue };
            match Command::decode(word) {
                Command::Genesis => self.datacenter_changed(scene, scene.truth.node(server).home),
                Command::NodeHealth(name, _)
                | Command::RemoveNode(name)
                | Command::Instance(name, ..) => self.check_node(scene, name),
                _ => {}
            }
        }
    }

    /// Records that an agent's changes now wait for its next full sync.
    pub fn sync_failed(&mut self, scene: Scene<'_>, slot: Slot) {
        let name = scene.truth.node(slot).name;
        for (_, instance) in self.instances.range_mut((name, 0)..=(name, ServiceId::MAX)) {
            instance.sync_failed_at = Some(scene.now);
        }
        self.check_node(scene, name);
    }

    /// Ends the run, and adds the check's problems to the outcome.
    pub fn finish(&mut self, truth: &Truth, outcome: &mut Outcome) {
        let subject = |subject| name_of(&self.instances, truth, subject);
        let node = |slot| truth.node(slot).label.clone();
        self.periods.finish(&metrics::DNS_CHECK, subject, node, outcome);
    }

    /// Returns a subject's name in reports.
    pub fn name(&self, truth: &Truth, subject: Subject) -> String {
        name_of(&self.instances, truth, subject)
    }

    fn check_node(&mut self, scene: Scene<'_>, name: MemberId) {
        let own = self.instances.range((name, 0)..=(name, ServiceId::MAX));
        for id in own.map(|((_, id), _)| *id).collect::<Vec<_>>() {
            self.check_instance(scene, (id, name));
        }
    }

    /// Compares an instance's true state with every catalog that answers queries.
    fn check_instance(&mut self, scene: Scene<'_>, key @ (id, name): Key) {
        let Scene { truth, runtime, now } = scene;
        let Some(instance) = self.instances.get_mut(&(name, id)) else { return };
        let (slot, datacenter) = (instance.slot, truth.datacenter(instance.slot));
        if datacenter.up.is_empty() {
            self.periods.suspend(Subject::Stale(key), now);
            return self.periods.suspend(Subject::Missing(key), now);
        }
        let serving = &datacenter.serving;
        let is_blocked = serving.running.iter().any(|server| !runtime.can_call(slot, *server));
        if std::mem::replace(&mut instance.is_blocked, is_blocked) || is_blocked {
            instance.blocked_at = Some(now);
        }

        // Gossip keeps a node alive across one broken link, so that is no partition.
        let is_near = |server| {
            let mut relays = serving.running.iter().copied();
            relays.any(|via| runtime.is_connected(server, via) && runtime.is_connected(via, slot))
        };
        let is_healthy = is_healthy(truth, key, slot);
        // Without `allow_stale`, the followers only forward queries.
        let reads =
            |server: &Slot| truth.definitions.allow_stale || serving.leader == Some(*server);
        let sources = || serving.answering.iter().copied().filter(reads);
        let (mut stale, mut missing, mut is_listed) = (Vec::new(), Vec::new(), false);
        for server in sources() {
            let Some(catalog) = runtime.program(server).and_then(Agent::catalog) else { continue };
            let lists = catalog.listings[usize::from(id)].contains(&name);
            if lists != (is_healthy && is_near(server)) {
                if lists { &mut stale } else { &mut missing }.push(server);
            }
            is_listed |= lists;
        }
        let [is_stale, is_missing] = if sources().next().is_none() {
            let is_wrong = instance.is_listed == Some(!is_healthy);
            [is_wrong && !is_healthy, is_wrong && is_healthy]
        } else {
            let is_down = truth.node(slot).agent == AgentState::Down;
            if instance.is_listed.replace(is_listed) != Some(true) && is_listed && is_down {
                instance.relisted_at = Some(now);
            }
            [!stale.is_empty(), !missing.is_empty()]
        };

        let is_up = truth.node(slot).agent == AgentState::Up && truth.node(slot).name == name;
        // Only an agent that runs can report that its service has failed. All else takes gossip.
        let gossip = if is_up && !is_healthy { 0 } else { truth.detection };
        let listed = if is_healthy { Reason::UnreachableInstance } else { Reason::DeadInstance };
        for (subject, is_wrong, reason, nodes) in [
            (Subject::Stale(key), is_stale, listed, &stale),
            (Subject::Missing(key), is_missing, Reason::MissingInstance, &missing),
        ] {
            if is_wrong {
                let deadlines = |from| instance.deadlines(scene, id, gossip, from);
                fail(&mut self.periods, subject, (reason, nodes), deadlines, now);
            } else if subject == Subject::Missing(key) && !is_up && !is_listed {
                self.periods.suspend(subject, now);
            } else {
                self.periods.set(subject, None, now);
            }
        }
    }

    /// Records whether any agent of a datacenter gets no answer.
    fn check_agents(&mut self, Scene { truth, runtime, now }: Scene<'_>, home: u16) {
        let (subject, datacenter) =
            (Subject::Unanswered(home), &truth.datacenters[usize::from(home)]);
        if !datacenter.starting.is_empty() || datacenter.up.is_empty() {
            return self.periods.suspend(subject, now);
        }
        let nodes: Vec<Slot> = self.unanswered[&home].iter().copied().collect();
        let reaches = |servers: &[Slot]| {
            nodes.iter().all(|slot| servers.iter().any(|to| runtime.can_call(*slot, *to)))
        };
        let reason = if !reaches(&datacenter.serving.running) {
            Reason::NoServer
        } else if !reaches(&datacenter.serving.linked) {
            datacenter.outage.unwrap_or(Reason::NoServer)
        } else {
            Reason::NoAnswer
        };
        let failure = Failure { reason, deadline: datacenter.failover + SLACK, nodes: &nodes };
        self.periods.set(subject, (!nodes.is_empty()).then_some(failure), now);
    }
}

/// Returns whether an agent can call a server that answers DNS queries.
fn is_answered(Scene { truth, runtime, .. }: Scene<'_>, slot: Slot) -> bool {
    truth.datacenter(slot).serving.answering.iter().any(|server| runtime.can_call(slot, *server))
}

fn name_of(
    instances: &BTreeMap<(MemberId, ServiceId), Instance>,
    truth: &Truth,
    subject: Subject,
) -> String {
    match subject {
        Subject::Stale((id, name)) | Subject::Missing((id, name)) => {
            let service = &truth.definitions.services[usize::from(id)].name;
            truth.subject(service, instances[&(name, id)].slot)
        }
        Subject::Unanswered(home) => {
            format!("all services in {}", truth.datacenters[usize::from(home)].name)
        }
    }
}

//! Timeline actions for Serf agents.

use std::collections::BTreeMap;

use wavetank_protocol::{
    member::MemberId,
    serf::{
        Status,
        filter::Filter,
        payloads::{InternalQuery, MessageBody, MessageBodyId, QueryParam, QueryParamId, Tags},
        tags,
    },
};

use super::Simulation;
use crate::{
    Slot,
    observe::Occurrence,
    plan::{self, KeyOperation, Selector, SerfAction},
    pool::{cluster_ref, serf::measures::MessageKey},
};

impl Simulation<'_> {
    /// Interns a name and payload and returns their ID.
    pub(super) fn intern_body(&mut self, name: &str, payload: Option<&Vec<u8>>) -> MessageBodyId {
        let body = MessageBody { name: name.to_owned(), payload: payload.cloned() };
        self.lan.world.delegates.serf.payloads.intern_body(body)
    }

    /// Adds a planned query's parameters to the shared payload table.
    fn add_query_param(&mut self, query: &plan::Query) -> QueryParamId {
        let body = self.intern_body(&query.name, query.payload.as_ref());
        let nodes = query.nodes.iter().cloned().map(Filter::Nodes);
        let tags = query.tags.iter().map(|(tag, expression)| Filter::tag(tag, expression));
        let internal = (query.name == InternalQuery::Ping.name()).then_some(InternalQuery::Ping);
        let params = QueryParam {
            body,
            filters: nodes.chain(tags).collect(),
            ack: query.ack,
            relay_factor: query.relay_factor,
            timeout: query.timeout,
            answer: query.answer.clone(),
            internal,
        };
        self.lan.world.delegates.serf.payloads.add_query_param(params)
    }

    /// Performs an action on the agents that `who` selects.
    pub(super) fn act_serf(&mut self, occurrence: Occurrence, who: &Selector, what: &SerfAction) {
        match what {
            SerfAction::UserEvent { name, payload, unique_payload, coalesce } => {
                for slot in self.record_running_targets(occurrence, who, "user-event") {
                    let mut payload = payload.clone();
                    if let (Some(payload), true) = (&mut payload, *unique_payload) {
                        // Make the payload unique, because Serf deduplicates identical events with
                        // the same Lamport time (serf S8).
                        let number =
                            self.lan.world.delegates.serf.payloads.body_count().to_string();
                        for (byte, digit) in payload.iter_mut().zip(number.bytes().rev()) {
                            *byte = digit;
                        }
                    }
                    let body = self.intern_body(name, payload.as_ref());
                    self.send_event(occurrence, slot, body, *coalesce);
                }
            }
            SerfAction::Query(query) => {
                let slots = self.record_running_targets(occurrence, who, "query");
                let params = self.add_query_param(query);
                for slot in slots {
                    self.send_query(occurrence, slot, params);
                }
            }
            SerfAction::SetTags { set, delete } => {
                for slot in self.record_running_targets(occurrence, who, "set-tags") {
                    self.set_tags(occurrence, slot, set, delete);
                }
            }
            SerfAction::ForceLeave { by, prune } => {
                let slots = self.select(occurrence, 0, who);
                let chosen = by.as_ref().map(|by| self.select(occurrence, 1, by));
                let targets = slots.into_iter().filter_map(|slot| {
                    let agent = match &chosen {
                        Some(chosen) => {
                            chosen.iter().copied().find(|&s| self.lan.serf(s).is_some())
                        }
                        None => self.default_force_leave_agent(slot),
                    };
                    Some((slot, agent?))
                });
                let targets: Vec<(Slot, Slot)> = targets.collect();
                // Skip members for which no running agent can issue the force-leave.
                let slots: Vec<Slot> = targets.iter().map(|(slot, _)| *slot).collect();
                self.record_action(occurrence, "force-leave", &slots);
                for (slot, by) in targets {
                    for member in self.members_to_force(slot, by) {
                        self.lan.with_agent(by, |agent| agent.force_leave(member, *prune));
                    }
                }
            }
            SerfAction::RotateKey { key, operation, relay_factor } => {
                for slot in self.record_running_targets(occurrence, who, "rotate-key") {
                    if let Some(measures) = &mut self.lan.kernel.metrics.delegates.serf {
                        // The operation counts as failed until all members have succeeded.
                        measures.counts.keys_failed += 1;
                    }
                    self.lan.with_agent(slot, |agent| {
                        let step = match operation {
                            KeyOperation::Rotate => return agent.rotate_key(*key, *relay_factor),
                            KeyOperation::Install => InternalQuery::InstallKey(*key),
                            KeyOperation::Use => InternalQuery::UseKey(*key),
                            KeyOperation::Remove => InternalQuery::RemoveKey(*key),
                            KeyOperation::List => InternalQuery::ListKeys,
                        };
                        agent.change_keyrings(&[step], *relay_factor);
                    });
                }
            }
        }
    }

    /// Returns the default agent for force-leaving a slot: the first other running agent. A paused
    /// or leaving agent might not broadcast the leave, so it is used only as a last resort.
    fn default_force_leave_agent(&self, slot: Slot) -> Option<Slot> {
        let all = Slot::all(self.lan.kernel.hosts.len());
        let mut others = all.filter(|&s| s != slot && self.lan.serf(s).is_some());
        let is_able =
            |&s: &Slot| self.is_active(s) && !self.lan.kernel.hosts[s.index()].is_frozen();
        others.clone().find(is_able).or_else(|| others.next())
    }

    /// Returns the members that a force-leave of a slot applies to: each of the slot's names that
    /// the agent `by` considers failed. This includes old names left behind by restarts. Falls back
    /// to the slot's current name.
    fn members_to_force(&self, slot: Slot, by: Slot) -> Vec<MemberId> {
        let is_failed = |&member: &MemberId| {
            let record = self.lan.kernel.delegates.serf.views.get(by, member);
            record.is_some_and(|id| {
                self.lan.world.delegates.serf.records.get(id).status == Status::Failed
            })
        };
        let names = (0..).map(MemberId).zip(&self.lan.slot_of);
        let own = names.filter(|&(_, &owner)| owner == slot).map(|(member, _)| member);
        let failed: Vec<MemberId> = own.filter(is_failed).collect();
        if failed.is_empty() { vec![self.lan.member(slot)] } else { failed }
    }

    /// Sends a user event from a slot and measures its dissemination.
    fn send_event(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        body: MessageBodyId,
        coalesce: bool,
    ) {
        // Start measuring before the call, because the sender receives its own event during the
        // call.
        let Some(ltime) = self.lan.serf(slot).map(|serf| serf.clocks()[1]) else { return };
        let cluster = cluster_ref!(self.lan);
        let key = MessageKey::Event(ltime, body);
        self.lan.kernel.metrics.begin_spread(occurrence, slot, key, &cluster);
        let sent = self.lan.call_agent(slot, |agent| agent.user_event(body, coalesce));
        // The event was too large.
        if sent == Some(None)
            && let Some(measures) = &mut self.lan.kernel.metrics.delegates.serf
        {
            measures.spreads.drop_refused(slot, self.lan.kernel.now);
        }
        self.lan.after_call(slot);
    }

    /// Sends a query from a slot and measures its dissemination and answers.
    fn send_query(&mut self, occurrence: Occurrence, slot: Slot, params: QueryParamId) {
        let Some(sent) = self.lan.call_agent(slot, |agent| agent.query(params)) else { return };
        // Start measuring before handling the call's events, which may include the originator's own
        // response.
        if let Some(query) = sent {
            let cluster = cluster_ref!(self.lan);
            let payloads = &self.lan.world.delegates.serf.payloads;
            self.lan
                .kernel
                .metrics
                .begin_query(occurrence, slot, query, params, payloads, &cluster);
        }
        self.lan.after_call(slot);
    }

    /// Changes the tags of the agent on a slot and measures the change's dissemination.
    fn set_tags(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        set: &[(String, String)],
        delete: &[String],
    ) {
        let Some(node) = self.lan.node(slot) else { return };
        let meta = self.lan.world.interner.attributes(node.identity().attributes).meta;
        let old = self.lan.world.delegates.serf.payloads.tags(meta);
        let mut tags: BTreeMap<String, String> =
            old.iter().filter(|(k, _)| !delete.contains(k)).cloned().collect();
        tags.extend(set.iter().cloned());
        // `SetTags` fails if the tags are too long.
        let tags: Tags = tags.into_iter().collect();
        if tags::encoded_len(&tags) as usize > tags::META_MAX_SIZE {
            return;
        }
        let attributes = self.lan.attributes_with_tags(slot, tags);
        self.lan.measure_update(occurrence, slot);
        self.lan.announce(slot, attributes);
    }
}

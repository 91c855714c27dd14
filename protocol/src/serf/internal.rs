//! Internal queries, which Serf itself sends and answers to resolve name conflicts and change
//! keyrings (`serf/internal_query.go`, `serf/keymanager.go`; serf 5.8, 11).

use super::{
    Agent, Event, SerfOutbox,
    event::KeyringError,
    payloads::{InternalQuery, MessageBody, QueryParam, Response},
    queries::{OpenQuery, QueryPurpose, ReceivedQuery},
};
use crate::{
    swim::{Env, Includes},
    view::View,
};

/// A cluster-wide keyring change, as a sequence of internal queries.
#[derive(Clone, Debug)]
pub(super) struct KeyringChange {
    /// The remaining queries, in reverse order.
    steps: Vec<InternalQuery>,
    /// The new primary key, for a key rotation. A rotation's steps are computed when it begins,
    /// because earlier changes may replace the primary key.
    new_key: Option<u8>,
    relay_factor: u8,
}

impl InternalQuery {
    /// Returns the query's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ping => "_serf_ping",
            Self::Conflict(_) => "_serf_conflict",
            Self::InstallKey(_) => "_serf_install-key",
            Self::UseKey(_) => "_serf_use-key",
            Self::RemoveKey(_) => "_serf_remove-key",
            Self::ListKeys => "_serf_list-keys",
        }
    }
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Answers an internal query whose filters accept this node.
    pub(super) fn answer_internal_query(&mut self, query: &ReceivedQuery, internal: InternalQuery) {
        match internal {
            InternalQuery::Ping => {}
            InternalQuery::Conflict(member) => {
                // The nodes that claim the name do not vote.
                if member != self.serf.me {
                    let known = Self::known_member(&mut self.env, member);
                    self.send_response(query, Response::Conflict(known));
                }
            }
            InternalQuery::InstallKey(_)
            | InternalQuery::UseKey(_)
            | InternalQuery::RemoveKey(_)
            | InternalQuery::ListKeys => {
                let changed = change_own_keyring(&mut self.env, internal);
                let (error, success) = (changed.err(), changed.is_ok());
                self.env.out.emit_serf(Event::KeyQuery { operation: internal, error });
                let lists_keys = internal == InternalQuery::ListKeys;
                self.send_response(query, Response::Key { success, lists_keys });
            }
        }
    }

    /// Changes every member's keyring by sending the internal queries in `steps` (`KeyManager`).
    ///
    /// Each step begins once all members have answered the previous one. If a step fails, the rest
    /// are skipped. A node runs its keyring changes one at a time.
    pub fn change_keyrings(&mut self, steps: &[InternalQuery], relay_factor: u8) {
        let steps = steps.iter().rev().copied().collect();
        self.enqueue_keyring_change(KeyringChange { steps, new_key: None, relay_factor });
    }

    /// Installs a key on all members, makes it the primary key, and removes the previous primary
    /// key.
    pub fn rotate_key(&mut self, key: u8, relay_factor: u8) {
        let steps = Vec::new();
        self.enqueue_keyring_change(KeyringChange { steps, new_key: Some(key), relay_factor });
    }

    fn enqueue_keyring_change(&mut self, change: KeyringChange) {
        self.serf.keyring_changes.push_back(change);
        if self.serf.keyring_changes.len() == 1 {
            self.send_next_key_query();
        }
        self.serf.timers_dirty = true;
        self.end_application_call();
    }

    /// Sends the next query of the current keyring change, or starts the next change.
    fn send_next_key_query(&mut self) {
        while let Some(change) = self.serf.keyring_changes.front_mut() {
            let relay_factor = change.relay_factor;
            if let Some(key) = change.new_key.take() {
                let old_key = self.env.config.encryption.map_or(key, |keyring| keyring.primary);
                change.steps.extend((old_key != key).then_some(InternalQuery::RemoveKey(old_key)));
                change.steps.extend([InternalQuery::UseKey(key), InternalQuery::InstallKey(key)]);
            }
            if let Some(step) = change.steps.pop() {
                self.send_internal_query(step, relay_factor, QueryPurpose::Keys(step));
                return;
            }
            self.serf.keyring_changes.pop_front();
        }
    }

    /// Sends an internal query to all members, with the default timeout.
    pub(super) fn send_internal_query(
        &mut self,
        internal: InternalQuery,
        relay_factor: u8,
        purpose: QueryPurpose,
    ) {
        let payloads = &mut self.env.world.delegates.part_mut().payloads;
        let body =
            payloads.intern_body(MessageBody { name: internal.name().to_owned(), payload: None });
        let params = payloads.add_query_param(QueryParam {
            body,
            filters: Vec::new(),
            ack: false,
            relay_factor,
            timeout: 0,
            answer: None,
            internal: Some(internal),
        });
        self.send_query(params, purpose);
    }

    /// Counts a response that arrived in time, according to the query's purpose.
    pub(super) fn count_response(&mut self, i: usize, response: Response) {
        let own = self.own_address();
        let query = &mut self.serf.open_queries[i];
        match (query.purpose, response) {
            (QueryPurpose::Keys(_), response) => {
                let success = matches!(response, Response::Key { success: true, .. });
                query.errors_or_votes += u32::from(!success);
                if query.response_count() == query.members {
                    // `KeyManager` moves on. The query stays open until its deadline so that
                    // relayed copies are recognized as duplicates.
                    let answered = query.clone();
                    query.purpose = QueryPurpose::Application;
                    self.finish_query(&answered);
                }
            }
            (QueryPurpose::Vote, Response::Conflict(known)) => {
                let address =
                    known.map(|k| self.env.world.interner.attributes(k.attributes).address);
                query.errors_or_votes += u32::from(address == Some(own));
            }
            (QueryPurpose::Vote | QueryPurpose::Application, _) => {}
        }
    }

    /// Acts on the responses to a finished query, according to its purpose.
    pub(super) fn finish_query(&mut self, query: &OpenQuery) {
        let responses = query.response_count();
        match query.purpose {
            QueryPurpose::Application => {}
            QueryPurpose::Vote => {
                self.resolve_node_conflict(responses, query.errors_or_votes);
            }
            QueryPurpose::Keys(step) => {
                let (members, errors) = (query.members, query.errors_or_votes);
                let remaining =
                    self.serf.keyring_changes.front().map_or(0, |change| change.steps.len() as u32);
                self.env.out.emit_serf(Event::KeyStepDone {
                    step,
                    members,
                    responses,
                    errors,
                    remaining,
                });
                if errors > 0 || responses < members {
                    // The remaining steps are not sent, and the next change begins.
                    self.serf.keyring_changes.pop_front();
                }
                self.send_next_key_query();
            }
        }
    }
}

/// Changes the node's own keyring, or returns the reason the operation is rejected.
fn change_own_keyring<V: View, O: SerfOutbox>(
    env: &mut Env<'_, V, O>,
    operation: InternalQuery,
) -> Result<(), KeyringError> {
    let Some(mut keyring) = env.config.encryption else { return Err(KeyringError::NoKeyring) };
    match operation {
        InternalQuery::InstallKey(key) => keyring.keys |= 1 << key,
        InternalQuery::UseKey(key) if keyring.keys >> key & 1 == 0 => {
            return Err(KeyringError::UnknownKey);
        }
        InternalQuery::UseKey(key) => keyring.primary = key,
        InternalQuery::RemoveKey(key) if key == keyring.primary => {
            return Err(KeyringError::PrimaryKey);
        }
        // Removing a key that is not in the keyring succeeds.
        InternalQuery::RemoveKey(key) => keyring.keys &= !(1 << key),
        InternalQuery::ListKeys | InternalQuery::Ping | InternalQuery::Conflict(_) => {}
    }
    if Some(keyring) != env.config.encryption {
        env.out.emit_serf(Event::Keyring { new: keyring });
    }
    Ok(())
}

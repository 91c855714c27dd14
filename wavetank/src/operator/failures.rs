//! Serf's log lines for failed sends, keyring errors and leave timeouts (serf 13.2).

use wavetank_protocol::{
    Compat, Time,
    member::AddressId,
    message::{MessageKind, Packet, Primary},
    serf::{
        event::{KeyringError, LeaveWait},
        payloads::{InternalQuery, Response, SerfMessage},
    },
};
use wavetank_sim_core::watch::EventContext;

use super::log::{Level, Log};

impl Log<'_> {
    /// Logs a key operation that the node received, and the error if the node refused it.
    pub(super) fn key_query(
        &mut self,
        now: Time,
        operation: InternalQuery,
        error: Option<KeyringError>,
    ) {
        if error == Some(KeyringError::NoKeyring) {
            let list = operation == InternalQuery::ListKeys;
            let what = if list { "Keyring is empty" } else { "No keyring to modify" };
            return self.log_serf(now, Level::Err, format_args!("{what} (encryption not enabled)"));
        }
        let name = operation.name().trim_start_matches("_serf_");
        self.log_serf(now, Level::Info, format_args!("Received {name} query"));
        let (what, why) = match error {
            Some(KeyringError::UnknownKey) => {
                ("change primary key", "requested key is not in the keyring")
            }
            Some(KeyringError::PrimaryKey) => {
                ("remove key", "removing the primary key is not allowed")
            }
            Some(KeyringError::NoKeyring) | None => return,
        };
        let why = self.memberlist.error_text(why);
        self.log_serf(now, Level::Err, format_args!("Failed to {what}: {why}"));
    }

    /// Logs a timeout during a leave. Serf v0.9.4 returns an error instead of logging.
    pub(super) fn leave_timed_out(&mut self, now: Time, wait: LeaveWait) {
        let is_logged = self.memberlist.config.compat == Compat::Head;
        self.is_leave_incomplete |= !is_logged || wait == LeaveWait::Caller;
        let text = match wait {
            LeaveWait::Intent => "timeout while waiting for graceful leave",
            LeaveWait::Memberlist => {
                "timeout waiting for leave broadcast: timeout waiting for leave broadcast"
            }
            LeaveWait::Caller => return,
        };
        if is_logged {
            self.log_serf(now, Level::Warn, text);
        }
    }

    /// Logs a failed UDP send. The packet's content determines whether Serf, the agent or
    /// memberlist logs it.
    pub(super) fn send_failed(
        &mut self,
        context: EventContext<'_>,
        to: AddressId,
        packet: &Packet<'_>,
    ) {
        let EventContext { now, payloads, .. } = context;
        let message = match (packet.primary, packet.messages) {
            (Primary::None, [one]) if one.kind() == MessageKind::User => {
                payloads.message(one.state_id().0)
            }
            _ => SerfMessage::Foreign,
        };
        let why = self.memberlist.send_error(self.me, to, packet.len);
        match message {
            SerfMessage::Response { from, .. } if from != self.me => {
                let to = self.memberlist.address_text(to);
                self.log_serf(
                    now,
                    Level::Err,
                    format_args!("Error forwarding message to {to}: {why}"),
                );
            }
            SerfMessage::Response { response: Response::Ack, .. } => {
                self.log_serf(now, Level::Err, format_args!("failed to send ack: {why}"));
            }
            // Serf says "key query" for all internal queries.
            SerfMessage::Response { response: Response::Key { lists_keys: list, .. }, .. } => {
                let repeated = if list { "" } else { "failed to respond to key query: " };
                let text = format_args!("Failed to respond to key query: {repeated}{why}");
                self.log_serf(now, Level::Err, text);
            }
            SerfMessage::Response { response: Response::Conflict(_), .. } => {
                let text = format_args!(
                    "Failed to respond to conflict query: failed to respond to key query: {why}"
                );
                self.log_serf(now, Level::Err, text);
            }
            SerfMessage::Response { response: Response::Answer { .. }, ltime, id, .. } => {
                let params = payloads.find_query(ltime, id);
                let name = params.map_or("", |params| super::log::query_name(payloads, params));
                let text = format_args!(
                    "Failed to respond to query 'query: {name}': failed to respond to key query: {why}"
                );
                self.log_agent(now, Level::Warn, text);
            }
            SerfMessage::Relay { inner, .. } => {
                // Serf stops relaying an ack at the first failure, and does not relay a response
                // that it could not send directly.
                let is_ack = matches!(
                    payloads.message(inner),
                    SerfMessage::Response { response: Response::Ack, .. }
                );
                if is_ack && self.last_failed_relay.replace(inner) != Some(inner) {
                    let text =
                        format_args!("failed to relay ack: failed to send relay response: {why}");
                    self.log_serf(now, Level::Err, text);
                }
            }
            _ => {
                let text = self.memberlist.send_failed(context.interner, self.me, to, packet);
                self.log_memberlist(now, Level::Err, text);
            }
        }
    }
}

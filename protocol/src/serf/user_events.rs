//! User events, which one node broadcasts and every node delivers to its application once
//! (`serf/serf.go: UserEvent, handleUserEvent`; serf 4).

use super::{
    Agent, Event, SerfOutbox,
    event::QueueName,
    lamport::LTime,
    payloads::{MessageBodyId, SerfMessage},
    ring::RingInsertion,
    sizes,
};
use crate::{
    bounds::MAX_USER_EVENT_BYTES,
    queue::Notify,
    swim::{Includes, Via},
    view::View,
};

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Sends a user event (`UserEvent`) and returns its Lamport time, or `None` if it is too large.
    ///
    /// `body` is the event's name and payload. With `coalesce`, receivers may coalesce it with
    /// other events of the same name. A node may send user events in any state.
    pub fn user_event(&mut self, body: MessageBodyId, coalesce: bool) -> Option<LTime> {
        let limit = self.config.user_event_size_limit;
        let limit = limit.min(MAX_USER_EVENT_BYTES);
        let (name, payload) = sizes::body_lens(&self.env.world.delegates.part().payloads, body);
        let ltime = self.serf.clocks.event.time();
        let encoded = self.message_len(SerfMessage::Event { ltime, body, coalesce });
        // Serf checks the name and payload before the encoded message, which is always longer.
        let len = Some(name + payload.unwrap_or(0)).filter(|&sum| sum > limit).unwrap_or(encoded);
        if len > limit {
            self.env.out.emit_serf(Event::TooLarge { len, limit });
            return None;
        }
        self.serf.clocks.event.increment();
        self.handle_user_event(ltime, body, coalesce, Via::Own);
        let message_id = self.add_message(SerfMessage::Event { ltime, body, coalesce });
        self.queue_broadcast(QueueName::Event, message_id, Notify::None);
        self.end_application_call();
        Some(ltime)
    }

    /// Handles a user event. Returns whether it is new and must be rebroadcast (`handleUserEvent`;
    /// serf 4.2).
    pub(super) fn handle_user_event(
        &mut self,
        ltime: LTime,
        body: MessageBodyId,
        coalesce: bool,
        via: Via,
    ) -> bool {
        let size = self.config.event_buffer;
        let serf = &mut *self.serf;
        serf.clocks.event.witness(ltime);
        if ltime < serf.event_min_time {
            if via == Via::Packet {
                self.env.out.emit_serf(Event::IgnoredEvent { ltime, body });
            }
            return false;
        }
        let current = serf.clocks.event.time();
        match serf.events.insert(size, current, ltime, body) {
            RingInsertion::Duplicate => return false,
            RingInsertion::TooOld => {
                self.env.out.emit_serf(Event::OldEvent { ltime, current, body });
                return false;
            }
            RingInsertion::New => {}
        }
        self.env.out.emit_serf(Event::User { ltime, body, via });
        if let Some(snapshotter) = &mut self.serf.snapshotter {
            snapshotter.process_user_event(self.env.now, ltime);
        }
        self.dispatch_user_event(ltime, body, coalesce);
        true
    }
}

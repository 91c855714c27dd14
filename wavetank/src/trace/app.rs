//! Trace lines for applications other than Serf that run on top of memberlist.

use std::io::Write;

use wavetank_applications::app::{Event, Kind, ReceivedVia};
use wavetank_protocol::belief::Interner;
use wavetank_sim_core::watch::AppStep;

use super::{TraceWriter, date};

/// Returns an application's name in the trace.
pub(super) const fn app_name(kind: Kind) -> &'static str {
    match kind {
        Kind::UserProgram => "own",
        Kind::Alertmanager => "alertmanager",
        Kind::Ring => "ring",
        Kind::NetworkDb => "networkdb",
    }
}

/// Returns the trace's name for the way an update arrived.
const fn via_name(via: ReceivedVia) -> &'static str {
    match via {
        ReceivedVia::Message => "packet",
        ReceivedVia::PushPull => "push/pull",
    }
}

impl<O: Write> TraceWriter<'_, O> {
    /// Writes the keys of an application's step.
    pub(super) fn app_step(&mut self, interner: &Interner, step: AppStep<'_>) -> &mut Self {
        match step {
            AppStep::Spreads { occurrence, what, entry, to, network } => {
                self.what("spreads")
                    .put("message", what)
                    .put("event", occurrence)
                    .put("number", entry.key)
                    .put("version", entry.version);
                if let Some(network) = network {
                    self.put("network", network);
                }
                match to {
                    Some(to) => self.slot("to", interner, to),
                    None => self,
                }
            }
            AppStep::Alerts { occurrence, group, firing, silenced, since, deadline } => {
                self.what(if firing { "alerts fire" } else { "alerts resolved" })
                    .put("event", occurrence)
                    .put("number", group)
                    .put("silenced", silenced)
                    .put("since_ns", since.since_start());
                match deadline {
                    Some(limit) => {
                        self.put("patience_ns", limit.due).put("expiry_ns", limit.expires)
                    }
                    None => self,
                }
            }
            AppStep::Forgets { member, heartbeat, tombstone } => self
                .what("forgets")
                .member("about", interner, member)
                .put("heartbeat", date(heartbeat))
                .put("tombstone", date(tombstone)),
            AppStep::Queue(depth) => self.put("depth", depth),
            AppStep::Event(event) => self.app_event(interner, event),
        }
    }

    /// Writes the keys of an application's event.
    fn app_event(&mut self, interner: &Interner, event: &Event) -> &mut Self {
        match *event {
            Event::Learned { entry, via } => self
                .what("learned")
                .put("number", entry.key)
                .put("version", entry.version)
                .put("via", via_name(via)),
            Event::Notifying { group, firing, position, wait, logged } => {
                self.what("notifying")
                    .put("number", group)
                    .put("firing", firing)
                    .put("position", position)
                    .put("wait_ns", wait);
                match logged {
                    Some(entry) => {
                        self.put("logged_ns", entry.version).put("logged_firing", entry.value != 0)
                    }
                    None => self,
                }
            }
            Event::LateLogEntry { entry, via } => self
                .what("late log entry")
                .put("number", entry.key)
                .put("logged_ns", entry.version)
                .put("via", via_name(via)),
            Event::QuorumLost { since, instance } => {
                self.what("quorum lost").put("since_ns", since.since_start());
                match instance {
                    Some(id) => self.member("about", interner, id),
                    None => self,
                }
            }
            Event::QuorumLossEnded => self.what("quorum loss ended"),
            Event::MessageDropped => self.what("message dropped"),
            Event::SendFailed => self.what("message unsent"),
            Event::Pruned(dropped) => self.what("broadcasts pruned").put("dropped", dropped),
            Event::Replaced => self.what("broadcast replaced"),
            Event::Notified { group, firing, sent, repeat_interval } => self
                .what("notified")
                .put("number", group)
                .put("firing", firing)
                .put("sent_ns", sent.since_start())
                .put("repeat_ns", repeat_interval),
            Event::NotificationTimedOut { group } => {
                self.what("notification given up").put("number", group)
            }
            Event::Unhealthy { instance, member, duration } => self
                .what("instance held unhealthy")
                .put("number", instance)
                .member("about", interner, member)
                .put("after_ns", duration),
            Event::StaleInstance { instance, member, heartbeat } => self
                .what("instance of a gone process")
                .put("number", instance)
                .member("about", interner, member)
                .put("heartbeat", date(heartbeat)),
            Event::PacketDropped => self.what("packet dropped"),
            Event::DnsChanged { endpoint, in_dns } => {
                self.what("endpoint").put("number", endpoint).put("given", in_dns)
            }
            Event::ContainerGone { endpoint } => {
                self.what("container gone").put("number", endpoint)
            }
            Event::NetworkMembership { network, left } => self
                .what(if left { "network left" } else { "network joined" })
                .put("number", network),
            Event::BulkSyncSent { bytes } => self.what("endpoints synced").put("bytes", bytes),
        }
    }
}

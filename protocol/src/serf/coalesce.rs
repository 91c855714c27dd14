//! Coalescers, which combine member events and user events before they reach the event handlers
//! (`serf/coalesce*.go`; serf 4.7).
//!
//! A coalescer collects events in a window and delivers the latest ones when the window closes. The
//! window opens with the first event and closes after the coalesce period, or earlier if no event
//! arrives for the quiescent period.
//!
//! The member coalescer never forgets a member's last event, which has surprising effects (serf
//! S9): a join followed by an update is not delivered, nor is a failure between two joins, and an
//! update is redelivered on every flush. The user coalescer keeps the events with the highest
//! Lamport time for each name. Events that must not be coalesced bypass it and can overtake earlier
//! events (serf S10).
//!
//! Serf delivers events in random map order. The model orders member events by type (join, leave,
//! failed, update, reap) and then by member, and user events by the first arrival of their name. A
//! coalescer does not allocate until its first event.

use std::collections::BTreeMap;

use smallvec::{SmallVec, smallvec};

use super::{
    event::{HandlerEvent, MemberEvent},
    lamport::LTime,
    payloads::MessageBodyId,
};
use crate::{
    member::MemberId,
    time::{NEVER, Nanos, Time},
};

/// The periods after which a window closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Periods {
    /// Time from the first event (`CoalescePeriod`).
    pub coalesce: Nanos,
    /// Time from the latest event (`QuiescentPeriod`).
    pub quiescent: Nanos,
}

impl Periods {
    /// Returns whether coalescing is enabled, which requires both periods to be nonzero.
    pub const fn is_on(self) -> bool {
        self.coalesce > 0 && self.quiescent > 0
    }
}

/// The two timers of a coalescer (`coalesceLoop`).
#[derive(Clone, Copy, Debug)]
struct Window {
    /// The latest time at which the window closes, or `NEVER` if no window is open.
    quantum: Time,
    /// When the window closes if no further event arrives.
    quiescent: Time,
}

impl Default for Window {
    /// Returns a closed window.
    fn default() -> Self {
        Self { quantum: NEVER, quiescent: NEVER }
    }
}

impl Window {
    /// Opens or extends the window when an event arrives.
    fn extend(&mut self, now: Time, periods: Periods) {
        if self.quantum == NEVER {
            self.quantum = now.saturating_add(periods.coalesce);
        }
        self.quiescent = now.saturating_add(periods.quiescent);
    }

    /// Returns when the window closes.
    fn deadline(self) -> Time {
        self.quantum.min(self.quiescent)
    }
}

/// The member event coalescer, which keeps each member's last event in a window
/// (`serf/coalesce_member.go`; serf 4.7).
#[derive(Clone, Debug, Default)]
pub struct MemberCoalescer {
    window: Window,
    /// Members with a lower ID had their join events delivered before the run began.
    initially_joined: u32,
    /// The remembered events, by member. Entries are never removed.
    known: BTreeMap<MemberId, KnownEvents>,
    /// The members that a flush may deliver: those with an event in this window, and those whose
    /// latest event is an update. May contain duplicates.
    pending: Vec<MemberId>,
}

/// The events of a member that the coalescer remembers.
#[derive(Clone, Copy, Debug)]
struct KnownEvents {
    /// The latest event received (`latestEvents`).
    latest: MemberEvent,
    /// The last event that was delivered (`lastEvents`).
    delivered: Option<MemberEvent>,
}

impl MemberCoalescer {
    /// Creates the coalescer for a node in a converged cluster. It has already delivered the join
    /// events of all members with an ID below `initially_joined`.
    pub fn converged(initially_joined: u32) -> Self {
        Self { initially_joined, ..Self::default() }
    }

    /// Handles a member event of any type.
    pub fn handle(&mut self, now: Time, periods: Periods, kind: MemberEvent, member: MemberId) {
        self.window.extend(now, periods);
        let delivered = (member.0 < self.initially_joined).then_some(MemberEvent::Join);
        self.known.entry(member).or_insert(KnownEvents { latest: kind, delivered }).latest = kind;
        self.pending.push(member);
    }

    /// Returns when the window must be flushed, or `NEVER` if no window is open.
    pub fn deadline(&self) -> Time {
        self.window.deadline()
    }

    /// Closes the window. Delivers each member's latest event if it is an update or its type
    /// differs from the last one delivered.
    pub fn flush(&mut self, mut deliver: impl FnMut(HandlerEvent)) {
        self.window = Window::default();
        let mut pending = std::mem::take(&mut self.pending);
        pending.sort_unstable();
        pending.dedup();
        let mut events = Vec::new();
        for member in pending {
            let Some(known) = self.known.get_mut(&member) else { continue };
            if known.delivered != Some(known.latest) || known.latest == MemberEvent::Update {
                known.delivered = Some(known.latest);
                events.push((known.latest, member));
            }
        }
        events.sort_unstable();
        for (kind, member) in events {
            deliver(HandlerEvent::Member(kind, member));
            if kind == MemberEvent::Update {
                self.pending.push(member);
            }
        }
    }
}

/// The user-event coalescer, for events that may be coalesced (`serf/coalesce_user.go`; serf 4.7).
#[derive(Clone, Debug, Default)]
pub struct UserCoalescer {
    window: Window,
    /// The newest events for each name, ordered by the name's first arrival in this window.
    latest: Vec<LatestUserEvents>,
}

/// The events with the highest Lamport time for one name.
#[derive(Clone, Debug)]
struct LatestUserEvents {
    ltime: LTime,
    /// The event bodies in arrival order. There is almost always only one.
    bodies: SmallVec<[MessageBodyId; 1]>,
}

impl UserCoalescer {
    /// Handles a user event that may be coalesced. The caller delivers other events immediately.
    /// `has_same_name` returns whether another event has the same name as this one.
    pub fn handle(
        &mut self,
        now: Time,
        periods: Periods,
        ltime: LTime,
        body: MessageBodyId,
        has_same_name: impl Fn(MessageBodyId) -> bool,
    ) {
        self.window.extend(now, periods);
        let event = LatestUserEvents { ltime, bodies: smallvec![body] };
        match self.latest.iter_mut().find(|latest| has_same_name(latest.bodies[0])) {
            None => self.latest.push(event),
            Some(latest) if latest.ltime < ltime => *latest = event,
            Some(latest) if latest.ltime == ltime => latest.bodies.push(body),
            Some(_) => {}
        }
    }

    /// Returns when the window must be flushed, or `NEVER` if no window is open.
    pub fn deadline(&self) -> Time {
        self.window.deadline()
    }

    /// Closes the window, delivers the newest events and forgets them.
    pub fn flush(&mut self, mut deliver: impl FnMut(HandlerEvent)) {
        self.window = Window::default();
        for LatestUserEvents { ltime, bodies } in self.latest.drain(..) {
            for body in bodies {
                deliver(HandlerEvent::User(ltime, body));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::{MILLISECOND, SECOND};
    use MemberEvent::{Failed, Join, Leave, Reap, Update};

    const AGENT: Periods = Periods { coalesce: 3 * SECOND, quiescent: SECOND };

    /// Handles a user event; bodies with the same tens digit have the same name.
    fn handle(users: &mut UserCoalescer, now: Time, ltime: LTime, body: u32) {
        users.handle(now, AGENT, ltime, MessageBodyId(body), |other| other.0 / 10 == body / 10);
    }

    /// Handles one window of member events and returns the flushed events.
    fn window(
        members: &mut MemberCoalescer,
        events: &[(MemberEvent, u32)],
    ) -> Vec<(MemberEvent, u32)> {
        for &(kind, member) in events {
            members.handle(Time::ZERO, AGENT, kind, MemberId(member));
        }
        let mut out = Vec::new();
        members.flush(|delivery| match delivery {
            HandlerEvent::Member(kind, member) => out.push((kind, member.0)),
            other => panic!("{other:?}"),
        });
        assert_eq!(members.deadline(), NEVER);
        out
    }

    fn flushed(users: &mut UserCoalescer) -> Vec<(LTime, u32)> {
        let mut out = Vec::new();
        users.flush(|delivery| match delivery {
            HandlerEvent::User(ltime, body) => out.push((ltime, body.0)),
            other => panic!("{other:?}"),
        });
        out
    }

    #[test]
    fn a_window_closes_after_the_quiescent_or_the_coalesce_period() {
        // Each case has the event times and the time at which the window closes, in milliseconds.
        let cases: [(&[u64], u64); 4] = [
            (&[0], 1000),
            (&[0, 900], 1900),
            (&[0, 900, 1800], 2800),
            (&[500, 1400, 2300, 3200], 3500),
        ];
        for (times, closes) in cases {
            let (mut members, mut users) = (MemberCoalescer::default(), UserCoalescer::default());
            assert_eq!((members.deadline(), users.deadline()), (NEVER, NEVER));
            for &at in times {
                members.handle(Time(at * MILLISECOND), AGENT, Join, MemberId(1));
                handle(&mut users, Time(at * MILLISECOND), 1, 1);
            }
            assert_eq!(members.deadline(), Time(closes * MILLISECOND), "{times:?}");
            assert_eq!(users.deadline(), Time(closes * MILLISECOND), "{times:?}");
            members.flush(|_| {});
            users.flush(|_| {});
            assert_eq!((members.deadline(), users.deadline()), (NEVER, NEVER));
        }
    }

    #[test]
    fn the_next_window_gets_a_full_coalesce_period() {
        let mut members = MemberCoalescer::default();
        members.handle(Time::ZERO, AGENT, Join, MemberId(1));
        members.flush(|_| {});
        for at in [5000, 5900, 6800, 7700] {
            members.handle(Time(at * MILLISECOND), AGENT, Join, MemberId(2));
        }
        assert_eq!(members.deadline(), Time(8 * SECOND));
    }

    #[test]
    fn a_coalescer_needs_both_periods() {
        for (coalesce, quiescent, on) in [(0, 0, false), (1, 0, false), (0, 1, false), (1, 1, true)]
        {
            assert_eq!(Periods { coalesce, quiescent }.is_on(), on);
        }
    }

    #[test]
    fn member_events_are_delivered_in_order_of_type_and_member() {
        let events = [(Reap, 9), (Update, 8), (Join, 7), (Failed, 2), (Join, 1), (Leave, 5)];
        let sorted = [(Join, 1), (Join, 7), (Leave, 5), (Failed, 2), (Update, 8), (Reap, 9)];
        assert_eq!(window(&mut MemberCoalescer::default(), &events), sorted);
    }

    #[test]
    fn surprise_9_an_update_hides_the_preceding_join() {
        let mut members = MemberCoalescer::default();
        assert_eq!(window(&mut members, &[(Join, 1), (Update, 1)]), [(Update, 1)]);
    }

    #[test]
    fn surprise_9_a_flap_within_a_window_is_hidden() {
        let mut members = MemberCoalescer::default();
        assert_eq!(window(&mut members, &[(Join, 1)]), [(Join, 1)]);
        assert_eq!(window(&mut members, &[(Failed, 1), (Join, 1)]), []);
        // A flap that spans two windows is delivered.
        assert_eq!(window(&mut members, &[(Failed, 1)]), [(Failed, 1)]);
        assert_eq!(window(&mut members, &[(Join, 1)]), [(Join, 1)]);
    }

    #[test]
    fn surprise_9_an_update_is_delivered_at_each_flush_until_another_event() {
        let mut members = MemberCoalescer::default();
        assert_eq!(window(&mut members, &[(Join, 2), (Join, 3)]), [(Join, 2), (Join, 3)]);
        assert_eq!(window(&mut members, &[(Update, 2)]), [(Update, 2)]);
        assert_eq!(window(&mut members, &[(Leave, 3)]), [(Leave, 3), (Update, 2)]);
        assert_eq!(window(&mut members, &[(Reap, 3)]), [(Update, 2), (Reap, 3)]);
        assert_eq!(window(&mut members, &[(Failed, 2)]), [(Failed, 2)]);
        assert_eq!(window(&mut members, &[(Join, 3)]), [(Join, 3)]);
    }

    #[test]
    fn a_converged_cluster_has_delivered_its_joins() {
        let mut members = MemberCoalescer::converged(2);
        assert_eq!(
            window(&mut members, &[(Join, 1), (Join, 2), (Failed, 0)]),
            [(Join, 2), (Failed, 0)]
        );
        assert_eq!(window(&mut members, &[(Failed, 1), (Join, 1)]), []);
    }

    #[test]
    fn all_histories_of_two_members_match_the_go_algorithm() {
        // Go keeps two maps and iterates over them at each flush. A history is a five-digit number
        // in base 11. Each digit is an event about one of two members, or a flush.
        const KINDS: [MemberEvent; 5] = [Join, Leave, Failed, Update, Reap];
        for history in 0..11u32.pow(5) {
            let mut members = MemberCoalescer::default();
            let (mut latest, mut last) = ([None; 2], [None; 2]);
            for digit in [1, 11, 121, 1331, 14641].map(|unit| history / unit % 11) {
                if digit < 10 {
                    let (kind, member) = (KINDS[digit as usize % 5], digit / 5);
                    members.handle(Time::ZERO, AGENT, kind, MemberId(member));
                    latest[member as usize] = Some(kind);
                    continue;
                }
                let mut out = Vec::new();
                for member in 0..2 {
                    let Some(kind) = latest[member] else { continue };
                    if last[member] != Some(kind) || kind == Update {
                        last[member] = Some(kind);
                        out.push((kind, member as u32));
                    }
                }
                out.sort_unstable();
                assert_eq!(window(&mut members, &[]), out, "history {history}");
            }
        }
    }

    #[test]
    fn an_event_is_not_delivered_twice() {
        let mut members = MemberCoalescer::default();
        assert_eq!(window(&mut members, &[(Failed, 1)]), [(Failed, 1)]);
        assert_eq!(window(&mut members, &[(Failed, 1), (Leave, 2)]), [(Leave, 2)]);
    }

    #[test]
    fn a_name_keeps_all_events_of_its_highest_ltime() {
        // Each case has the input and output events, as pairs of Lamport time and body.
        type Case<'a> = (&'a [(LTime, u32)], &'a [(LTime, u32)]);
        let cases: [Case; 5] = [
            (&[(1, 10), (2, 11)], &[(2, 11)]),
            (&[(2, 11), (1, 10)], &[(2, 11)]),
            (&[(2, 11), (2, 10), (1, 12)], &[(2, 11), (2, 10)]),
            (&[(1, 10), (1, 11), (2, 12)], &[(2, 12)]),
            (&[(5, 20), (3, 10), (5, 21)], &[(5, 20), (5, 21), (3, 10)]),
        ];
        for (events, out) in cases {
            let mut users = UserCoalescer::default();
            for &(ltime, body) in events {
                handle(&mut users, Time::ZERO, ltime, body);
            }
            assert_eq!(flushed(&mut users), out, "{events:?}");
            assert_eq!(flushed(&mut users), [], "a flush must clear the events");
        }
    }

    #[test]
    fn an_older_ltime_is_accepted_in_the_next_window() {
        let mut users = UserCoalescer::default();
        handle(&mut users, Time::ZERO, 9, 1);
        assert_eq!(flushed(&mut users), [(9, 1)]);
        handle(&mut users, Time::ZERO, 4, 2);
        assert_eq!(flushed(&mut users), [(4, 2)]);
    }

    #[test]
    fn surprise_10_a_plain_event_overtakes_a_coalesced_one() {
        // The pipeline passes only events that may be coalesced to the coalescer.
        let (mut users, mut seen) = (UserCoalescer::default(), Vec::new());
        for (at, ltime, coalesce) in [(Time::ZERO, 1, true), (Time(100 * MILLISECOND), 2, false)] {
            if coalesce {
                handle(&mut users, at, ltime, 1);
            } else {
                seen.push((at, ltime));
            }
        }
        let at = users.deadline();
        seen.extend(flushed(&mut users).into_iter().map(|(ltime, _)| (at, ltime)));
        assert_eq!(seen, [(Time(100 * MILLISECOND), 2), (Time(SECOND), 1)]);
    }
}

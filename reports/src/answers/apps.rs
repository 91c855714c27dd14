//! Answers about applications above memberlist: broadcasts, silences, notifications, a ring.

use wavetank_sim_core::outcome::Unit;

use super::{
    Answer, Tone, count, number,
    times::{FinalStep, after, after_with_slowest, answer, samples},
};
use crate::{report::Report, units::human};

/// An answer about each thing that applications spread, about notifications, and about the ring.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let spread = |subject, plural, [t50, t100]: [&'static str; 2]| {
        let [at_half, at_all] = [t50, t100].map(|name| samples(report, name));
        let steps = [after("at half of the members", &at_half), after("at all", &at_all)];
        answer(
            subject,
            plural,
            report,
            steps,
            FinalStep { words: "reached all", metric: t100, samples: &at_all },
        )
    };
    let mut silence = spread("Silence", "silences", ["silences.t50", "silences.t100"]);
    let part = |part, whole| {
        let [part, whole] = [part, whole].map(|name| count(report, name));
        (part > 0).then(|| (number(part), human(part as f64 / whole as f64, Unit::Share)))
    };
    if let Some((late, share)) = part("silences.late", "silences") {
        silence.tone = Tone::Bad;
        silence.metric = "silences.late";
        silence.problem = Some(format!("late silences {late}"));
        if let Some(first) = silence.sentences.first_mut() {
            *first = format!("{share} missed some peer until an exchange of state; {first}");
        }
    }
    let first = samples(report, "notifications.time");
    let steps = [after("sent", &first)];
    let last = FinalStep { words: "sent", metric: "notifications.time", samples: &first };
    let mut notification = answer("Notification", "groups of alerts", report, steps, last);
    if let Some((twice, share)) = part("notifications.duplicates", "notifications") {
        notification.tone = Tone::Bad;
        notification.metric = "notifications.duplicates";
        notification.problem = Some(format!("duplicate notifications {twice}"));
        let again = samples(report, "notifications.duplicates.after");
        let again = after_with_slowest("the second", &again).unwrap_or_default();
        notification.sentences.insert(0, format!("{share} came twice, {again}"));
    }
    let direct = samples(report, "direct.t100");
    let steps = [after("there", &direct)];
    let last = FinalStep { words: "there", metric: "direct.t100", samples: &direct };
    let message = answer("Message", "messages to one member", report, steps, last);
    let mut ring = spread("Ring", "changes of the ring", ["ring.t50", "ring.t100"]);
    let dropped = count(report, "ring.dropped");
    if dropped > 0 {
        let dropped = format!("{} packets dropped", number(dropped));
        if let Some(first) = ring.sentences.first_mut() {
            *first = format!("{first}; {dropped}");
        } else {
            (ring.subject, ring.metric) = ("Ring", "ring.dropped");
            ring.sentences.push(dropped);
        }
    }
    vec![
        spread("New container", "containers", ["endpoints.t50", "endpoints.t100"]),
        spread("Broadcast", "broadcasts", ["broadcast.t50", "broadcast.t100"]),
        message,
        silence,
        notification,
        ring,
    ]
}

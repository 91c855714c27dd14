//! Results for applications built on memberlist: containers, broadcasts, silences, notifications and
//! hash rings.

use wavetank_sim_core::outcome::Unit;

use super::{
    Answer, count,
    times::{Timing, samples},
};
use crate::{report::Report, units::human};

/// Returns the results for all applications. Results that do not apply are empty.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let spread = |subject, metric, noun, failure| {
        Timing::spread(subject, metric, noun, failure).answer_with_half(report)
    };
    let sync = Timing {
        subject: "Network join",
        metric: "endpoints.sync.time",
        noun: "container sync",
        failure: "incomplete container sync",
        note: "to learn of an existing container",
        never: "never arrived",
    };
    let message = Timing {
        subject: "Direct message",
        metric: "direct.t100",
        noun: "direct message",
        failure: "undelivered message",
        note: "to reach the recipient",
        never: "never arrived",
    };
    let notification = Timing {
        subject: "Notification",
        metric: "notifications.time",
        noun: "notification",
        failure: "unsent notification",
        note: "from alert to notification",
        never: "never went out",
    };
    let fraction = |subject, metric, whole, what: &str, noun| {
        let part = count(report, metric);
        if part == 0 {
            return Answer::default();
        }
        let text = format!("{} {what}", percentage(report, metric, whole));
        Answer::new(subject, metric, text).with_problem(part, noun)
    };
    let late = "reached a peer late or never";
    let late = fraction("Late silences", "silences.late", "silences", late, "late silence");
    let duplicates = fraction(
        "Duplicates",
        "notifications.duplicates",
        "notifications",
        "of notifications were sent twice",
        "duplicate notification",
    );
    vec![
        spread("New container", "endpoints.t100", "new container", "incomplete DNS update"),
        sync.answer(report),
        spread("Broadcast", "broadcast.t100", "broadcast", "incomplete broadcast"),
        message.answer(report),
        spread("Silence", "silences.t100", "silence", "incomplete silence"),
        late,
        notification.answer(report),
        duplicates
            .with_time(&samples(report, "notifications.duplicates.after"), "until the duplicate"),
        spread("Ring change", "ring.t100", "ring change", "incomplete ring change"),
    ]
}

/// Formats the counter `part` as a percentage of the counter `whole`.
pub(super) fn percentage(report: &Report, part: &str, whole: &str) -> String {
    human(count(report, part) as f64 / count(report, whole) as f64, Unit::Share)
}

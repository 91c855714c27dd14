//! Results for applications built on memberlist: containers, broadcasts, silences, notifications and
//! hash rings.

use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::Unit,
};

use super::{
    Answer, count,
    times::{Timing, samples},
};
use crate::{report::Report, units::human};

/// Returns the results for all applications. Results that do not apply are empty.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let spread = |all, half, noun| Timing::spread(all, noun).answer_with_half(report, half);
    let time = |metric, noun, note| Timing::new(metric, noun, note).answer(report);
    let fraction = |metric| match count(report, metric) {
        0 => Answer::default(),
        part => {
            let text = format!("{} {}", percentage(report, metric), metric.wording().meaning);
            Answer::counted(metric, part, text)
        }
    };
    vec![
        spread(&metrics::ENDPOINTS_T100, &metrics::ENDPOINTS_T50, "new container"),
        time(&metrics::ENDPOINTS_SYNC_TIME, "container sync", "to learn of an existing container"),
        spread(&metrics::BROADCAST_T100, &metrics::BROADCAST_T50, "broadcast"),
        time(&metrics::DIRECT_T100, "direct message", "to reach the recipient"),
        spread(&metrics::SILENCES_T100, &metrics::SILENCES_T50, "silence"),
        fraction(&metrics::SILENCES_LATE),
        time(&metrics::NOTIFICATIONS_TIME, "notification", "from alert to notification"),
        fraction(&metrics::NOTIFICATIONS_DUPLICATES).with_time(
            &samples(report, &metrics::NOTIFICATIONS_DUPLICATES_AFTER),
            "until the duplicate",
        ),
        spread(&metrics::RING_T100, &metrics::RING_T50, "ring change"),
    ]
}

/// Formats a counter as a percentage of its denominator.
pub(super) fn percentage(report: &Report, part: &Metric) -> String {
    let whole: u64 = part.whole().into_iter().flatten().map(|metric| count(report, metric)).sum();
    human(count(report, part) as f64 / whole as f64, Unit::Share)
}

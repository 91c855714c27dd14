//! Idle load from applications other than Serf (applications 4, 5).

use wavetank::{
    applications::{
        Config,
        app::{self, Kind, networkdb::ATTACHMENT_STATE_LEN, ring},
    },
    protocol::{
        formulas::retransmit_limit,
        time::{MINUTE, SECOND},
    },
    sim_core::outcome::Unit,
};

use super::{Row, measure_row};

/// Returns the bytes that the application adds to the push/pull state.
pub fn state_len(app: &app::Config, n: u32) -> u64 {
    match app.kind {
        Kind::Ring => ring::idle_load(app, n).0,
        Kind::NetworkDb => u64::from(n) * u64::from(ATTACHMENT_STATE_LEN),
        Kind::UserProgram | Kind::Alertmanager => 0,
    }
}

/// Returns rows for the application's traffic other than probes and periodic push/pull syncs.
/// `state` is the push/pull state size in bytes.
pub fn rows(config: &Config, app: &app::Config, n: u32, state: u64) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut row = |key, label, rate, formula| {
        let rate = if n > 1 { rate } else { 0.0 };
        rows.push(measure_row(key, label, rate, Unit::BytesPerSecond, formula));
    };
    if app.kind == Kind::Ring {
        let copies = f64::from(retransmit_limit(config.retransmit_mult, n));
        let (key, label) = ("heartbeat_bytes_per_second", "heartbeat bandwidth");
        row(key, label, copies * ring::idle_load(app, n).1, "all instances x retransmit limit");
    }
    let others = f64::from(n) - 1.0;
    let (joins, every, formula) = match app.kind {
        Kind::Ring => (others, app.rejoin_all_interval, "all nodes, every rejoin_interval"),
        Kind::NetworkDb if !app.keep_failed && !app.before_29 => {
            let managers = f64::from(app.managers.min(n));
            (managers * others / f64::from(n), MINUTE, "managers, every minute")
        }
        _ => return rows,
    };
    if every > 0 {
        let rate = joins * 2.0 * state as f64 * SECOND as f64 / every as f64;
        row("join_bytes_per_second", "rejoin bandwidth", rate, formula);
    }
    rows
}

//! The Alertmanager test cases and their statistics. Times are in milliseconds.

use wavetank_reports::stats::bounds::share_interval;

use crate::{
    fidelity::{stats, table::Row},
    real_programs::loopback::address,
};

/// The gossip port. Debian's package already runs an Alertmanager on the default port.
pub const GOSSIP: u16 = 19_094;
/// Port of the API.
pub const API: u16 = 19_093;
/// The gossip interval. One peer starts at a random time in each interval, so ticks are not
/// synchronized.
pub const GOSSIP_INTERVAL: u64 = 200;
/// Time from the first peer's start until all peers are ready.
pub const READY: u64 = 20_000;

/// Number of silences in a cluster.
pub const SILENCES: usize = 200;
/// A silence is late if some peer does not have it after this time.
pub const LATE: u64 = 1_500;
/// Time to wait for duplicate notifications after the last alert.
pub const PATIENCE: u64 = 40_000;

/// An experiment that runs in its own cluster.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// The name shown in the table.
    pub name: &'static str,
    /// Number of peers.
    pub peers: usize,
    /// Number of times that each peer is listed in the flags.
    pub named: usize,
    /// The alerts to fire, or `None` to create silences instead.
    pub alerts: Option<Alerts>,
}

/// Alert groups that fire in sequence, each on all peers simultaneously.
#[derive(Clone, Copy, Debug)]
pub struct Alerts {
    /// Time at which the first group fires.
    pub from: u64,
    /// Number of groups.
    pub groups: u64,
    /// Number of groups that fire per second.
    pub rate: u64,
    /// Time that the receiver takes to handle a notification.
    pub takes: u64,
}

/// Alerts that fire after the peers have started their once-a-minute push/pull syncs.
const STEADY: Alerts = Alerts { from: 120_000, groups: 800, rate: 10, takes: 1 };
const STORM: Alerts = Alerts { from: READY, groups: 1500, rate: 135, takes: 1 };
/// Alerts whose receiver is slower than the 15s peer timeout.
const SLOW: Alerts = Alerts { from: READY, groups: 50, rate: 10, takes: 20_000 };

/// All cases. The longest comes first because two run at a time.
pub const CASES: [Case; 7] = [
    Case { name: "notifications, 6 peers", peers: 6, named: 1, alerts: Some(STEADY) },
    Case { name: "notifications, slow receiver", peers: 3, named: 1, alerts: Some(SLOW) },
    Case { name: "notifications, storm", peers: 3, named: 1, alerts: Some(STORM) },
    Case { name: "silences, 3 peers", peers: 3, named: 1, alerts: None },
    Case { name: "silences, 6 peers", peers: 6, named: 1, alerts: None },
    Case { name: "silences, 8 peers", peers: 8, named: 1, alerts: None },
    Case { name: "silences, 6 peers listed twice", peers: 6, named: 2, alerts: None },
];

/// One cluster's results. For each silence: the time to reach all peers, or `None` if it was late.
/// For each notification: the seconds until its duplicate, or `None` if there was no duplicate.
pub type Found = Vec<Option<f64>>;

impl Case {
    /// Returns a peer's cluster flags.
    pub fn flags(&self, block: &str, peer: usize) -> Vec<String> {
        let peers = (0..self.named * self.peers).map(|i| address(block, i % self.peers));
        let own = format!("--cluster.listen-address={}:{GOSSIP}", address(block, peer));
        let peers = peers.map(|address| format!("--cluster.peer={address}:{GOSSIP}"));
        std::iter::once(own).chain(peers).collect()
    }

    /// Returns the table rows for this case.
    pub fn rows(&self, measured: &Found, simulated: &[Found]) -> Vec<Row> {
        let draws: Vec<_> = simulated.iter().map(|found| self.statistics(found)).collect();
        let row = |(i, (name, value)): (usize, (&str, f64))| {
            let draws = draws.iter().map(|statistics| statistics[i].1).collect();
            Row::from_draws(self.name, name.to_owned(), value, draws)
        };
        let mut rows: Vec<Row> =
            self.statistics(measured).into_iter().enumerate().map(row).collect();
        let share = share_interval(self.troubled(measured), measured.len() as u64);
        rows[0].interval = Some(share.map(|end| 100.0 * end));
        rows
    }

    /// Counts late silences or duplicated notifications.
    fn troubled(&self, found: &Found) -> u64 {
        found.iter().filter(|time| time.is_some() == self.alerts.is_some()).count() as u64
    }

    fn statistics(&self, found: &Found) -> Vec<(&'static str, f64)> {
        let times = stats::sorted(found.iter().copied());
        let share = 100.0 * self.troubled(found) as f64 / found.len() as f64;
        let [median, p90] = [0.5, 0.9].map(|share| stats::quantile(&times, share));
        match self.alerts {
            Some(_) => vec![("duplicated (%)", share), ("median duplicate delay (s)", median)],
            None => {
                vec![("late (%)", share), ("on-time p50 (ms)", median), ("on-time p90 (ms)", p90)]
            }
        }
    }
}

/// Returns the shared `alertmanager.yml`, with a webhook at the address `receiver`.
pub fn configuration(receiver: &str) -> String {
    format!(
        "route: {{receiver: r, group_by: [alertname, group], group_wait: 1s}}
receivers:
  - {{name: r, webhook_configs: [{{url: \"http://{receiver}/\", send_resolved: false}}]}}
"
    )
}

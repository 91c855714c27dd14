//! Finds the second in which the cluster sends the most traffic per running node.
//!
//! The windows are the whole seconds of the run, whatever its duration. A second's traffic is
//! divided by the most nodes that ran at once in it, so that a mass crash does not look like a
//! peak.

use wavetank_protocol::{Time, time::SECOND};

use crate::{metrics, outcome::Gauge};

/// The traffic of the current second, and the peaks of the earlier ones.
#[derive(Debug, Default)]
pub struct Peaks {
    /// The end of the current second.
    pub end: Time,
    /// The payload sent in the current second.
    pub bytes: u64,
    /// The packets sent in the current second.
    pub packets: u64,
    /// The most nodes that ran at once in the current second.
    nodes: u32,
    /// The peak bytes and packets per node. `None` until a node has run.
    highest: Option<[f64; 2]>,
}

impl Peaks {
    /// Records the number of running nodes after a start.
    pub fn started(&mut self, running: u32) {
        self.nodes = self.nodes.max(running);
    }

    /// Ends the current second, and starts the one that contains `now` with `running` nodes.
    pub fn close_second(&mut self, now: Time, running: u32) {
        if self.nodes > 0 {
            let highest = self.highest.get_or_insert_default();
            for (peak, sent) in highest.iter_mut().zip([self.bytes, self.packets]) {
                *peak = peak.max(sent as f64 / f64::from(self.nodes));
            }
        }
        let end = Time(now.0 - now.0 % SECOND) + SECOND;
        *self = Self { end, bytes: 0, packets: 0, nodes: running, highest: self.highest };
    }

    /// Returns the gauges of the closed seconds. Each has one value.
    pub fn gauges(&self) -> [Gauge; 2] {
        let mut gauges = [&metrics::BANDWIDTH_PEAK, &metrics::PACKETS_PEAK].map(Gauge::new);
        for (gauge, peak) in gauges.iter_mut().zip(self.highest.into_iter().flatten()) {
            gauge.add(peak);
        }
        gauges
    }
}

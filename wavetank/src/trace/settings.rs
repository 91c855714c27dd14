//! The settings and timeline values that the definitions of the metrics refer to.

use std::io::Write;

use wavetank_applications::Config;
use wavetank_protocol::formulas::expected_confirmations;
use wavetank_sim_core::plan::RepeatInterval;

use super::TraceWriter;

impl<O: Write> TraceWriter<'_, O> {
    /// Writes the duration and the repeat interval of a timeline event, if it is a temporary fault.
    pub(super) fn fault_times(&mut self, id: &str) {
        let fault = self.plan.timeline.iter().find(|e| e.id == id && e.action.is_condition());
        let Some((duration, repeat)) = fault.and_then(|e| Some((e.duration?, e.repeat))) else {
            return;
        };
        self.put("for_ns", duration);
        if let Some(repeat) = repeat {
            let (RepeatInterval::Fixed(every) | RepeatInterval::Poisson(every)) = repeat.every;
            self.put("every_ns", every);
        }
    }

    /// Writes a node's settings.
    pub(super) fn settings(&mut self, config: &Config) {
        self.put("probe_timeout_ns", config.probe_timeout)
            .put("probe_interval_ns", config.probe_interval)
            .put("gossip_interval_ns", config.gossip_interval)
            .put("push_pull_interval_ns", config.push_pull_interval)
            .put("suspicion_mult", config.suspicion_mult)
            .put("suspicion_max_timeout_mult", config.suspicion_max_timeout_mult)
            .put("confirmations", expected_confirmations(config, u32::MAX))
            .put("retransmit_mult", config.retransmit_mult);
        if let Some(app) = &config.app {
            self.put("broadcast_mult", app.retransmit_mult(config));
        }
        self.put("serf", config.serf.is_some());
    }
}

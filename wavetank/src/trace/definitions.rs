//! The services and locks in the first line of a trace.

use std::io::Write;

use serde_json::{Value, json};
use wavetank_sim_core::plan::Applications;

use super::writer::TraceWriter;

impl<O: Write> TraceWriter<'_, O> {
    /// Writes the settings of services and locks that their metrics depend on, if there are any.
    pub(super) fn definitions(&mut self, applications: &Applications) {
        let (all, cluster) = (&applications.definitions, &self.plan.cluster);
        if all.is_empty() {
            return;
        }
        let services = all.services.iter().zip(&applications.instances).map(|(service, slots)| {
            json!({
                "name": service.name,
                "nodes": slots.iter().map(|slot| cluster.name(slot)).collect::<Value>(),
                "check_ns": service.check.longest_delay(),
                "deregister_after_ns": service.deregister_after,
                "dns_ttl_ns": service.dns_ttl,
            })
        });
        let locks = all.locks.iter().map(|lock| {
            let checks = lock.checks.iter().map(|id| all.services[usize::from(*id)].name.as_str());
            json!({
                "name": lock.name,
                "checks": checks.collect::<Value>(),
                "ttl_ns": lock.ttl,
                "lock_delay_ns": lock.lock_delay,
                "retry_interval_ns": lock.retry_interval,
                "restart_delay_ns": lock.restart_delay,
            })
        });
        let (services, locks): (Value, Value) = (services.collect(), locks.collect());
        self.put("services", services)
            .put("locks", locks)
            .put("only_passing", all.only_passing)
            .put("query_interval_ns", all.query_interval);
    }
}

//! The WAN pool of Consul servers: its plan and its metrics.

use super::Agents;
use crate::{
    metrics::{self, Metric},
    outcome::{Counter, Gauge, Outcome, Problem, Sample},
    plan::{Cluster, Group, Plan},
};

/// The health checks that cover the WAN pool.
static CHECKS: [&Metric; 3] = [&metrics::SPLIT_CHECK, &metrics::MEMBERS_CHECK, &metrics::UDP_CHECK];

impl Agents {
    /// Returns the plan of the WAN pool, if there is one. It has the same slots and network, but
    /// only the servers are members, named `NODE.DATACENTER`.
    pub fn wan_plan(plan: &Plan) -> Option<Plan> {
        let servers = plan.cluster.servers.as_ref()?;
        let configs = vec![servers.wan.clone()?];
        let group = |group: &Group| Group {
            names: format!("{}.{}", group.names, group.datacenter()),
            labels: Vec::new(),
            config: 0,
            ..group.clone()
        };
        let cluster = Cluster {
            start: plan.cluster.start.clone(),
            groups: plan.cluster.groups.iter().map(group).collect(),
            configs,
            address_bytes: plan.cluster.address_bytes,
            coordinates: false,
            servers: None,
            members: Some(servers.slots.clone()),
            datacenters: Vec::new(),
            retry_joins: Vec::new(),
        };
        Some(Plan { cluster, ..plan.clone() })
    }

    /// Returns the outcome of the WAN pool, without its problems if there is only one datacenter.
    /// Nothing depends on such a pool.
    pub fn wan_outcome(plan: &Plan, mut wan: Outcome) -> Outcome {
        if plan.cluster.datacenters.len() < 2 {
            wan.problems.clear();
            wan.counters.retain(|counter| !counter.metric.is_problem());
        }
        wan
    }
}

/// Adds the WAN pool's problems to a run's outcome, and its main metrics under their own names.
pub(super) fn add_metrics(wan: &Outcome, outcome: &mut Outcome) {
    let detections = wan.samples.iter().filter(|sample| sample.metric == &metrics::DETECTION_ALL);
    outcome
        .samples
        .extend(detections.map(|s| Sample { metric: &metrics::WAN_DETECTION, ..s.clone() }));
    let deaths = wan.counters.iter().filter(|c| c.metric == &metrics::FALSE_POSITIVES);
    outcome
        .counters
        .extend(deaths.map(|c| Counter { metric: &metrics::WAN_FALSE_POSITIVES, ..*c }));
    wan.counters.iter().filter(|c| CHECKS.contains(&c.metric)).for_each(|c| outcome.add_count(*c));
    // A member's name in the WAN pool already includes its datacenter.
    outcome.problems.extend(wan.problems.iter().cloned().map(|problem| {
        let is_member = problem.metric == metrics::MEMBERS_CHECK.name;
        Problem {
            subject: if is_member { problem.subject } else { "WAN pool".to_owned() },
            ..problem
        }
    }));
    let bandwidth =
        wan.gauges.iter().filter(|g| g.metric == &metrics::BANDWIDTH_NODE && g.count > 0);
    outcome.gauges.extend(bandwidth.map(|g| Gauge { metric: &metrics::WAN_BANDWIDTH, ..*g }));
}

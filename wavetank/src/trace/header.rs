//! The first line of a trace, which describes the run.

use std::collections::BTreeMap;

use wavetank_sim_core::plan::{self, Cluster, Plan};

use super::{
    LineKind,
    line::{Body, Definitions, Line, Lock, Run, Service, Start},
    value::{Name, Nullable},
};

pub(super) fn line(plan: &Plan, seed: u64) -> Line {
    let (cluster, configs) = (&plan.cluster, &plan.cluster.configs);
    let mut clusters: BTreeMap<u16, Vec<Name>> = BTreeMap::new();
    for (slot, index) in cluster.all_slots().zip(cluster.separate_clusters()) {
        clusters.entry(index).or_default().push(Name(cluster.name(slot)));
    }
    let run = Run {
        scenario: plan.name.clone(),
        seed,
        duration_ns: plan.duration,
        nodes: cluster.slots(),
        probe_timeout_ns: configs[0].probe_timeout,
        start: match cluster.start {
            plan::Start::Converged { .. } => Start::Converged,
            plan::Start::Empty => Start::Empty,
            plan::Start::Joining { .. } => Start::Joining,
        },
        serf: configs.iter().any(|config| config.serf.is_some()),
        application: configs.iter().find_map(|config| config.app).map(|app| app.kind),
        definitions: definitions(cluster),
        clusters: (!clusters.is_empty()).then(|| clusters.into_values().collect()),
    };
    Line { time_ns: 0, kind: LineKind::Run, node: None, slot: None, body: Body::Run(run) }
}

/// Returns the settings of services and locks that their metrics depend on, if there are any.
fn definitions(cluster: &Cluster) -> Option<Definitions> {
    let applications = &cluster.servers.as_ref()?.applications;
    let all = &applications.definitions;
    let services = all.services.iter().zip(&applications.instances).map(|(own, slots)| Service {
        name: own.name.clone(),
        nodes: slots.iter().map(|slot| cluster.name(slot)).collect(),
        check_ns: own.check.longest_delay(),
        deregister_after_ns: Nullable(own.deregister_after),
        dns_ttl_ns: own.dns_ttl,
    });
    let locks = all.locks.iter().map(|lock| Lock {
        name: lock.name.clone(),
        checks: lock.checks.iter().map(|id| all.services[usize::from(*id)].name.clone()).collect(),
        ttl_ns: lock.ttl,
        lock_delay_ns: lock.lock_delay,
        retry_interval_ns: lock.retry_interval,
        restart_delay_ns: lock.restart_delay,
    });
    (!all.is_empty()).then(|| Definitions {
        services: services.collect(),
        locks: locks.collect(),
        only_passing: all.only_passing,
        query_interval_ns: all.query_interval,
    })
}

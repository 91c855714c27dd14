//! The answers that a Consul agent gives about services and locks: the catalog, the health API and
//! DNS. They differ, because only the last two consider checks.

use wavetank_applications::{
    consul::{Catalog, Check, Definitions, Health, LockId, Service, ServiceId},
    raft,
};
use wavetank_protocol::{member::MemberId, time::SECOND};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    consul::Agents,
    plan::{Plan, Role},
};

use super::tables::columns;

/// Returns commands with their output, or nothing if there are no services and no locks.
pub(super) fn answers(sim: &Simulation<'_>, plan: &Plan, slot: Slot) -> Vec<String> {
    let definitions = plan.cluster.servers.as_ref().map(|s| &*s.applications.definitions);
    let (Some(agents), Some(definitions)) = (sim.programs(), definitions) else {
        return Vec::new();
    };
    if definitions.is_empty() {
        return Vec::new();
    }
    let name = |member: MemberId| sim.lan().interner().name(member).to_owned();
    let source = agents.catalog(slot).filter(|(server, _)| has_state(agents, *server));
    let mut lines = Vec::new();
    let mut section = |head: String, body: Vec<String>| {
        lines.extend([String::new(), head].into_iter().chain(body));
    };
    let (server, catalog) = match (agents.runtime.active(slot), source) {
        (Some(_), Some(source)) => source,
        (agent, _) => {
            let why = if agent.is_some() { "no server can answer" } else { "the agent is paused" };
            section(
                format!("# The catalog, the health API and DNS are unavailable: {why}."),
                vec![],
            );
            return lines;
        }
    };
    section(
        format!("# {} answers the stale reads below.", name(sim.lan().host(server).member())),
        Vec::new(),
    );
    let datacenter = plan.cluster.locate(slot).0.datacenter();
    let resolver = if definitions.allow_stale { Some(catalog) } else { leader(agents, server) };
    for (id, service) in (0..).zip(&definitions.services) {
        let mut all = instances(catalog, id, &name);
        all.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        let curl = |api, query| {
            format!("$ curl 'localhost:8500/v1/{api}/service/{}?stale{query}'", service.name)
        };
        let registered = all.iter().map(|one| [one.name.clone(), service.port.to_string()]);
        section(curl("catalog", ""), table(["Node", "ServicePort"], registered));
        let head = ["Node", "serfHealth", &format!("service:{}", service.name)];
        section(curl("health", ""), table(head, all.iter().map(|one| one.checks(service))));
        let passing = all.iter().filter(|one| one.is_passing()).map(|one| [one.name.clone()]);
        section(curl("health", "&passing"), table(["Node"], passing));
        let domain = format!("{}.service.consul", service.name);
        let listed = resolver.map(|catalog| &catalog.listings[usize::from(id)]);
        let listed = listed.map(|members| members.iter().map(|member| name(*member)).collect());
        section(
            format!("$ dig @127.0.0.1 -p 8600 +tcp {domain} SRV"),
            srv_records(service, datacenter, listed),
        );
    }
    if !definitions.locks.is_empty() {
        let is_local =
            |other: &Slot| plan.cluster.datacenter(*other) == plan.cluster.datacenter(slot);
        let acting = |id| {
            let slots = agents.select(Role::Holder(Some(id))).into_iter().filter(is_local);
            slots.map(|slot| name(sim.lan().host(slot).member())).collect()
        };
        section("# Locks".to_owned(), locks(definitions, catalog, &name, acting));
    }
    lines
}

/// Returns whether a server leads or has ever heard from a leader, which stale reads require.
fn has_state(agents: &Agents, server: Slot) -> bool {
    agents
        .raft(server)
        .is_some_and(|raft| raft.role() == raft::Role::Leader || raft.last_contact().is_some())
}

/// Returns the catalog of the leader that a server follows, if the server can call it.
fn leader(agents: &Agents, server: Slot) -> Option<&Catalog> {
    let leader = Agents::slot_of(agents.raft(server)?.leader()?.0);
    let leads = agents.raft(leader)?.role() == raft::Role::Leader;
    agents
        .runtime
        .active(leader)
        .filter(|_| leads && agents.runtime.can_call(server, leader))?
        .catalog()
}

/// An instance of a service in the catalog.
struct Instance {
    name: String,
    /// Whether the node's `serfHealth` passes, if that check is registered.
    serf_health: Option<bool>,
    health: Health,
}

impl Instance {
    /// Returns the node's name and the status of its two checks. A check that does not exist is `-`.
    fn checks(&self, service: &Service) -> [String; 3] {
        let node = self.serf_health.map(|ok| if ok { Health::Passing } else { Health::Critical });
        // Maintenance mode adds a check to a service that has none.
        let has_check = service.check != Check::None || self.health != Health::Passing;
        let [node, own] = [node, has_check.then_some(self.health)]
            .map(|health| health.map_or("-", Health::name).to_owned());
        [self.name.clone(), node, own]
    }

    fn is_passing(&self) -> bool {
        self.serf_health != Some(false) && self.health == Health::Passing
    }
}

fn instances(
    catalog: &Catalog,
    id: ServiceId,
    name: &impl Fn(MemberId) -> String,
) -> Vec<Instance> {
    let nodes = catalog.nodes.iter().filter_map(|(member, node)| {
        let health = *node.services.get(&id)?;
        Some(Instance { name: name(*member), serf_health: node.serf_health, health })
    });
    nodes.collect()
}

/// Formats a DNS answer that lists these nodes. `None` is a failed query.
fn srv_records(service: &Service, datacenter: &str, nodes: Option<Vec<String>>) -> Vec<String> {
    let Some(mut nodes) = nodes else { return vec![";; status: SERVFAIL".to_owned()] };
    if nodes.is_empty() {
        return vec![";; status: NXDOMAIN".to_owned()];
    }
    nodes.sort_unstable();
    let (Service { name, port, .. }, ttl) = (service, service.dns_ttl / SECOND);
    let record = |node| {
        format!("{name}.service.consul. {ttl} IN SRV 1 1 {port} {node}.node.{datacenter}.consul.")
    };
    nodes.into_iter().map(record).collect()
}

/// Lists each lock's holder in the catalog, and the nodes whose processes act as its holder.
fn locks(
    definitions: &Definitions,
    catalog: &Catalog,
    name: &impl Fn(MemberId) -> String,
    acting: impl Fn(LockId) -> Vec<String>,
) -> Vec<String> {
    let rows = (0..).zip(&definitions.locks).zip(&catalog.holders).map(|((id, lock), session)| {
        let acting = Some(acting(id).join(", ")).filter(|names| !names.is_empty());
        let [holder, acting] = [session.map(|session| name(session.node)), acting]
            .map(|names| names.unwrap_or_else(|| "-".to_owned()));
        [lock.name.clone(), holder, acting]
    });
    table(["Lock", "Holder in Consul", "Acting as holder"], rows)
}

/// Formats the rows below a heading, or an empty JSON array if there are none.
fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> Vec<String> {
    let rows: Vec<_> = [head.map(str::to_owned)].into_iter().chain(rows).collect();
    if rows.len() == 1 { vec!["[]".to_owned()] } else { columns(rows) }
}

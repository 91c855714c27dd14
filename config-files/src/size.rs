//! Derives the cluster size from member lists and replica counts.

use std::collections::BTreeSet;

use crate::{
    File,
    containers::{Container, processes},
    source_files::SourceSpan,
};

/// A node count and the evidence for it.
#[derive(Clone)]
pub struct Size {
    /// The number of nodes.
    pub nodes: u32,
    /// What was counted, such as ``the addresses in `join_members` ``. Never contains file content.
    pub counted: String,
    /// The location of the evidence, or `None` if the count is a default that `counted` names.
    pub at: Option<SourceSpan>,
}

impl Size {
    /// Creates a size that a file specifies at `at`.
    pub fn new(nodes: u32, counted: impl Into<String>, at: SourceSpan) -> Self {
        Self { nodes, counted: counted.into(), at: Some(at) }
    }

    /// Returns the larger of two lower bounds, or the first if they are equal.
    pub fn larger(first: Option<Self>, second: Option<Self>) -> Option<Self> {
        second.into_iter().chain(first).max_by_key(|size| size.nodes)
    }

    /// Counts the distinct hosts in a member list. Returns `None` if the list has only one entry,
    /// which is a seed, or if an entry may stand for several members.
    pub fn of_members(members: &[(String, SourceSpan)], key: &str) -> Option<Self> {
        let hosts: BTreeSet<&str> = members.iter().map(|(name, _)| name.as_str()).collect();
        (hosts.len() > 1 && hosts.iter().all(|host| is_single_host(host))).then(|| {
            Self::new(hosts.len() as u32, format!("the addresses in `{key}`"), members[0].1)
        })
    }

    /// Counts the replicas of the containers, services and commands that `is_member` accepts.
    /// Returns `None` for a DaemonSet, and for a single process without a replica count.
    pub fn of_processes(
        files: &[File<'_>],
        what: &str,
        is_member: impl Fn(&Container) -> bool,
    ) -> Option<Self> {
        let all = (0..files.len()).flat_map(|file| processes(files, file));
        let mut members: Vec<Container> = Vec::new();
        for mut member in all.filter(is_member) {
            // A later Compose file overrides a service instead of adding one.
            let is_same = |m: &Container| !m.service.is_empty() && m.service == member.service;
            if let Some(earlier) = members.iter().position(is_same) {
                member.replicas = member.replicas.or(members.remove(earlier).replicas);
            }
            members.push(member);
        }
        if members.iter().any(|member| member.is_daemon) {
            return None;
        }
        let replicas = members.iter().map(|member| member.replicas.map_or(1, |(count, _)| count));
        let nodes = replicas.fold(0, u32::saturating_add);
        match members.iter().find_map(|member| member.replicas) {
            Some((_, at)) => Some(Self::new(nodes, format!("the {what} replicas"), at)),
            None if nodes > 1 => {
                Some(Self::new(nodes, format!("the {what} processes"), members[0].at))
            }
            None => None,
        }
    }
}

/// Returns whether an address names one host, as opposed to a DNS lookup (`dns+`, `dnssrv+`), a
/// service or a placeholder.
pub fn is_single_host(address: &str) -> bool {
    if address.is_empty() || address.contains(['+', '$', '{']) {
        return false;
    }
    let host = address.split(':').next().unwrap_or_default();
    let labels: Vec<&str> = host.split('.').collect();
    // A pod's name has its own label before the service and the namespace.
    let is_service = labels.iter().position(|label| *label == "svc").is_some_and(|at| at < 3);
    let is_headless = ["headless", "memberlist", "gossip-ring", "-operated", "-discovery"]
        .iter()
        .any(|suffix| labels[0].ends_with(suffix));
    !(is_service || is_headless || labels[0] == "tasks" || labels[1..].contains(&"service"))
}

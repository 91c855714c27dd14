//! Asks a running Consul agent, Prometheus or any other URL for exports.

use std::collections::BTreeSet;

use wavetank::{
    Error,
    config_files::Product,
    protocol::{Nanos, time::SECOND},
};

use crate::{
    Survey, cannot_import,
    http::{Client, Response, variable},
    metrics,
};

const SELF: &str = "/v1/agent/self";
/// The lists that are empty only if ACLs hide them. Older releases filter silently.
const NEVER_EMPTY: [&str; 3] = ["/v1/agent/members", "/v1/catalog/nodes", "/v1/health/state/any"];
/// The requests that follow [`SELF`]: the path, what it provides, and the ACL it needs.
const REQUESTS: [(&str, &str, &str); 9] = [
    ("/v1/agent/members", "members", "node:read"),
    ("/v1/agent/members?wan=1", "other datacenters", "node:read"),
    ("/v1/operator/raft/configuration", "Raft peers", "operator:read"),
    ("/v1/operator/autopilot/configuration", "autopilot settings", "operator:read"),
    ("/v1/catalog/nodes", "zones", "node:read"),
    ("/v1/coordinate/nodes", "latencies", "node:read"),
    ("/v1/coordinate/datacenters", "WAN latencies", "node:read"),
    ("/v1/health/state/any", "health checks", "node:read and service:read"),
    ("/v1/catalog/services", "services", "service:read"),
];
/// The maximum number of services without a check whose instances are requested.
const MAX_SERVICE_REQUESTS: usize = 10;
/// The number of samples of one metric that a Prometheus query should return for all agents.
const SAMPLES: u64 = 20_000;

/// Returns whether an argument is a URL, or a host and a port.
pub fn is_address(argument: &str) -> bool {
    let has_port = |(_, port): (&str, &str)| port.parse::<u16>().is_ok();
    let host = authority(argument);
    argument.contains("://") || host.contains('@') || host.rsplit_once(':').is_some_and(has_port)
}

/// Returns the part of an address between its scheme and its path.
fn authority(address: &str) -> &str {
    let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
    rest.split(['/', '?']).next().unwrap_or(rest)
}

/// Returns `CONSUL_HTTP_ADDR`, if it is set.
pub fn consul_address() -> Option<String> {
    variable("CONSUL_HTTP_ADDR")
}

/// Where and what to ask Prometheus.
#[derive(Clone, Copy, Debug)]
pub struct Prometheus<'a> {
    /// The URL, without `/api/v1`.
    pub address: &'a str,
    /// Label matchers that select one cluster, such as `job="consul"`. May be empty.
    pub selector: &'a str,
    /// How far to look back.
    pub window: Nanos,
}

/// Returns a client, or an error that does not quote the address, which may contain a password.
fn client(address: &str, is_consul: bool) -> Result<Client, Error> {
    Client::new(address, is_consul).map_err(|why| cannot_import("the address", &why))
}

/// Requests a document without which the import cannot continue.
fn required(client: &Client, path: &str, query: &[(&str, &str)]) -> Result<String, Error> {
    let refuse = |why: &str| cannot_import(&format!("{}{path}", client.address), why);
    let Response { status, text, .. } = client.get(path, query).map_err(|why| refuse(&why))?;
    let advice = match status {
        200 => return Ok(text),
        // The response explains what is wrong with a query.
        400 | 422 if text.contains("\"errorType\"") => return Ok(text),
        401 | 403 if path.starts_with("/v1/") => {
            "permission denied; set CONSUL_HTTP_TOKEN to a token with agent:read, node:read, \
             service:read and operator:read"
        }
        401 | 403 => {
            "permission denied; add credentials, as in https://user:password@host. For Consul, \
             give the agent's address without a path"
        }
        300..400 => "redirects are not followed; give the final address",
        400 if text.contains("HTTPS") => "the server expects https://",
        404 if path.starts_with("/v1/") => {
            "this is not a Consul agent; give a full URL, such as Alertmanager's /api/v2/status, \
             or use --prometheus"
        }
        _ => "check that this is the address of the HTTP API",
    };
    Err(refuse(&format!("HTTP {status}: {advice}")))
}

impl Survey {
    /// Records the facts at an address. An address without a path, and `CONSUL_HTTP_ADDR`, is a
    /// Consul agent. Any other is one export. With `needs_metrics`, an agent's own are read too.
    ///
    /// # Errors
    ///
    /// Returns an error if the address is unreachable, denies access or returns something unknown.
    pub fn read_address(&mut self, address: &str, needs_metrics: bool) -> Result<(), Error> {
        let host = authority(address);
        let path = address.split_once(host).map_or("", |(_, path)| path);
        let path = path.split('?').next().unwrap_or(path).trim_end_matches('/');
        let known = consul_address().filter(|known| authority(known) == host);
        let is_agent = path.is_empty() || known.as_deref() == Some(address);
        let client = client(address, is_agent || known.is_some())?;
        let (path, name) = if is_agent { (SELF, SELF) } else { ("", client.address.as_str()) };
        if !self.read(name, &required(&client, path, &[])?)? {
            let why = "unknown response; give the address of a Consul agent, or the full URL of a \
                       member list or of metrics";
            return Err(cannot_import(&client.address, why));
        }
        if is_agent { self.ask_agent(&client, needs_metrics) } else { Ok(()) }
    }

    fn ask_agent(&mut self, client: &Client, needs_metrics: bool) -> Result<(), Error> {
        for (path, what, acl) in REQUESTS {
            self.ask(client, path, what, acl)?;
        }
        let inventory = &self.inventory;
        let known =
            inventory.members.keys().map(|id| &id.0).chain(inventory.wan_coordinates.keys());
        let others = known.filter(|name| Some(*name) != inventory.datacenter.as_ref());
        let others: BTreeSet<String> = others.filter(|name| is_plain(name)).cloned().collect();
        let unchecked = inventory.services.iter().filter(|(name, service)| {
            service.nodes.is_empty() && is_plain(name) && *name != "consul"
        });
        let unchecked = unchecked.take(MAX_SERVICE_REQUESTS).map(|(name, _)| name.clone());
        for name in unchecked.collect::<Vec<_>>() {
            self.ask(client, &format!("/v1/catalog/service/{name}"), "services", "service:read")?;
        }
        for name in others {
            let what = format!("clients in {name}");
            self.ask(client, &format!("/v1/catalog/nodes?dc={name}"), &what, "node:read")?;
        }
        // The agent has these only if `prometheus_retention_time` is set.
        let path = "/v1/agent/metrics";
        if needs_metrics
            && let Ok(Response { status: 200, text, .. }) =
                client.get(path, &[("format", "prometheus")])
        {
            self.read(path, &text)?;
        }
        Ok(())
    }

    /// Requests an optional part of the cluster, and warns if it is missing or incomplete.
    fn ask(&mut self, client: &Client, path: &str, what: &str, acl: &str) -> Result<(), Error> {
        let (route, query) = path.split_once('?').unwrap_or((path, ""));
        let warning = match client.get(route, &Vec::from_iter(query.split_once('='))) {
            Ok(Response { status: 200, text, is_filtered }) => {
                let is_empty = matches!(text.trim(), "[]" | "{}" | "null");
                if !is_empty && !self.read(path, &text)? && !text.starts_with('{') {
                    return Err(cannot_import(
                        &format!("{}{path}", client.address),
                        "unknown response",
                    ));
                }
                if !(is_filtered || is_empty && NEVER_EMPTY.contains(&path)) {
                    return Ok(());
                }
                let part = if is_empty { "the" } else { "some" };
                format!("ACLs hide {part} {what}. The token needs {acl}.")
            }
            Ok(Response { status: 401 | 403, .. }) => {
                format!("ACLs hide the {what}. The token needs {acl}.")
            }
            // Consul returns 500 without a leader, or without a path to another datacenter.
            Ok(Response { status: status @ ..=500, .. }) => {
                format!("No {what}: {path} returned HTTP {status}.")
            }
            Err(why) if query.starts_with("dc=") => format!("No {what}: {why}."),
            Ok(Response { status, .. }) => {
                return Err(cannot_import(path, &format!("HTTP {status}; check the proxy")));
            }
            Err(why) => return Err(cannot_import(path, &why)),
        };
        self.warn(warning);
        Ok(())
    }

    /// Records the metrics in Prometheus. Call it after the other inputs, which narrow the query.
    ///
    /// # Errors
    ///
    /// Returns an error if Prometheus is unreachable, rejects the query, or has several products.
    pub fn read_prometheus(&mut self, from: Prometheus<'_>) -> Result<(), Error> {
        let client = client(from.address, false)?;
        let inventory = &self.inventory;
        let size = inventory.size.as_ref().map_or(inventory.members.len() as u64, |n| n.0.into());
        let points = SAMPLES.checked_div(size).unwrap_or(60).clamp(12, 240);
        let seconds = from.window.div_ceil(SECOND).max(1);
        let names = metrics::pattern(inventory.product.as_ref().map(|(product, _)| *product));
        let selector = from.selector.trim().trim_start_matches('{').trim_end_matches('}');
        if !selector.is_empty() && !selector.contains(['"', '\'', '`']) {
            let why = "--selector needs quoted values, as in --selector 'job=\"consul\"'";
            return Err(Error::Usage(why.to_owned()));
        }
        let step = seconds.div_ceil(points);
        // A subquery keeps the metric names and uses the server's clock.
        let query = format!("{{__name__=~\"{names}\",{selector}}}[{seconds}s:{step}s]");
        let text = required(&client, "/api/v1/query", &[("query", &query)])?;
        if !selector.is_empty() && text.contains("\"result\":[]") {
            Err(cannot_import(&client.address, "no gossip metrics match --selector"))
        } else if self.read(&client.address, &text)? {
            Ok(())
        } else {
            Err(cannot_import(&client.address, "the response is not from Prometheus"))
        }
    }

    /// Fixes the product, so that other products' metrics are not requested.
    ///
    /// # Errors
    ///
    /// Returns an error if an input comes from another product.
    pub fn set_product(&mut self, product: Product, source: &str) -> Result<(), Error> {
        self.inventory.identify(product, source).map_err(|why| cannot_import(source, &why))
    }
}

/// Returns whether a name can be part of a URL as it is.
fn is_plain(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
}

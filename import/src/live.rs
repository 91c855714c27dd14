//! Asks a running Consul agent, Prometheus or any other URL for exports.

use std::collections::BTreeSet;

use wavetank::{
    Error,
    config_files::Product,
    protocol::{Nanos, time::SECOND},
};

use crate::{
    Survey,
    http::{Client, Response, variable},
    metrics,
};

/// The requests that follow `/v1/agent/self`: the path, what it provides, and the ACL it needs.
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
    let has_port = |(host, port): (&str, &str)| !host.contains('/') && port.parse::<u16>().is_ok();
    argument.contains("://") || argument.rsplit_once(':').is_some_and(has_port)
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

fn unreachable(address: &str, why: &str) -> Error {
    Error::Usage(format!("cannot import {address}: {why}"))
}

/// Returns a client, or an error that does not quote the address, which may contain a password.
fn client(address: &str, is_consul: bool) -> Result<Client, Error> {
    Client::new(address, is_consul).map_err(|why| unreachable("the address", &why))
}

/// Requests a document without which the import cannot continue.
fn required(client: &Client, path: &str, query: &[(&str, &str)]) -> Result<String, Error> {
    let refuse = |why: &str| unreachable(&format!("{}{path}", client.address), why);
    let Response { status, text, .. } = client.get(path, query).map_err(|why| refuse(&why))?;
    let advice = match status {
        200 => return Ok(text),
        // The response explains what is wrong with a query.
        400 | 422 if text.contains("\"errorType\"") => return Ok(text),
        401 | 403 if path.starts_with("/v1/") => {
            "permission denied; set CONSUL_HTTP_TOKEN to a token with agent:read, node:read, \
             service:read and operator:read"
        }
        401 | 403 => "permission denied; add credentials, as in https://user:password@host",
        300..400 => "redirects are not followed; give the final address",
        400 if text.contains("HTTPS") => "the server expects https://",
        _ => "check that this is the address of the HTTP API",
    };
    Err(refuse(&format!("HTTP {status}: {advice}")))
}

impl Survey {
    /// Records the facts at an address. An address without a path, and `CONSUL_HTTP_ADDR`, is a
    /// Consul agent. Any other is one export. With `needs_metrics`, an agent is also asked for its own.
    ///
    /// # Errors
    ///
    /// Returns an error if the address is unreachable, denies access or returns something unknown.
    pub fn read_address(&mut self, address: &str, needs_metrics: bool) -> Result<(), Error> {
        let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
        let path = rest.split_once('/').map_or("", |(_, path)| path.trim_end_matches('/'));
        let is_agent = path.is_empty() || consul_address().is_some_and(|known| known == address);
        let client = client(address, is_agent)?;
        let path = if is_agent { "/v1/agent/self" } else { "" };
        let name = format!("{}{path}", client.address);
        if !self.read(&name, &required(&client, path, &[])?)? {
            let why = "unknown response; give the address of a Consul agent, or the full URL of a \
                       member list or of metrics";
            return Err(unreachable(&name, why));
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
                    return Err(unreachable(
                        &format!("{}{path}", client.address),
                        "unknown response",
                    ));
                }
                // Older releases filter silently. These lists are never empty otherwise.
                let is_hidden = is_empty && matches!(what, "members" | "zones" | "health checks");
                if !is_filtered && !is_hidden {
                    return Ok(());
                }
                let part = if is_empty { "the" } else { "some" };
                format!("ACLs hide {part} {what}. The token needs {acl}.")
            }
            Ok(Response { status: 401 | 403, .. }) => {
                format!("ACLs hide the {what}. The token needs {acl}.")
            }
            Ok(Response { status, .. }) => format!("No {what}: {path} returned HTTP {status}."),
            Err(why) => format!("No {what}: {why}."),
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
        let step = seconds.div_ceil(points);
        // A subquery keeps the metric names and uses the server's clock.
        let query = format!("{{__name__=~\"{names}\",{selector}}}[{seconds}s:{step}s]");
        let text = required(&client, "/api/v1/query", &[("query", &query)])?;
        if self.read(&client.address, &text)? {
            Ok(())
        } else {
            Err(unreachable(&client.address, "the response is not from Prometheus"))
        }
    }

    /// Fixes the product, so that other products' metrics are not requested.
    ///
    /// # Errors
    ///
    /// Returns an error if an input comes from another product.
    pub fn expect(&mut self, product: Product, source: &str) -> Result<(), Error> {
        self.inventory.identify(product, source).map_err(|why| unreachable(source, &why))
    }
}

/// Returns whether a name can be part of a URL as it is.
fn is_plain(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
}

//! Reads the responses of the products' HTTP APIs.

use serde_json::{Value, json};
use wavetank::{
    config_files::Product,
    scenarios::{Software, parse_duration, write_duration},
};

use super::{Row, add_members, add_statistics, tables::nomad_client};
use crate::{
    Survey,
    inventory::{Coordinate, Member, Topic},
};

/// Serf's member statuses, by number.
const STATUSES: [&str; 5] = ["none", "alive", "leaving", "left", "failed"];

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Records the facts in a response, whose text is `raw`. Returns `false` if it is unknown.
pub fn read(survey: &mut Survey, name: &str, raw: &str, value: &Value) -> Result<bool, String> {
    let has = |keys: &[&str]| keys.iter().all(|key| value.get(key).is_some());
    let inventory = &mut survey.inventory;
    if let Some(items) = value.as_array() {
        return read_list(survey, name, items);
    } else if has(&["Config", "Member"]) {
        inventory.identify(Product::Consul, name)?;
        let config = &value["Config"];
        let id = (text(&config["Datacenter"]).to_owned(), text(&config["NodeName"]).to_owned());
        let release = config["Version"].as_str().map(|found| (found.to_owned(), name.to_owned()));
        let is_server = config["Server"] == true;
        let member = Member { is_server, has_failed: false, release };
        inventory.has_server_settings |= is_server;
        inventory.datacenter.get_or_insert_with(|| id.0.clone());
        inventory.members.entry(id).or_insert(member);
        add_statistics(survey, name, |section, key| value["Stats"][section][key].as_str());
        // A server's settings take precedence over a client's.
        let position = if is_server { survey.configs.len() } else { 0 };
        survey.configs.insert(position, (name.to_owned(), raw.to_owned()));
    } else if has(&["config", "member", "stats"]) {
        inventory.identify(Product::Nomad, name)?;
        let release = value["config"]["Version"]["Version"].as_str();
        inventory.release = release.map(|release| (release.to_owned(), name.to_owned()));
        add_statistics(survey, name, |section, key| value["stats"][section][key].as_str());
    } else if has(&["agent", "serf"]) {
        inventory.identify(Product::Serf, name)?;
        add_statistics(survey, name, |section, key| value[section][key].as_str());
    } else if has(&["CleanupDeadServers"]) {
        // These replace the configuration files' values once the cluster has bootstrapped.
        let autopilot = json!({
            "cleanup_dead_servers": value["CleanupDeadServers"],
            "last_contact_threshold": value["LastContactThreshold"],
            "min_quorum": value["MinQuorum"].as_u64().unwrap_or(0),
            "server_stabilization_time": value["ServerStabilizationTime"],
        });
        survey.autopilot = Some((name.to_owned(), json!({"autopilot": autopilot}).to_string()));
    } else if list(&value["Servers"]).iter().any(|server| server.get("Voter").is_some()) {
        for server in list(&value["Servers"]) {
            let node = text(server.get("Node").unwrap_or(&server["Name"]));
            inventory.add_peer(node, server["Voter"] == true, name);
        }
    } else if value["consul"].is_array() {
        inventory.identify(Product::Consul, name)?;
        for service in value.as_object().into_iter().flat_map(serde_json::Map::keys) {
            inventory.services.entry(service.clone()).or_default();
        }
    } else if has(&["ServerName", "Members"]) {
        inventory.datacenter = value["ServerRegion"].as_str().map(str::to_owned);
        add_members(survey, name, list(&value["Members"]).iter().map(member))?;
    } else if value["members"].is_array() {
        let rows = list(&value["members"]).iter().map(|member| {
            let tag = |key: &str| member["tags"][key].as_str();
            Row::of_tags(text(&member["name"]), text(&member["status"]), tag)
        });
        add_members(survey, name, rows)?;
    } else if has(&["cluster", "versionInfo"]) || has(&["peers", "status"]) {
        let cluster = value.get("cluster").unwrap_or(value);
        if cluster["status"] == "disabled" {
            return Err("clustering is disabled in this Alertmanager".to_owned());
        }
        let release = value["versionInfo"]["version"].as_str();
        let peers = list(&cluster["peers"]).iter().map(|peer| Row {
            name: text(&peer["name"]),
            status: "alive",
            release,
            ..Row::default()
        });
        add_members(survey, name, peers.map(|row| (Product::Alertmanager, row)))?;
    } else if has(&["SortedMembers"]) {
        inventory.identify(Product::Dskit, name)?;
        inventory.size = Some((list(&value["SortedMembers"]).len() as u32, name.to_owned()));
    } else if value["shards"].is_array() {
        let rows = list(&value["shards"]).iter().map(|shard| {
            let (id, zone) = (text(&shard["id"]), text(&shard["zone"]));
            let zone = (!zone.is_empty()).then(|| ((String::new(), id.into()), zone.into()));
            inventory.zones.extend(zone);
            let status = if shard["state"] == "UNHEALTHY" { "failed" } else { "alive" };
            (Product::Dskit, Row { name: id, status, is_server: true, ..Row::default() })
        });
        let rows: Vec<_> = rows.collect();
        inventory.cite(Topic::Zones, name);
        add_members(survey, name, rows.into_iter())?;
        // The ring lacks the members that only gossip.
        survey.inventory.listed.clear();
    } else if value["data"]["application"] == "Grafana Mimir" {
        inventory.identify_dskit(Software::Mimir, name)?;
        inventory.release = Some((text(&value["data"]["version"]).to_owned(), name.to_owned()));
    } else if value["data"]["result"].is_array() {
        survey.metrics.read_query(inventory, name, list(&value["data"]["result"]))?;
    } else if has(&["status", "errorType"]) {
        return Err(format!("Prometheus reports: {}", text(&value["error"])));
    } else if has(&["Timestamp", "Counters", "Samples"]) {
        survey.metrics.read_interval(inventory, name, value)?;
    } else {
        // `/v1/agent/checks` has the items of a list under their IDs.
        let items = value.as_object().into_iter().flat_map(|object| object.values().cloned());
        let checks: Vec<_> = items.filter(|item| item.get("CheckID").is_some()).collect();
        return Ok(!checks.is_empty() && read_list(survey, name, &checks)?);
    }
    Ok(true)
}

fn read_list(survey: &mut Survey, name: &str, items: &[Value]) -> Result<bool, String> {
    let Some(first) = items.first() else {
        return Err("the list is empty; export it again with a token that can read it".to_owned());
    };
    let has = |keys: &[&str]| keys.iter().all(|key| first.get(key).is_some());
    if name.contains("datacenters") && first.is_string() {
        // `/v1/catalog/datacenters` has only names, which the WAN members have too.
        return Ok(true);
    } else if has(&["Name", "Addr", "Tags"]) {
        add_members(survey, name, items.iter().map(member))?;
        return Ok(true);
    } else if has(&["SchedulingEligibility"]) {
        let rows = items.iter().map(|node| {
            nomad_client(text(&node["ID"]), text(&node["Status"]), node["Version"].as_str())
        });
        add_members(survey, name, rows)?;
        return Ok(true);
    }
    let read: fn(&mut Survey, &str, &Value) = if has(&["Node", "CheckID"]) {
        check
    } else if has(&["Node", "Service", "Checks"]) {
        |survey, name, item| {
            let mut instance = item["Node"].as_object().cloned().unwrap_or_default();
            instance.insert("ServiceName".to_owned(), item["Service"]["Service"].clone());
            catalog_node(survey, name, &instance.into());
            for item in list(&item["Checks"]) {
                check(survey, name, item);
            }
        }
    } else if has(&["Node", "Address"]) {
        catalog_node
    } else if has(&["Node", "Coord"]) {
        |survey, name, item| {
            let found = coordinate(&item["Coord"]).map(|at| (text(&item["Node"]).to_owned(), at));
            survey.inventory.coordinates.extend(found);
            survey.inventory.cite(Topic::Coordinates, name);
        }
    } else if has(&["Datacenter", "Coordinates"]) {
        |survey, name, item| {
            let all = list(&item["Coordinates"]).iter().filter_map(|at| coordinate(&at["Coord"]));
            survey
                .inventory
                .wan_coordinates
                .insert(text(&item["Datacenter"]).into(), all.collect());
            survey.inventory.cite(Topic::WanCoordinates, name);
        }
    } else {
        return Ok(false);
    };
    survey.inventory.identify(Product::Consul, name)?;
    for item in items {
        read(survey, name, item);
    }
    Ok(true)
}

/// Converts a Serf member. Consul gives its status as a number, and Nomad as a word.
fn member(member: &Value) -> (Product, Row<'_>) {
    let numbered = member["Status"].as_u64().and_then(|n| STATUSES.get(n as usize).copied());
    let status = numbered.unwrap_or(text(&member["Status"]));
    Row::of_tags(text(&member["Name"]), status, |key| member["Tags"][key].as_str())
}

/// Returns a coordinate, unless its node has too few measurements. The error starts at 1.5.
fn coordinate(value: &Value) -> Option<Coordinate> {
    value["Error"].as_f64().filter(|error| *error < 1.0)?;
    Some(Coordinate {
        vector: list(&value["Vec"]).iter().map(Value::as_f64).collect::<Option<_>>()?,
        height: value["Height"].as_f64()?,
        adjustment: value["Adjustment"].as_f64()?,
    })
}

/// Reads an item of `/v1/catalog/nodes` or `/v1/catalog/service/NAME`.
pub fn catalog_node(survey: &mut Survey, source: &str, item: &Value) {
    let (inventory, node) = (&mut survey.inventory, text(&item["Node"]).to_owned());
    let meta = item.get("Meta").unwrap_or(&item["NodeMeta"]);
    // Nodes without an ID or with this mark were registered through the API and run no agent.
    if meta["external-node"] == "true" || item["ID"] == "" {
        return;
    }
    let keys = || meta.as_object().into_iter().flat_map(serde_json::Map::keys);
    inventory.meta_keys.extend(keys().cloned());
    let ends_in_zone = |key: &&String| {
        let last = key.rsplit(['-', '_', '.', '/']).next().unwrap_or_default();
        ["zone", "az", "availabilityzone"].contains(&last.to_lowercase().as_str())
            && !key.to_lowercase().starts_with("time")
    };
    let key = survey.zone_key.as_ref().or(keys().filter(ends_in_zone).min_by_key(|key| key.len()));
    let zone = text(key.map_or(&item["Locality"]["Zone"], |key| &meta[key]));
    let id = (text(&item["Datacenter"]).to_owned(), node.clone());
    if !zone.is_empty() {
        inventory.zones.insert(id.clone(), zone.to_owned());
        inventory.cite(Topic::Zones, source);
    }
    match item["ServiceName"].as_str() {
        None => {
            inventory.catalog.insert(id);
            inventory.cite(Topic::Catalog, source);
        }
        Some("consul") => _ = inventory.peers.insert(node),
        Some(service) => {
            inventory.services.entry(service.to_owned()).or_default().nodes.insert(node);
            inventory.cite(Topic::Services, source);
        }
    }
}

/// Reads an item of `/v1/health/state/any`.
fn check(survey: &mut Survey, source: &str, item: &Value) {
    let (inventory, node) = (&mut survey.inventory, text(&item["Node"]).to_owned());
    let name = text(&item["ServiceName"]);
    if item["CheckID"] == "serfHealth" {
        let is_down = item["Status"] == "critical";
        if is_down { &mut inventory.down } else { &mut inventory.up }.insert(node);
        return;
    } else if name.is_empty() {
        return;
    }
    inventory.cite(Topic::Services, source);
    let service = inventory.services.entry(name.to_owned()).or_default();
    service.nodes.insert(node);
    // Older releases do not store a check's timing in the catalog.
    let time = |key: &str| {
        let found = [&item[key], &item["Definition"][key]].into_iter();
        found.filter_map(|time| parse_duration(text(time)).ok()).find(|time| *time > 0)
    };
    let (check, has_timing) = match (text(&item["Type"]), time("Interval"), time("Timeout")) {
        ("maintenance" | "alias" | "session", ..) => return,
        ("ttl", ..) => ("{ttl: 30s}".to_owned(), false),
        (_, None, _) => ("{interval: 10s}".to_owned(), false),
        (_, Some(interval), timeout) => {
            let timeout = timeout.map(|time| format!(", timeout: {}", write_duration(time)));
            // Consul raises shorter intervals to one second.
            let interval = write_duration(interval.max(1_000_000_000));
            (format!("{{interval: {interval}{}}}", timeout.unwrap_or_default()), true)
        }
    };
    if service.check.is_none() || has_timing && !service.has_timing {
        (service.check, service.has_timing) = (Some(check), has_timing);
    }
}

//! Fidelity rows for a partition that Serf heals by reconnecting.

use rayon::prelude::*;

use super::{
    counts::{PartitionResult, PartitionStatistic, exact_row, plan, range_rows, run_partition},
    table::Row,
    trials::scenario_head,
};

/// Returns the Serf partition rows if `wanted` accepts the case.
pub fn rows(replicate_count: u64, wanted: impl Fn(&str) -> bool) -> Vec<Row> {
    let mut rows = Vec::new();
    if wanted("serf-partition-60s") {
        eprintln!("serf-partition-60s ...");
        rows.extend(partition(replicate_count));
    }
    rows
}

/// Number of measured clusters.
const CLUSTERS: u64 = 5;

/// The partition's start time, relative to the first node's start. It was not recorded, so it is
/// inferred from the first join after the partition: a reconnect attempt at 30s times out after
/// 10s, and the next attempt follows 30s later.
const PARTITION_START: &str = "{from: 8s, to: 10s}";

/// Simulates a 60s partition into two halves of 16 nodes, using the Serf library over the same
/// transport as the memberlist cases.
fn partition(replicate_count: u64) -> Vec<Row> {
    let id = "serf-partition-60s";
    let side: Vec<String> = (0..16).map(|i| format!("node-{i:03}")).collect();
    let head = scenario_head(32, "")
        .replace("memberlist-lan", "serf-lan")
        .replace("  meta_bytes: 8\n", "");
    let plan = plan(&format!(
        "{head}duration: 200s\ntimeline:\n  - {{at: {PARTITION_START}, for: 60s, partition: {{groups: [[{}], rest]}}}}\n",
        side.join(", ")
    ));
    let replicate =
        |n: u64| (0..CLUSTERS).map(|c| run_partition(&plan, n * 100 + c + 1, 60.0)).collect();
    let replicates: Vec<Vec<PartitionResult>> =
        (0..replicate_count).into_par_iter().map(replicate).collect();
    let all = || replicates.iter().flatten();
    let merged = all().filter(|c| c.healed.is_some()).count() as f64 / all().count() as f64;
    let mut rows = vec![exact_row(id, "fraction healed", 1.0, merged)];
    let measures: [(&str, [f64; 2], PartitionStatistic); 4] = [
        ("first remote node dead (s)", [7.02, 7.11], |c| vec![c.first]),
        ("all remote nodes dead (s)", [17.0, 24.2], |c| c.all.to_vec()),
        ("first rejoin after partition (s)", [0.2, 1.6], |c| c.joined.into_iter().collect()),
        ("convergence after partition (s)", [6.0, 15.0], |c| c.healed.into_iter().collect()),
    ];
    let replicates: Vec<&[PartitionResult]> = replicates.iter().map(Vec::as_slice).collect();
    for (name, range, of) in measures {
        rows.extend(range_rows(id, name, range, &replicates, of));
    }
    rows
}

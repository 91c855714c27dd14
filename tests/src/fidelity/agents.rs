//! Rows for Serf: a partition that its reconnector heals.

use rayon::prelude::*;

use super::{
    counts::{PartitionResult, PartitionStatistic, exact_row, plan, range_rows, run_partition},
    table::Row,
    trials::scenario_head,
};

/// All rows of this file.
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

/// When the partition began, after the first start. This was not recorded, and is inferred from the
/// first join after its end: a reconnector that tries at 30 s waits ten seconds for an answer, and
/// tries again 30 s after that.
const CUT: &str = "{from: 8s, to: 10s}";

/// A partition of 60 s into 16 and 16 nodes, with Serf's library over the transport of the
/// memberlist cases.
fn partition(replicate_count: u64) -> Vec<Row> {
    let id = "serf-partition-60s";
    let side: Vec<String> = (0..16).map(|i| format!("node-{i:03}")).collect();
    let head = scenario_head(32, "")
        .replace("memberlist-lan", "serf-lan")
        .replace("  meta_bytes: 8\n", "");
    let plan = plan(&format!(
        "{head}duration: 200s\ntimeline:\n  - {{at: {CUT}, for: 60s, partition: {{groups: [[{}], rest]}}}}\n",
        side.join(", ")
    ));
    let replicate =
        |n: u64| (0..CLUSTERS).map(|c| run_partition(&plan, n * 100 + c + 1, 60.0)).collect();
    let replicates: Vec<Vec<PartitionResult>> =
        (0..replicate_count).into_par_iter().map(replicate).collect();
    let all = || replicates.iter().flatten();
    let merged = all().filter(|c| c.healed.is_some()).count() as f64 / all().count() as f64;
    let mut rows = vec![exact_row(id, "merged again, share", 1.0, merged)];
    let measures: [(&str, [f64; 2], PartitionStatistic); 4] = [
        ("first death across, s", [7.02, 7.11], |c| vec![c.first]),
        ("all across dead on a side, s", [17.0, 24.2], |c| c.all.to_vec()),
        ("first join across after the heal, s", [0.2, 1.6], |c| c.joined.into_iter().collect()),
        ("whole after the heal, s", [6.0, 15.0], |c| c.healed.into_iter().collect()),
    ];
    let replicates: Vec<&[PartitionResult]> = replicates.iter().map(Vec::as_slice).collect();
    for (name, range, of) in measures {
        rows.extend(range_rows(id, name, range, &replicates, of));
    }
    rows
}

//! Merging the shards of a sweep gives the same files as an unsharded run, for any shard count,
//! order and thread count. The CLI tests cover shards that are killed.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use proptest::prelude::*;
use wavetank::{
    Options, Scenario,
    study::{Knob, Shard, Sweep, SweepFolder, merge_folders},
};

const SCENARIO: &str = "version: 1
name: shards
duration: 20s
seeds: 3
cluster: {preset: memberlist-local, nodes: 7}
network: {loss: 3%}
timeline:
  - {at: 2s, crash: {nodes: {pick: 1}}}
thresholds:
  detection.all: [\"max < 15s\"]
";

fn sweep() -> Sweep {
    let base = Scenario::parse(SCENARIO).unwrap();
    let knobs = [Knob::new("nodes", [5, 9]), Knob::new("cluster.config.gossip_nodes", [2, 3])];
    Sweep::new(&base, &knobs).unwrap()
}

/// Runs one shard of the sweep in a directory.
fn make(sweep: &Sweep, folder: &Path, shard: Shard, jobs: usize) {
    let folder = SweepFolder::claim(folder, sweep).unwrap();
    folder.set_shard(Some(shard), "wavetank sweep x.yaml").unwrap();
    sweep.run(shard, Options { threads: jobs, ..Options::default() }, Some(&folder)).unwrap();
}

/// Returns the contents of all files in a directory, keyed by relative path.
fn tree(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut open = vec![folder.to_owned()];
    while let Some(next) = open.pop() {
        for entry in fs::read_dir(&next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else {
                let name = path.strip_prefix(folder).unwrap().to_owned();
                files.insert(name, fs::read(&path).unwrap());
            }
        }
    }
    files
}

/// Returns the files that an unsharded run writes.
fn whole(sweep: &Sweep, at: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let folder = SweepFolder::claim(at, sweep).unwrap();
    let sweep_runs = sweep.run(Shard::WHOLE, Options::default(), Some(&folder)).unwrap();
    let png = false;
    folder.write(&sweep.study(sweep_runs.runs), png).unwrap();
    tree(at)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_shards_in_any_order_merge_to_the_same_bytes(
        order in (1u32..9).prop_flat_map(|n| Just((0..n).collect::<Vec<_>>()).prop_shuffle()),
        twice in any::<prop::sample::Index>(),
        jobs in 1usize..4,
    ) {
        let name = format!("wavetank-shards-{}", std::process::id());
        let here = std::env::temp_dir().join(name);
        let _ = fs::remove_dir_all(&here);
        let sweep = sweep();
        let count = order.len() as u32;
        let mut folders = Vec::new();
        for &index in &order {
            let folder = here.join(format!("shard-{index}"));
            make(&sweep, &folder, Shard::new(index, count).unwrap(), jobs);
            folders.push(folder);
        }
        // Run one shard twice, as when a batch system retries a task on another machine.
        let again = here.join("again");
        make(&sweep, &again, Shard::new(*twice.get(&order), count).unwrap(), 1);
        folders.insert(twice.index(folders.len()), again);

        let merged = merge_folders(&folders).unwrap();
        let folder = merged.write(&here.join("merged")).unwrap();
        let png = false;
        folder.write(&merged.sweep.study(merged.sweep_runs.runs), png).unwrap();
        let (merged, whole) = (tree(&here.join("merged")), whole(&sweep, &here.join("whole")));
        prop_assert!(whole.keys().eq(merged.keys()));
        for (name, content) in &whole {
            prop_assert!(content == &merged[name], "{} differs", name.display());
        }
        fs::remove_dir_all(&here).unwrap();
    }
}

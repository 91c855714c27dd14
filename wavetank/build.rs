//! Hashes the simulator's sources. Two builds of the same version may produce different results, so
//! a build must not resume another build's stored runs.

use std::{
    fs,
    hash::{DefaultHasher, Hasher},
    path::{Path, PathBuf},
};

/// Source directories that determine the result of a run.
const SOURCES: [&str; 5] = [
    "../protocol/src",
    "../applications/src",
    "../sim-core/src",
    "../scenarios/src",
    "../reports/src/report",
];

fn main() {
    let mut files = Vec::new();
    for folder in SOURCES {
        println!("cargo::rerun-if-changed={folder}");
        collect(Path::new(folder), &mut files);
    }
    files.sort();
    let mut hasher = DefaultHasher::new();
    for file in files {
        hasher.write(&fs::read(file).unwrap_or_default());
    }
    println!("cargo::rustc-env=WAVETANK_SOURCES={:016x}", hasher.finish());
}

/// Recursively collects the files in a directory.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            collect(&path, files);
        } else {
            files.push(path);
        }
    }
}

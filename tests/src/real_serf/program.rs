//! Finds `serf` in `PATH`, or unpacks Debian's package for this run.
//!
//! The package is not installed, because that requires root and starts an agent that listens on all
//! interfaces.

use std::path::Path;

use crate::real_programs::{Program, guard::Guard};

/// The hint shown when `serf` is not found.
const REMEDY: &str = "install it (Debian, Ubuntu: `apt-get install serf`) or add `serf` to PATH";

/// Finds `serf` in `PATH`, or unpacks Debian's package into the guard's directory.
pub fn find(guard: &Guard) -> Result<Program, String> {
    if let Some(program) = Program::find(guard, Path::new("serf"), "version") {
        return Ok(program);
    }
    eprintln!("serf not found in PATH; downloading Debian's package for this run only ...");
    let mut fetched = run(guard, "apt-get", &["download", "-q", "serf"]);
    if fetched.is_err() {
        // The package lists may be missing; only root can download them.
        run(guard, "apt-get", &["update", "-q"]).map_err(|e| format!("{e}; {REMEDY}"))?;
        fetched = run(guard, "apt-get", &["download", "-q", "serf"]);
    }
    fetched.map_err(|e| format!("{e}; {REMEDY}"))?;
    run(guard, "/bin/sh", &["-c", "dpkg-deb -x serf_*.deb ."])
        .map_err(|e| format!("{e}; {REMEDY}"))?;
    Program::find(guard, &guard.folder().join("usr/bin/serf"), "version")
        .ok_or_else(|| format!("the serf package has no binary for this machine; {REMEDY}"))
}

fn run(guard: &Guard, program: &str, args: &[&str]) -> Result<(), String> {
    let said = format!("`{program} {}`", args.join(" "));
    let mut command = guard.command(Path::new(program));
    let out = command
        .args(args)
        .current_dir(guard.folder())
        .output()
        .map_err(|e| format!("cannot start {said}: {e}"))?;
    if out.status.success() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(&out.stderr);
    let last = text.lines().rfind(|l| !l.trim().is_empty()).unwrap_or("no reason given").trim();
    Err(format!("{said} failed: {last}"))
}

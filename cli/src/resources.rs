//! Decides how many parallel runs fit in memory, and enforces `--memory`.

use std::{path::Path, sync::Once, time::Duration};

use wavetank::{
    BASE_MEMORY, Plan, Scenario, estimate_memory, estimate_time, nodes_that_fit, plan_memory,
    reports::units::{brief, human},
    sim_core::outcome::Unit,
};

use crate::{args, exit::Failure, screen::Screen};

/// Returns the memory available to this process in bytes, respecting container and batch job
/// limits. Linux only.
fn available_memory() -> Option<u64> {
    let available = read_size("/proc/meminfo", "MemAvailable:")?;
    let read = |path: &str| std::fs::read_to_string(path).ok();
    Some(cgroup_memory_left(read).map_or(available, |left| left.min(available)))
}

/// Reads a size from a file in `/proc` and returns it in bytes.
fn read_size(path: &str, key: &str) -> Option<u64> {
    let text = std::fs::read_to_string(path).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(key))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

/// Starts a thread that ends the process before its memory exceeds `limit` by 50%. Linux only.
///
/// A run normally stops itself at the limit and reports partial results. The thread catches
/// everything else, such as the memory for building the report.
fn start_watchdog(limit: u64) {
    static STARTED: Once = Once::new();
    // The count excludes the binary's code.
    let max = limit.saturating_add((limit / 3).saturating_sub(BASE_MEMORY));
    let watch = move || {
        while let Some(used) = read_size("/proc/self/status", "RssAnon:") {
            if used > max {
                eprintln!(
                    "error: memory limit of {} exceeded; raise `--memory`, or use fewer\n\
                     nodes, events or seeds",
                    bytes(limit)
                );
                std::process::exit(1);
            }
            // A process takes at least this long to fill the remaining memory, at 4 GB/s.
            let interval = Duration::from_nanos((max - used) / 4);
            std::thread::sleep(interval.max(Duration::from_millis(1)));
        }
    };
    // If the thread cannot start, runs still stop themselves.
    STARTED.call_once(|| _ = std::thread::Builder::new().spawn(watch));
}

/// Returns the bytes left under this process's cgroup v2 limits, if any. The page cache is not
/// counted, because it can be reclaimed.
fn cgroup_memory_left(read: impl Fn(&str) -> Option<String>) -> Option<u64> {
    let groups = read("/proc/self/cgroup")?;
    let own = groups.lines().find_map(|line| line.strip_prefix("0::"))?;
    let left = |group: &Path| {
        let folder = format!("/sys/fs/cgroup{}", group.display());
        let limit: u64 = read(&format!("{folder}/memory.max"))?.trim().parse().ok()?;
        let usage = read(&format!("{folder}/memory.stat"))?;
        let used = usage.lines().find_map(|line| line.strip_prefix("anon "))?;
        Some(limit.saturating_sub(used.parse().ok()?))
    };
    Path::new(own).ancestors().filter_map(left).min()
}

/// Formats a number of bytes.
pub fn bytes(n: u64) -> String {
    human(n as f64, Unit::Bytes)
}

/// Formats the estimated wall-clock time of one run, rounded to one significant digit.
pub fn run_time(plan: &Plan) -> String {
    let time = estimate_time(plan).as_nanos() as f64;
    brief(format!("{time:.0e}").parse().unwrap_or(time), Unit::Nanoseconds)
}

/// Describes up to three components that each use more than 5% of the estimated memory.
pub fn largest_parts(plan: &Plan) -> String {
    let parts = plan_memory(plan);
    let five_percent: u64 = parts.iter().map(|part| part.bytes / 20).sum();
    let largest = parts.iter().filter(|part| part.bytes > five_percent && part.count > 1).take(3);
    let text = |part: &wavetank::MemoryPart| {
        format!("{} for {} {}", bytes(part.bytes), human(part.count as f64, Unit::Count), part.what)
    };
    largest.map(text).collect::<Vec<_>>().join(", ")
}

/// Returns the total memory limit in bytes (`--memory`, or else the available memory) and a word
/// that describes its source.
fn memory_limit(memory: Option<u64>) -> Option<(u64, &'static str)> {
    memory.map(|limit| (limit, "allowed")).or_else(|| Some((available_memory()?, "available")))
}

/// Returns a warning if one run needs more memory than the limit. If `scenario` is given, the
/// warning includes the number of nodes that would fit.
pub fn memory_warning(
    scenario: Option<&Scenario>,
    plan: &Plan,
    memory: Option<u64>,
) -> Option<String> {
    let (limit, basis) =
        memory_limit(memory).filter(|(limit, _)| *limit < estimate_memory(plan))?;
    let fits = scenario.and_then(|scenario| nodes_that_fit(scenario, limit).ok().flatten());
    let remedy = match fits {
        Some(nodes) => format!("{nodes} nodes would fit (--nodes {nodes})"),
        None => "use fewer nodes or fewer simultaneous events".to_owned(),
    };
    Some(format!("which exceeds the {} {basis}; {remedy}", bytes(limit)))
}

/// CPU and memory limits.
#[derive(clap::Args, Clone, Copy, Debug)]
pub struct Resources {
    /// Number of parallel runs [default: number of CPUs]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// Memory limit, such as 6GB [default: available memory]
    #[arg(long, value_name = "LIMIT", value_parser = args::memory)]
    memory: Option<u64>,
}

impl Resources {
    /// Returns the limits for a command that uses one thread.
    pub fn one_job(memory: Option<u64>) -> Self {
        Self { jobs: Some(1), memory }
    }

    /// Returns the number of parallel jobs and the memory limit per job in bytes (0 if unknown) for
    /// `runs` runs of `plan`. Fails if a single run does not fit in memory.
    pub fn jobs_and_memory(
        self,
        scenario: Option<&Scenario>,
        plan: &Plan,
        runs: usize,
        screen: &Screen,
    ) -> Result<(usize, u64), Failure> {
        let processors = || std::thread::available_parallelism().map_or(1, usize::from);
        let wanted = self.jobs.map_or_else(processors, usize::from);
        let Some((limit, _)) = memory_limit(self.memory) else { return Ok((wanted, 0)) };
        let need = estimate_memory(plan);
        if let Some(remark) = memory_warning(scenario, plan, self.memory) {
            let (need, parts) = (bytes(need), largest_parts(plan));
            let parts = if parts.is_empty() { parts } else { format!(" ({parts})") };
            return Err(Failure::Runtime(format!(
                "one run needs about {need} of memory{parts}, {remark}"
            )));
        }
        if self.memory.is_some() {
            start_watchdog(limit);
        }
        let jobs = wanted.min((limit / need.max(1)) as usize).max(1);
        if self.jobs.is_some() && jobs < wanted.min(runs) {
            screen.note(&format!("using `--jobs {jobs}` to stay within the memory limit"));
        }
        Ok((jobs, limit / jobs.min(runs).max(1) as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::cgroup_memory_left;

    #[test]
    fn available_memory_respects_cgroup_limits() {
        let left = |files: &[(&str, &str)]| {
            cgroup_memory_left(|path| {
                files.iter().find(|file| file.0 == path).map(|file| file.1.to_owned())
            })
        };
        // In Docker and Kubernetes, the container's own cgroup is the root.
        let container = [
            ("/proc/self/cgroup", "0::/\n"),
            ("/sys/fs/cgroup//memory.max", "1000\n"),
            ("/sys/fs/cgroup//memory.stat", "anon 300\nfile 600\n"),
        ];
        assert_eq!(left(&container), Some(700));
        // A batch job's limit is set on a parent cgroup.
        let job = [
            ("/proc/self/cgroup", "0::/job/step\n"),
            ("/sys/fs/cgroup/job/step/memory.max", "max\n"),
            ("/sys/fs/cgroup/job/step/memory.stat", "anon 100\n"),
            ("/sys/fs/cgroup/job/memory.max", "1000\n"),
            ("/sys/fs/cgroup/job/memory.stat", "anon 400\n"),
        ];
        assert_eq!(left(&job), Some(600));
        assert_eq!(left(&job[..3]), None);
        assert_eq!(left(&[("/proc/self/cgroup", "4:memory:/\n")]), None);
    }
}

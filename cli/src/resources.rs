//! Decides how many runs fit into the memory of this machine at once.

use std::path::Path;

use wavetank::{
    Plan, Scenario, estimate_memory, estimate_time, nodes_that_fit, plan_memory,
    reports::units::{brief, human},
    sim_core::outcome::Unit,
};

use crate::{args, exit::Failure, screen::Screen};

/// The available memory in bytes, on Linux: of the machine, or of the container or batch job.
fn available_memory() -> Option<u64> {
    let read = |path: &str| std::fs::read_to_string(path).ok();
    let text = read("/proc/meminfo")?;
    let line = text.lines().find_map(|l| l.strip_prefix("MemAvailable:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(cgroup_memory_left(read).map_or(kib * 1024, |left| left.min(kib * 1024)))
}

/// What the limits of this process's control groups (version 2) leave, if there are any. Cached
/// files do not count, since they make room.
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

/// A number of bytes as text.
pub fn bytes(n: u64) -> String {
    human(n as f64, Unit::Bytes)
}

/// The estimated time of a run as text, rounded to one digit.
pub fn run_time(plan: &Plan) -> String {
    let time = estimate_time(plan).as_nanos() as f64;
    brief(format!("{time:.0e}").parse().unwrap_or(time), Unit::Nanoseconds)
}

/// The parts that take more than 5 % of the estimated memory, at most three, as text.
pub fn largest_parts(plan: &Plan) -> String {
    let parts = plan_memory(plan);
    let five_percent: u64 = parts.iter().map(|part| part.bytes / 20).sum();
    let largest = parts.iter().filter(|part| part.bytes > five_percent && part.count > 1).take(3);
    let text = |part: &wavetank::MemoryPart| {
        format!("{} {} {}", human(part.count as f64, Unit::Count), part.what, bytes(part.bytes))
    };
    largest.map(text).collect::<Vec<_>>().join(", ")
}

/// The memory limit of all runs together, and where it comes from in a word: `--memory`, or else
/// the available memory.
fn memory_limit(memory: Option<u64>) -> Option<(u64, &'static str)> {
    memory.map(|limit| (limit, "allowed")).or_else(|| Some((available_memory()?, "free here")))
}

/// A warning if one run needs more memory than the limit. Given the scenario, it names the number
/// of nodes that would fit.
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
        None => "take fewer nodes or let less happen at a time".to_owned(),
    };
    Some(format!("more than the {} {basis}: it will not run; {remedy}", bytes(limit)))
}

/// Limits on processors and memory.
#[derive(clap::Args, Clone, Copy, Debug)]
pub struct Resources {
    /// Runs at once; as many as there are processors if not given
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,
    /// Refuse runs that need more memory than this, such as 6GB; what is free here if not given
    #[arg(long, value_name = "LIMIT", value_parser = args::memory)]
    memory: Option<u64>,
}

impl Resources {
    /// How many runs of a plan fit into memory at once, and how many bytes each may use if there
    /// are `runs` of them; 0 bytes if no limit is known. Errors: not even one run fits.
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
        let jobs = wanted.min((limit / need.max(1)) as usize).max(1);
        if self.jobs.is_some() && jobs < wanted.min(runs) {
            screen.note(&format!("memory is enough for {jobs} runs at once"));
        }
        Ok((jobs, limit / jobs.min(runs).max(1) as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::cgroup_memory_left;

    #[test]
    fn a_container_has_what_its_limits_leave() {
        let left = |files: &[(&str, &str)]| {
            cgroup_memory_left(|path| {
                files.iter().find(|file| file.0 == path).map(|file| file.1.to_owned())
            })
        };
        // Docker and Kubernetes show a container its own group as the root.
        let container = [
            ("/proc/self/cgroup", "0::/\n"),
            ("/sys/fs/cgroup//memory.max", "1000\n"),
            ("/sys/fs/cgroup//memory.stat", "anon 300\nfile 600\n"),
        ];
        assert_eq!(left(&container), Some(700));
        // A batch job's limit is that of a group above.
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

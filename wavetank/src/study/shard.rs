//! Splits a sweep into shards that can run on different machines.
//!
//! Run r belongs to shard r mod n, which spreads each point across the shards. Shards do not
//! communicate. This module also detects the shard index from a batch system's environment
//! variables.

use std::fmt;

/// One of `count` equal parts of a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The shard index, starting at 0.
    pub index: u32,
    /// Number of shards.
    pub count: u32,
}

/// A shard detected from a batch system's environment variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetectedShard {
    /// The shard.
    pub shard: Shard,
    /// A description of the batch system, such as `a Slurm array`.
    pub system: &'static str,
    /// The environment variable that contains the index.
    pub variable: &'static str,
}

/// The environment variables of a batch system.
struct BatchSystem {
    name: &'static str,
    /// The variable with the index of a task.
    index: &'static str,
    /// The value of that variable outside of an array.
    unset_value: &'static str,
    /// The first index, if no variable has it.
    default_first: u32,
    /// Variables with the first index and the step, if there are any.
    first: &'static str,
    step: &'static str,
    total: TaskCount,
}

/// The variable that determines the task count. An empty name means that there is none.
enum TaskCount {
    /// The variable contains the number of tasks.
    Count(&'static str),
    /// The variable contains the last index.
    Last(&'static str),
}

/// Describes a system that counts from 0 and provides only an index variable.
const fn system(name: &'static str, index: &'static str) -> BatchSystem {
    let total = TaskCount::Count("");
    BatchSystem { name, index, unset_value: "", default_first: 0, first: "", step: "", total }
}

const SYSTEMS: [BatchSystem; 8] = [
    BatchSystem {
        first: "SLURM_ARRAY_TASK_MIN",
        step: "SLURM_ARRAY_TASK_STEP",
        total: TaskCount::Count("SLURM_ARRAY_TASK_COUNT"),
        ..system("a Slurm array", "SLURM_ARRAY_TASK_ID")
    },
    system("a Kubernetes Indexed Job", "JOB_COMPLETION_INDEX"),
    system("a Nomad allocation", "NOMAD_ALLOC_INDEX"),
    BatchSystem {
        default_first: 1,
        total: TaskCount::Count("CI_NODE_TOTAL"),
        ..system("a GitLab parallel job", "CI_NODE_INDEX")
    },
    BatchSystem {
        total: TaskCount::Count("AWS_BATCH_JOB_ARRAY_SIZE"),
        ..system("an AWS Batch array", "AWS_BATCH_JOB_ARRAY_INDEX")
    },
    system("a PBS array", "PBS_ARRAY_INDEX"),
    BatchSystem {
        unset_value: "0",
        default_first: 1,
        step: "LSB_JOBINDEX_STEP",
        total: TaskCount::Last("LSB_JOBINDEX_END"),
        ..system("an LSF array", "LSB_JOBINDEX")
    },
    BatchSystem {
        unset_value: "undefined",
        default_first: 1,
        first: "SGE_TASK_FIRST",
        step: "SGE_TASK_STEPSIZE",
        total: TaskCount::Last("SGE_TASK_LAST"),
        ..system("a Grid Engine array", "SGE_TASK_ID")
    },
];

impl Shard {
    /// The whole sweep as one shard.
    pub const WHOLE: Self = Self { index: 0, count: 1 };

    /// Creates shard `index` of `count`, counting from 0.
    ///
    /// # Errors
    ///
    /// Returns an error unless `index < count`.
    pub fn new(index: u32, count: u32) -> Result<Self, String> {
        if index < count {
            return Ok(Self { index, count });
        }
        Err(match count {
            0 => "the shard count after `/` must be at least 1".to_owned(),
            _ => {
                format!(
                    "shard {index}/{count} is out of range; expected an index from 0 to {}",
                    count - 1
                )
            }
        })
    }

    /// Parses `i/n`.
    ///
    /// # Errors
    ///
    /// Returns a message if the syntax is invalid or the index is out of range.
    pub fn parse(text: &str) -> Result<Self, String> {
        let numbers = text.split_once('/').and_then(|(index, count)| {
            Some((index.trim().parse().ok()?, count.trim().parse().ok()?))
        });
        let Some((index, count)) = numbers else {
            return Err(format!("`{text}`: expected i/n, such as 0/8 for the first of 8 shards"));
        };
        Self::new(index, count)
    }

    /// Returns whether run number `run` belongs to this shard.
    pub fn holds(self, run: usize) -> bool {
        run % self.count as usize == self.index as usize
    }

    /// Detects the shard from a batch system's environment variables, or returns `None` if none are
    /// set. Passing the shard count in `total` allows submitting only part of an array.
    ///
    /// # Errors
    ///
    /// Returns an error if a variable is invalid or the shard count is unknown.
    pub fn detect(
        variable: &dyn Fn(&str) -> Option<String>,
        total: Option<u32>,
    ) -> Result<Option<DetectedShard>, String> {
        let set = |name: &str| variable(name).filter(|v| !name.is_empty() && !v.trim().is_empty());
        for system in &SYSTEMS {
            let Some(text) = set(system.index).filter(|v| v.trim() != system.unset_value) else {
                continue;
            };
            // Nomad sets an index on every allocation, including 0 for a single-allocation job.
            if system.index == "NOMAD_ALLOC_INDEX" && text.trim() == "0" && total.is_none() {
                continue;
            }
            let shard = system.shard(&text, &set, total)?;
            return Ok(Some(DetectedShard { shard, system: system.name, variable: system.index }));
        }
        Ok(None)
    }
}

impl BatchSystem {
    fn shard(
        &self,
        text: &str,
        set: &dyn Fn(&str) -> Option<String>,
        total: Option<u32>,
    ) -> Result<Shard, String> {
        let remedy = "set the shard with --shard i/n (--shard 0/1 runs the whole sweep)";
        let read = |name: &str, text: &str| {
            text.trim()
                .parse::<u32>()
                .map_err(|_| format!("{name}={text} is not a number; {remedy}"))
        };
        let read_optional = |name: &str| set(name).map(|text| read(name, &text)).transpose();
        let index = read(self.index, text)?;
        let (mut first, mut step) = (self.default_first, 1);
        if total.is_none() {
            first = read_optional(self.first)?.unwrap_or(self.default_first);
            step = read_optional(self.step)?.unwrap_or(1).max(1);
        }
        let count = match (total, &self.total) {
            (Some(total), _) => Some(total),
            (None, TaskCount::Count(name)) => read_optional(name)?,
            (None, TaskCount::Last(name)) => {
                read_optional(name)?.map(|last| last.saturating_sub(first) / step + 1)
            }
        };
        let Some(count) = count else {
            return Err(format!(
                "{}={text} indicates {}, but the shard count is unknown; pass --shards N, set \
                 WAVETANK_SHARDS=N, or run the whole sweep with --shard 0/1",
                self.index, self.name
            ));
        };
        let place = index.checked_sub(first).filter(|i| i.is_multiple_of(step)).map(|i| i / step);
        let shard = place.and_then(|place| Shard::new(place, count).ok());
        shard.ok_or_else(|| {
            format!(
                "{}={text} is out of range for {count} shards starting at {first}{}; submit the \
                 whole array, pass its size with --shards N, or {remedy}",
                self.index,
                if step > 1 { format!(" with step {step}") } else { String::new() }
            )
        })
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Detects the shard from environment variables written as `A=1 B=2`.
    fn detect(variables: &str, total: Option<u32>) -> Result<Option<String>, String> {
        let variable = |name: &str| {
            variables
                .split(' ')
                .filter_map(|v| v.split_once('='))
                .find(|(n, _)| *n == name)
                .map(|(_, v)| v.to_owned())
        };
        let found = Shard::detect(&variable, total)?;
        Ok(found.map(|f| format!("{} {}", f.shard, f.variable)))
    }

    #[test]
    fn every_batch_system_is_detected() {
        for (variables, total, wanted) in [
            ("", None, None),
            ("", Some(3), None),
            // A Slurm allocation that is not an array.
            ("SLURM_JOB_ID=7 SLURM_NTASKS=4", None, None),
            ("LSB_JOBINDEX=0", None, None),
            ("SGE_TASK_ID=undefined", None, None),
            ("CI_NODE_TOTAL=1", None, None),
            (
                "SLURM_ARRAY_TASK_ID=3 SLURM_ARRAY_TASK_COUNT=8 SLURM_ARRAY_TASK_MIN=0",
                None,
                Some("3/8 SLURM_ARRAY_TASK_ID"),
            ),
            (
                "SLURM_ARRAY_TASK_ID=8 SLURM_ARRAY_TASK_COUNT=8 SLURM_ARRAY_TASK_MIN=1",
                None,
                Some("7/8 SLURM_ARRAY_TASK_ID"),
            ),
            (
                "SLURM_ARRAY_TASK_ID=6 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=0 SLURM_ARRAY_TASK_STEP=2",
                None,
                Some("3/4 SLURM_ARRAY_TASK_ID"),
            ),
            // Tasks 3 and 7 of eight are resubmitted.
            (
                "SLURM_ARRAY_TASK_ID=7 SLURM_ARRAY_TASK_COUNT=2 SLURM_ARRAY_TASK_MIN=3",
                Some(8),
                Some("7/8 SLURM_ARRAY_TASK_ID"),
            ),
            ("JOB_COMPLETION_INDEX=0", Some(4), Some("0/4 JOB_COMPLETION_INDEX")),
            ("NOMAD_ALLOC_INDEX=2", Some(4), Some("2/4 NOMAD_ALLOC_INDEX")),
            ("NOMAD_ALLOC_INDEX=0", Some(4), Some("0/4 NOMAD_ALLOC_INDEX")),
            ("NOMAD_ALLOC_INDEX=0", None, None),
            ("CI_NODE_INDEX=1 CI_NODE_TOTAL=5", None, Some("0/5 CI_NODE_INDEX")),
            ("CI_NODE_INDEX=5 CI_NODE_TOTAL=5", Some(5), Some("4/5 CI_NODE_INDEX")),
            (
                "AWS_BATCH_JOB_ARRAY_INDEX=1 AWS_BATCH_JOB_ARRAY_SIZE=2",
                None,
                Some("1/2 AWS_BATCH_JOB_ARRAY_INDEX"),
            ),
            ("PBS_ARRAY_INDEX=0", Some(2), Some("0/2 PBS_ARRAY_INDEX")),
            ("LSB_JOBINDEX=4 LSB_JOBINDEX_END=4", None, Some("3/4 LSB_JOBINDEX")),
            ("SGE_TASK_ID=1", Some(3), Some("0/3 SGE_TASK_ID")),
            (
                "SGE_TASK_ID=5 SGE_TASK_FIRST=1 SGE_TASK_LAST=7 SGE_TASK_STEPSIZE=2",
                None,
                Some("2/4 SGE_TASK_ID"),
            ),
            // The first batch system in the list takes precedence.
            (
                "JOB_COMPLETION_INDEX=1 SLURM_ARRAY_TASK_ID=0",
                Some(2),
                Some("0/2 SLURM_ARRAY_TASK_ID"),
            ),
        ] {
            let wanted = Ok(wanted.map(str::to_owned));
            assert_eq!(detect(variables, total), wanted, "{variables}");
        }
    }

    #[test]
    fn an_invalid_index_or_missing_total_reports_an_error_with_a_fix() {
        for (variables, total, wanted) in [
            ("JOB_COMPLETION_INDEX=3", None, "--shards N"),
            ("NOMAD_ALLOC_INDEX=3", None, "WAVETANK_SHARDS"),
            ("PBS_ARRAY_INDEX=3", None, "--shards N"),
            ("JOB_COMPLETION_INDEX=x", Some(2), "is not a number"),
            ("JOB_COMPLETION_INDEX=4", Some(4), "out of range for 4 shards"),
            ("SGE_TASK_ID=0", Some(4), "starting at 1"),
            (
                "SLURM_ARRAY_TASK_ID=9 SLURM_ARRAY_TASK_COUNT=3 SLURM_ARRAY_TASK_MIN=1",
                None,
                "submit the whole array",
            ),
        ] {
            let error = detect(variables, total).expect_err(variables);
            assert!(error.contains(wanted) && error.contains("--shard 0/1"), "{error}");
        }
    }

    #[test]
    fn shards_are_parsed_and_each_run_belongs_to_one() {
        for bad in ["", "3", "a/b", "-1/2", "2/2", "0/0", "1/2/3"] {
            assert!(Shard::parse(bad).is_err(), "{bad}");
        }
        let shards = ["0/3", "1/3", "2/3"].map(|t| Shard::parse(t).expect(t));
        for run in 0..10 {
            assert_eq!(shards.iter().filter(|s| s.holds(run)).count(), 1);
        }
    }
}

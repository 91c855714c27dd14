//! Generates job files that run a sweep's shards on a batch system.
//!
//! A job runs the same command for every shard, each with its own results directory, and includes
//! the merge command. Shards do not communicate, so the batch system only has to provide the shard
//! index. The templates are in this directory; `@{name}` placeholders are replaced with the job's
//! values.

#[cfg(test)]
mod tests;

use wavetank::{estimate_memory, reports::answers::next_steps::quote, study::Sweep};

use super::Args;
use crate::{
    exit::{Exit, Failure},
    screen::Screen,
    shell,
};

/// The default number of shards. Every batch system copes well with a few long tasks.
const DEFAULT_SHARDS: u32 = 8;
/// The maximum number of parallel tasks on Slurm and Kubernetes. Many sites limit how many tasks
/// can start per minute.
const MAX_PARALLEL: u32 = 10;

/// A batch system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum BatchSystem {
    /// Slurm job array, for `sbatch`
    Slurm,
    /// Indexed Job with the scenario embedded, for `kubectl`
    Kubernetes,
    /// Batch job, for `nomad job run -json`
    Nomad,
    /// GitHub Actions matrix workflow with a merge job
    Github,
    /// Parallel job and merge job, for .gitlab-ci.yml
    Gitlab,
    /// GNU parallel script, to run locally or over SSH
    Parallel,
}

impl BatchSystem {
    /// Returns the maximum number of shards that the system allows in one job.
    fn max_shards(self) -> u32 {
        match self {
            Self::Slurm => 1001,
            Self::Github => 256,
            Self::Gitlab => 200,
            Self::Kubernetes | Self::Nomad | Self::Parallel => 100_000,
        }
    }

    fn template(self) -> &'static str {
        match self {
            Self::Slurm => include_str!("slurm.sh"),
            Self::Kubernetes => include_str!("kubernetes.yaml"),
            Self::Nomad => include_str!("nomad.json"),
            Self::Github => include_str!("github.yaml"),
            Self::Gitlab => include_str!("gitlab.yaml"),
            Self::Parallel => include_str!("parallel.sh"),
        }
    }
}

/// The values substituted into a job template.
#[derive(Clone, Debug)]
struct Job {
    /// The scenario name, reduced to letters, digits and hyphens.
    name: String,
    /// The command, without the options that control where and how it runs.
    command: Vec<String>,
    /// The index of the scenario argument in `command`.
    scenario_index: Option<usize>,
    /// The scenario text, or `None` for a built-in scenario.
    scenario: Option<String>,
    shards: u32,
    /// The parent directory of the shard directories.
    out: String,
    /// The memory to request per CPU, in MiB. Each CPU executes one run at a time.
    mebibytes: u64,
}

/// Generates a job file and prints it, or writes it to the `--emit-to` path.
pub fn perform(
    args: &Args,
    system: BatchSystem,
    sweep: &Sweep,
    screen: &Screen,
) -> Result<Exit, Failure> {
    if args.scenario.as_deref() == Some("-") {
        return Err(Failure::Usage(
            "`--emit` cannot read the scenario from stdin; save it to a file first".to_owned(),
        ));
    }
    if matches!(system, BatchSystem::Kubernetes | BatchSystem::Nomad)
        && !args.source.config.config.is_empty()
    {
        return Err(Failure::Usage(
            "Kubernetes and Nomad jobs embed only the scenario, so `--config` is not supported; convert \
             the configuration to a scenario with `wavetank import FILE`"
                .to_owned(),
        ));
    }
    let runs = u32::try_from(sweep.run_count()).unwrap_or(u32::MAX);
    let shards = super::shards(args)?.unwrap_or(DEFAULT_SHARDS).min(runs);
    if shards > system.max_shards() {
        return Err(Failure::Usage(format!(
            "{shards} shards exceed the batch system's limit of {} per job; lower `--shards` (each shard \
             can run many combinations)",
            system.max_shards()
        )));
    }
    let command = shell::command_without(&[]);
    let plan = &sweep.largest().checked.plan;
    let file = args.scenario.as_ref().filter(|name| std::path::Path::new(name).is_file());
    let read = |file: &String| {
        std::fs::read_to_string(file)
            .map_err(|error| Failure::Usage(format!("cannot read {file}: {error}")))
    };
    let scenario = file.map(read).transpose()?;
    let is_scenario = |word: &String| args.scenario.as_ref() == Some(word);
    let name = job_name(&plan.name);
    let job = Job {
        scenario_index: command.iter().position(is_scenario),
        command,
        scenario,
        shards,
        out: args.out.as_ref().map_or_else(|| format!("{name}-sweep"), |o| o.display().to_string()),
        name,
        // Twice the estimate, plus 64 MiB for the binary and the results.
        mebibytes: 64 + 2 * estimate_memory(plan).div_ceil(1 << 20),
    };
    let text = job.text(system);
    match &args.emit_to {
        None => screen.print(&text)?,
        // Never overwrite an existing file, because it may have been edited.
        Some(file) => {
            if !std::fs::read(file).is_ok_and(|existing| existing == text.as_bytes()) {
                crate::folder::write_new(file, text.as_bytes())?;
            }
            screen.print_status(&format!("Wrote {} ({shards} shards)", file.display()));
        }
    }
    Ok(Exit::Passed)
}

impl Job {
    /// Renders the job file.
    fn text(&self, system: BatchSystem) -> String {
        let template = system.template().split_inclusive('\n');
        // Lines that start with `@{file}` apply only when the scenario is a file.
        let lines = template.filter(|l| self.scenario.is_some() || !l.starts_with("@{file}"));
        let template = lines.collect::<String>();
        let mut parts = template.split("@{");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for (name, rest) in parts.filter_map(|part| part.split_once('}')) {
            text += &self.value(name, system);
            text += rest;
        }
        match (system, self.shards) {
            // GitLab requires `parallel` to be at least 2.
            (BatchSystem::Gitlab, 1) => {
                text.replace("  parallel: 1\n", "").replace("$CI_NODE_INDEX", "1")
            }
            _ => text,
        }
    }

    /// Returns the value of a template placeholder.
    fn value(&self, name: &str, system: BatchSystem) -> String {
        let shards = self.shards;
        let out = quote(&self.out);
        let scenario = self.scenario.as_deref().unwrap_or_default();
        let text = match name {
            "name" => self.name.clone(),
            "shards" => shards.to_string(),
            "last" => (shards - 1).to_string(),
            "all" => (0..shards).map(|i| i.to_string()).collect::<Vec<_>>().join(", "),
            "at_once" => shards.min(MAX_PARALLEL).to_string(),
            "retries" => shards.saturating_mul(3).to_string(),
            "mebibytes" => self.mebibytes.to_string(),
            "version" => env!("CARGO_PKG_VERSION").to_owned(),
            "releases" => env!("CARGO_PKG_REPOSITORY")
                .strip_prefix("https://github.com/")
                .unwrap_or("${{ vars.WAVETANK_REPOSITORY || github.repository }}")
                .to_owned(),
            "out" => out,
            "folder" => self.out.clone(),
            "command" => self.command(system),
            // GNU parallel passes it to a second shell.
            "quoted_command" => quote(&format!(
                "{} --shard {{}}/{shards} --jobs 1 --out {out}/shard-{{}}",
                self.command(system)
            )),
            "scenario" if system == BatchSystem::Kubernetes => return yaml_block(scenario, 2),
            "scenario" => scenario.to_owned(),
            _ => String::new(),
        };
        match system {
            BatchSystem::Slurm | BatchSystem::Parallel => text,
            // These templates put values that may need escaping inside JSON or YAML double quotes.
            _ => {
                let quoted = json(&text);
                quoted[1..quoted.len() - 1].to_owned()
            }
        }
    }

    /// Returns the command, using the path where the system mounts the scenario.
    fn command(&self, system: BatchSystem) -> String {
        let mut command = self.command.clone();
        let provided = match system {
            BatchSystem::Kubernetes => Some("/scenario/scenario.yaml"),
            BatchSystem::Nomad => Some("local/scenario.yaml"),
            _ => None,
        };
        if let (Some(index), Some(_), Some(path)) = (self.scenario_index, &self.scenario, provided)
        {
            path.clone_into(&mut command[index]);
        }
        shell::command_line(&command)
    }
}

/// Returns a job name that every system accepts: at most 40 lowercase letters, digits and single
/// hyphens.
fn job_name(name: &str) -> String {
    let mut label = String::new();
    for c in name.chars().map(|c| c.to_ascii_lowercase()) {
        if c.is_ascii_alphanumeric() {
            label.push(c);
        } else if !label.is_empty() && !label.ends_with('-') {
            label.push('-');
        }
    }
    label.truncate(40);
    let label = label.trim_end_matches('-');
    if label.is_empty() { "sweep".to_owned() } else { label.to_owned() }
}

/// Quotes `text` as a JSON string.
fn json(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Formats `text` as a YAML block scalar under a key indented by `indent`. Falls back to a quoted
/// string if a block would not preserve the text.
fn yaml_block(text: &str, indent: usize) -> String {
    let needs_escapes =
        |line: &str| line.contains(['\t', '\r']) || line.chars().any(char::is_control);
    let is_preserved = text.ends_with('\n')
        && !text.ends_with("\n\n")
        && !text.starts_with([' ', '\n'])
        && !text.lines().any(needs_escapes);
    if !is_preserved {
        return format!(" {}\n", json(text));
    }
    let mut block = " |\n".to_owned();
    for line in text.lines() {
        if !line.is_empty() {
            block.push_str(&" ".repeat(indent + 2));
            block.push_str(line);
        }
        block.push('\n');
    }
    block
}

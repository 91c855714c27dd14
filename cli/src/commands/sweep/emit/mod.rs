//! Job files that run the shards of a sweep on a batch system.
//!
//! A job runs the same command for each shard, with a folder of its own, and says how to merge the
//! folders. Shards do not communicate, so all a system has to provide is the index of the shard.
//! The template of each system is a file beside this one; `@{name}` is replaced by a value of the
//! job.

#[cfg(test)]
mod tests;

use wavetank::{estimate_memory, reports::answers::next_steps::quote, study::Sweep};

use super::Args;
use crate::{
    exit::{Exit, Failure},
    screen::Screen,
    shell,
};

/// The default number of shards: every batch system handles few long tasks well.
const DEFAULT_SHARDS: u32 = 8;
/// The most tasks that run at once with Slurm and Kubernetes: many sites limit how many start in a
/// minute.
const MAX_PARALLEL: u32 = 10;

/// A batch system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum BatchSystem {
    /// A Slurm job array, for sbatch
    Slurm,
    /// An indexed job with its scenario, for kubectl
    Kubernetes,
    /// A batch job in JSON, for nomad job run -json
    Nomad,
    /// A workflow with a matrix and a merge, for .github/workflows
    Github,
    /// A parallel job and a merge, for .gitlab-ci.yml
    Gitlab,
    /// A script for GNU parallel, on this machine or by ssh
    Parallel,
}

impl BatchSystem {
    /// The most shards that the system runs in one job.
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

/// The values of a job file.
#[derive(Clone, Debug)]
struct Job {
    /// Name of the scenario, of letters, digits and hyphens.
    name: String,
    /// The command, without the options that say where and how to run.
    command: Vec<String>,
    /// The index of the scenario among the words of the command.
    scenario_index: Option<usize>,
    /// The text of the scenario; nothing for a built-in one.
    scenario: Option<String>,
    shards: u32,
    /// The folder that holds a folder for each shard.
    out: String,
    /// Memory to request for each processor, which makes one run at a time, in MiB.
    mebibytes: u64,
}

/// Makes a job file, and prints it or writes it to the file of `--emit-to`.
pub fn perform(
    args: &Args,
    system: BatchSystem,
    sweep: &Sweep,
    screen: &Screen,
) -> Result<Exit, Failure> {
    if args.scenario.as_deref() == Some("-") {
        return Err(Failure::Usage(
            "a job cannot read a scenario from standard input; save it in a file and name that"
                .to_owned(),
        ));
    }
    if matches!(system, BatchSystem::Kubernetes | BatchSystem::Nomad)
        && !args.source.config.config.is_empty()
    {
        return Err(Failure::Usage(
            "the job takes one scenario along and no other file; write the settings of --config into the \
             scenario first (`wavetank import FILE`)"
                .to_owned(),
        ));
    }
    let runs = u32::try_from(sweep.run_count()).unwrap_or(u32::MAX);
    let shards = super::shards(args)?.unwrap_or(DEFAULT_SHARDS).min(runs);
    if shards > system.max_shards() {
        return Err(Failure::Usage(format!(
            "{shards} shards are more than the {} that the system takes in one job; take fewer with \
             --shards N (a shard runs many points one after another)",
            system.max_shards()
        )));
    }
    let command = shell::command_without(&[]);
    let plan = &sweep.largest().checked.plan;
    let file = args.scenario.as_ref().filter(|name| std::path::Path::new(name).is_file());
    let scenario = match file {
        None => None,
        Some(file) => Some(
            std::fs::read_to_string(file)
                .map_err(|error| Failure::Usage(format!("cannot read {file}: {error}")))?,
        ),
    };
    let is_scenario = |word: &String| args.scenario.as_ref() == Some(word);
    let name = job_name(&plan.name);
    let job = Job {
        scenario_index: command.iter().position(is_scenario),
        command,
        scenario,
        shards,
        out: args.out.as_ref().map_or_else(|| format!("{name}-sweep"), |o| o.display().to_string()),
        name,
        // Twice the estimate, and 64 MiB for the program and the results.
        mebibytes: 64 + 2 * estimate_memory(plan).div_ceil(1 << 20),
    };
    let text = job.text(system);
    match &args.emit_to {
        None => screen.print(&text)?,
        // An existing file is not overwritten, since somebody may have edited it.
        Some(file) => {
            if !std::fs::read(file).is_ok_and(|existing| existing == text.as_bytes()) {
                crate::folder::write_new(file, text.as_bytes())?;
            }
            screen.print_status(&format!("wrote {} ({shards} shards)", file.display()));
        }
    }
    Ok(Exit::Passed)
}

impl Job {
    /// The job file.
    fn text(&self, system: BatchSystem) -> String {
        let template = system.template().split_inclusive('\n');
        // Lines that begin with `@{file}` are for scenarios in files only.
        let lines = template.filter(|l| self.scenario.is_some() || !l.starts_with("@{file}"));
        let template = lines.collect::<String>();
        let mut parts = template.split("@{");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for (name, rest) in parts.filter_map(|part| part.split_once('}')) {
            text += &self.value(name, system);
            text += rest;
        }
        match (system, self.shards) {
            // GitLab accepts `parallel` only from 2 on.
            (BatchSystem::Gitlab, 1) => {
                text.replace("  parallel: 1\n", "").replace("$CI_NODE_INDEX", "1")
            }
            _ => text,
        }
    }

    /// The value of a name in a template.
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
            // Where a value may need escapes, these templates have it between quotation marks, as JSON
            // or YAML.
            _ => {
                let quoted = json(&text);
                quoted[1..quoted.len() - 1].to_owned()
            }
        }
    }

    /// The command, with the path at which the system provides the scenario.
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

/// A job name that every system accepts: at most 40 lower-case letters, digits and single hyphens.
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

/// A text as a JSON string.
fn json(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// A text as a YAML block below a key indented by `indent`; as a quoted string where a block would
/// not preserve it.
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

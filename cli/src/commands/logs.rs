//! `wavetank explain LOG...`: finds the cause of an incident in real logs.

use std::{
    cmp::Reverse,
    fmt::Display,
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use wavetank::{
    explain::{Explanation, Remedies},
    reports::{
        document::Table,
        terminal::{TextPage, Tone, style},
        units::{brief, plural},
    },
    sim_core::outcome::Unit,
};
use wavetank_import::{for_each_file, is_archive, is_tar};
use wavetank_logs::{
    Cause, Cluster, Event, Incident, Millis, Reader, Reproduction, clock, date, has_timestamps,
    is_log,
};

use super::import::files_below;
use crate::{
    exit::Failure,
    progress,
    screen::{Screen, pretty_json},
};

/// The number of bytes by which a log is recognized, and the size of the read buffer.
const BUFFER: usize = 64 << 10;
/// The number of nodes that a sentence names, and of other incidents that are listed.
const MAX_NAMES: usize = 3;
/// The number of unknown errors in JSON.
const MAX_ERRORS: usize = 100;
/// The file extensions of archives that Wavetank cannot unpack.
const UNSUPPORTED: [&str; 4] = ["xz", "zst", "bz2", "zip"];

fn has_log_name(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().contains(".log"))
}

fn is_unsupported(path: &Path) -> bool {
    path.extension().is_some_and(|end| UNSUPPORTED.iter().any(|known| end == *known))
}

/// Returns whether a file is named like a log, is an archive, or starts with text that passes a test.
fn is_log_file(path: &Path, test: fn(&[u8]) -> bool) -> bool {
    let mut start = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(BUFFER as u64).read_to_end(&mut start));
    has_log_name(path) || is_archive(&start) || is_tar(&start) || test(&start)
}

/// Returns the logs in a directory. Notes and configurations that only quote log lines are skipped.
fn logs_below(directory: &Path) -> Vec<PathBuf> {
    files_below(directory).into_iter().filter(|file| is_log_file(file, has_timestamps)).collect()
}

/// Returns whether an argument is a log, an archive or a directory of them. For `-`, it looks at
/// standard input without consuming it.
pub fn is_input(argument: &str) -> bool {
    let is_known = |start: &[u8]| is_archive(start) || is_tar(start) || is_log(start);
    match Path::new(argument) {
        _ if argument == "-" => {
            io::stdin().lock().fill_buf().is_ok_and(|start| start.is_empty() || is_known(start))
        }
        path if path.is_dir() => !path.join("report.json").exists() && !logs_below(path).is_empty(),
        // A pipe can be read only once.
        path if path.starts_with("/dev/fd") && !path.is_file() => true,
        path => is_unsupported(path) || is_log_file(path, is_log),
    }
}

/// Reads all inputs, with a progress bar.
pub fn read<'a>(
    arguments: impl Iterator<Item = &'a String>,
    screen: &Screen,
) -> Result<Cluster, Failure> {
    let below = |argument: &String| match PathBuf::from(argument) {
        path if path.is_dir() => logs_below(&path),
        path => vec![path],
    };
    let paths: Vec<PathBuf> = arguments.flat_map(below).collect();
    let bar = progress::bar(screen, "{bar:20}  {elapsed:>3}  {bytes} of {total_bytes}");
    bar.set_length(paths.iter().filter_map(|path| Some(path.metadata().ok()?.len())).sum());
    let mut reader = Reader::default();
    for path in &paths {
        let is_stdin = path.as_os_str() == "-";
        let name = if is_stdin { "<stdin>".to_owned() } else { path.display().to_string() };
        let refuse = |why: &dyn Display| Failure::Usage(format!("cannot read {name}: {why}"));
        let input: Box<dyn Read> = match path {
            _ if is_stdin => Box::new(io::stdin()),
            _ if is_unsupported(path) => return Err(refuse(&"unpack it first")),
            _ => Box::new(File::open(path).map_err(|error| refuse(&error))?),
        };
        let result = for_each_file(&mut bar.wrap_read(input), &mut |file, content| {
            let content = BufReader::with_capacity(BUFFER, content);
            match Path::new(file) {
                _ if file.is_empty() => reader.read(&name, content)?,
                path if path.ends_with("agent.json") => reader.read_agent(content),
                path if has_log_name(path) => reader.read(&format!("{name}/{file}"), content)?,
                _ => {}
            }
            Ok(())
        });
        if let Err(error) = result {
            bar.suspend(|| screen.warning(&format!("skipped the rest of {name}: {error}")));
        }
    }
    bar.finish_and_clear();
    let cluster = reader.finish();
    let why = match cluster.mixed_log() {
        _ if cluster.events.is_empty() => {
            "no line is a known message of memberlist, Serf or Raft\n\
             Check the files and the log level. Alertmanager needs --log.level=debug."
                .to_owned()
        }
        Some(log) => format!(
            "{} mixes the lines of several nodes\n\
             Pass one log per node, or use a prefix, such as `kubectl logs --prefix`.",
            log.file
        ),
        None => return Ok(cluster),
    };
    Err(Failure::Usage(why))
}

/// Returns a line with its location, without the directory that all inputs share.
fn quote(cluster: &Cluster, event: &Event) -> String {
    let file = &cluster.files[event.file];
    let is_shared =
        |end: &usize| cluster.files.iter().all(|other| other.starts_with(&file[..*end]));
    let start = file.rmatch_indices('/').map(|(at, _)| at + 1).find(is_shared).unwrap_or(0);
    format!("{}:{}: {}", &file[start..], event.line, event.text)
}

fn names(cluster: &Cluster, nodes: &[&str]) -> String {
    let labels: Vec<&str> = nodes.iter().map(|node| cluster.label(node)).collect();
    match &labels[..] {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [some @ .., last] if labels.len() <= MAX_NAMES => format!("{} and {last}", some.join(", ")),
        [first, rest @ ..] => format!("{first} and {} other nodes", rest.len()),
    }
}

/// Returns what to collect in order to decide between the candidates.
fn next_step(cluster: &Cluster, incident: &Incident<'_>) -> Option<String> {
    let missing = incident.missing_logs();
    let logs = match missing.len() {
        _ if incident.causes.len() == 1 => return None,
        _ if incident.causes[0] == Cause::InstancesDown => {
            return Some("the ring page, and the list of running instances".to_owned());
        }
        1 => format!("the log of {}", names(cluster, &missing)),
        2.. => format!("the logs of {}", names(cluster, &missing)),
        0 if cluster.writers.len() < MAX_NAMES => "the logs of two more nodes".to_owned(),
        0 => "the host metrics and system logs".to_owned(),
    };
    let [from, until] = incident.period();
    let [from, until] = [from - 60_000, until + 120_000].map(|time| clock(time)[..5].to_owned());
    Some(if cluster.has_times() { format!("{logs} from {from} to {until}") } else { logs })
}

fn period([from, until]: [Millis; 2]) -> String {
    if until - from < 1000 {
        return format!("{} {}", date(from), clock(from));
    }
    let day = if date(from) == date(until) { String::new() } else { format!("{} ", date(until)) };
    format!("{} {} to {day}{}", date(from), clock(from), clock(until))
}

fn verdict(cluster: &Cluster, incident: &Incident<'_>) -> String {
    let causes: Vec<&str> = incident.causes.iter().map(|cause| cause.name()).collect();
    match names(cluster, &incident.nodes).as_str() {
        "" => causes.join(" or "),
        nodes => format!("{} ({nodes})", causes.join(" or ")),
    }
}

/// Returns the lines that say what was read.
fn header(cluster: &Cluster) -> [String; 2] {
    let release = cluster.release.as_ref().map(|release| format!(" {release}")).unwrap_or_default();
    let mut times = cluster.events.iter().filter(|event| !event.is_untimed).map(|event| event.time);
    let span =
        times.next().map(|from| format!(", {}", period([from, times.next_back().unwrap_or(from)])));
    let logs = plural(cluster.writers.len(), "log");
    let shifted = cluster.writers.iter().filter(|writer| writer.shift != 0);
    let most = shifted.clone().map(|writer| writer.shift.abs()).max();
    let shifted: Vec<&str> = shifted.map(|writer| &*writer.name).collect();
    let shift = most.map(|most| {
        let time = brief(most as f64 * 1e6, Unit::Nanoseconds);
        format!(
            "Shifted the times of {} by up to {time} to align the clocks.",
            names(cluster, &shifted)
        )
    });
    let skipped =
        cluster.skipped.iter().map(|other| format!("Skipped the lines of {}.", other.name()));
    let cut = cluster.cutoff.map(|_| "There were too many events, so only the latest were used.");
    let notes: Vec<_> = shift.into_iter().chain(skipped).chain(cut.map(str::to_owned)).collect();
    [
        format!("{}{release}: {logs}{}", cluster.software.name(), span.unwrap_or_default()),
        notes.join(" "),
    ]
}

/// Renders the worst incident, and lists the others.
pub fn text(cluster: &Cluster, incidents: &[Incident<'_>], screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    page.header(&header(cluster));
    let Some(incident) = incidents.first() else {
        let mut errors = cluster.unknown_errors();
        if errors.is_empty() {
            page.conclude(Tone::Plain, "no problem found in these logs");
        } else {
            page.heading("Unknown errors");
            errors.sort_by_key(|event| Reverse(event.lines));
            for event in errors.iter().take(MAX_NAMES) {
                page.paragraph(2, style::NONE, &quote(cluster, event));
            }
            let lines = plural(errors.iter().map(|event| event.lines).sum::<usize>(), "error line");
            page.conclude(Tone::Plain, &format!("found {lines}, but no known cause"));
        }
        return page.out;
    };
    let nodes = names(cluster, &incident.nodes);
    page.line("");
    if let [cause] = incident.causes[..] {
        page.paragraph(
            0,
            style::BOLD,
            &format!("Cause: {}. {}", cause.name(), cause.sentence(&nodes)),
        );
    } else {
        page.paragraph(0, style::BOLD, "Possible causes (the logs fit all of them):");
        for cause in &incident.causes {
            page.paragraph(
                2,
                style::NONE,
                &format!("{}: {}", cause.name(), cause.sentence(&nodes)),
            );
        }
    }
    for (index, step) in incident.timeline().into_iter().enumerate() {
        if index == 0 {
            page.heading("Timeline");
        }
        let [from, until] = step.period.map(clock);
        let logs = Some(format!(" in {} logs", step.logs)).filter(|_| step.logs > 1);
        let until =
            Some(format!(", until {until}")).filter(|_| until != from && cluster.has_times());
        let count = format!(
            " ({} lines{}{})",
            step.lines,
            logs.unwrap_or_default(),
            until.unwrap_or_default()
        );
        let from = if cluster.has_times() { from + "\u{a0} " } else { String::new() };
        let count = if step.lines > 1 { &count } else { "" };
        page.paragraph(2, style::NONE, &format!("{from}{}{count}", step.text));
    }
    page.heading("Evidence");
    for event in &incident.evidence {
        page.paragraph(2, style::NONE, &quote(cluster, event));
    }
    let others = incidents[1..]
        .iter()
        .take(MAX_NAMES)
        .map(|other| vec![period(other.period()).into(), verdict(cluster, other).into()]);
    page.section(&Table::new(&["Other incidents", "cause"], others));
    if let Some(more) = incidents.len().checked_sub(MAX_NAMES + 1).filter(|more| *more > 0) {
        page.paragraph(2, style::FAINT, &format!("{more} more: --format json"));
    }
    page.line("");
    let next = next_step(cluster, incident).map(|logs| format!("Collect {logs}."));
    page.paragraph(
        0,
        style::NONE,
        &format!("Next: {}", next.as_deref().unwrap_or(incident.causes[0].advice())),
    );
    page.out
}

/// Renders the real and the simulated numbers of the key messages.
pub fn comparison(reproduction: &Reproduction, path: &Path, screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    page.line("");
    let cause = reproduction.cause.name();
    page.paragraph(0, style::NONE, &format!("Scenario: {} ({cause})", path.display()));
    let rows = reproduction.counts.iter().map(|count| {
        vec![
            count.label.into(),
            count.observed.to_string().into(),
            count.simulated.to_string().into(),
        ]
    });
    page.section(&Table::new(&["Log lines", ">observed", ">simulated"], rows));
    if !reproduction.is_similar {
        page.line("");
        let note = "The scenario does not reproduce these logs, so no remedy was tested. Edit its \
                    settings and timeline, and then run `wavetank explain` on it.";
        page.paragraph(0, style::NONE, note);
    }
    page.out
}

/// Renders the problem of a reproduction with its remedies.
pub fn remedies(found: Option<&Explanation>, screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    page.line("");
    let Some(Explanation { problem, remedies: Some(remedies), .. }) = found else {
        page.line("The simulated cluster handled this fault without a problem.");
        return page.out;
    };
    page.paragraph(0, style::NONE, &format!("Simulated result: {}", problem.describe()));
    page.out + &remedies.text(screen.width, screen.color)
}

/// Renders all incidents with the `wavetank.logs/1` schema. Times are milliseconds since 1970.
pub fn as_json(
    cluster: &Cluster,
    incidents: &[Incident<'_>],
    reproduction: Option<&Reproduction>,
    remedies: Option<&Remedies>,
) -> String {
    let line = |event: &&Event| {
        let file = &cluster.files[event.file];
        json!({"file": file, "line": event.line, "time_ms": event.time, "text": event.text})
    };
    let incident = |incident: &Incident<'_>| {
        let evidence = incident.evidence.iter().map(line);
        let timeline = incident.timeline().into_iter().map(|step| {
            json!({"period_ms": step.period, "text": step.text, "lines": step.lines, "logs": step.logs})
        });
        json!({
            "period_ms": incident.period(),
            "causes": incident.causes.iter().map(|cause| cause.name()).collect::<Value>(),
            "nodes": incident.nodes.iter().map(|node| cluster.label(node)).collect::<Value>(),
            "timeline": timeline.collect::<Value>(), "evidence": evidence.collect::<Value>(),
            "collect": next_step(cluster, incident),
        })
    };
    let logs = cluster
        .writers
        .iter()
        .map(|w| json!({"file": w.file, "node": w.name, "shift_ms": w.shift}));
    let reproduction = reproduction.map(|found| {
        let counts = found.counts.iter().map(|count| {
            json!({"message": count.label, "observed": count.observed, "simulated": count.simulated})
        });
        json!({
            "cause": found.cause.name(), "is_similar": found.is_similar,
            "counts": counts.collect::<Value>(), "remedies": remedies,
        })
    });
    pretty_json(&json!({
        "schema": "wavetank.logs/1", "product": cluster.software.name().to_lowercase(),
        "release": cluster.release, "logs": logs.collect::<Value>(), "cutoff_ms": cluster.cutoff,
        "incidents": incidents.iter().map(incident).collect::<Value>(),
        "unknown_errors": cluster.unknown_errors().iter().take(MAX_ERRORS).map(line).collect::<Value>(),
        "reproduction": reproduction,
    }))
}

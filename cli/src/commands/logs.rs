//! `wavetank explain LOG...`: finds the cause of an incident in real logs.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use wavetank::{
    reports::{
        document::{Cell, Table},
        terminal::{TextPage, Tone, style},
        units::{brief, plural},
    },
    sim_core::outcome::Unit,
};
use wavetank_import::{for_each_log, is_archive};
use wavetank_logs::{Cluster, Incident, Millis, Reader, Reproduction, clock, date, is_log};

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

/// Returns whether an argument is a log, an archive or a directory of them. For `-`, it looks at
/// standard input without consuming it.
pub fn is_input(argument: &str) -> bool {
    let is_known = |start: &[u8]| is_archive(start) || is_log(start);
    let is_file = |path: &Path| {
        let mut start = Vec::new();
        let read =
            File::open(path).and_then(|file| file.take(BUFFER as u64).read_to_end(&mut start));
        read.is_ok() && (is_known(&start) || path.extension().is_some_and(|end| end == "log"))
    };
    match Path::new(argument) {
        _ if argument == "-" => io::stdin().lock().fill_buf().is_ok_and(is_known),
        path if path.is_dir() => {
            !path.join("report.json").exists() && files_below(path).iter().any(|file| is_file(file))
        }
        // A pipe can be read only once.
        path => {
            if path.is_file() {
                is_file(path)
            } else {
                path.starts_with("/dev/fd")
            }
        }
    }
}

/// Reads all inputs, with a progress bar.
pub fn read<'a>(
    arguments: impl Iterator<Item = &'a String>,
    screen: &Screen,
) -> Result<Cluster, Failure> {
    let below = |argument: &String| match PathBuf::from(argument) {
        // Notes and configurations can quote log lines.
        path if path.is_dir() => {
            files_below(&path).into_iter().filter(|file| is_named_like_log(file)).collect()
        }
        path => vec![path],
    };
    let paths: Vec<PathBuf> = arguments.flat_map(below).collect();
    let bar = progress::bar(screen, "{bar:20}  {elapsed:>3}  {bytes} of {total_bytes}");
    bar.set_length(paths.iter().filter_map(|path| Some(path.metadata().ok()?.len())).sum());
    let mut reader = Reader::default();
    for path in &paths {
        let is_stdin = path.as_os_str() == "-";
        let name = if is_stdin { "<stdin>".to_owned() } else { path.display().to_string() };
        let mut read = || {
            let input: Box<dyn Read> =
                if is_stdin { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
            let mut input = BufReader::with_capacity(BUFFER, bar.wrap_read(input));
            if is_archive(input.fill_buf()?) {
                for_each_log(input, |file, log| {
                    let name = file.map_or(name.clone(), |file| format!("{name}/{file}"));
                    reader.read(&name, BufReader::new(log))
                })
            } else {
                reader.read(&name, input)
            }
        };
        read().map_err(|error| Failure::Usage(format!("cannot read {name}: {error}")))?;
    }
    bar.finish_and_clear();
    let cluster = reader.finish();
    if cluster.events.is_empty() {
        let why = "the logs have no known message of memberlist, Serf or Raft; check the files and \
                   their log level (Alertmanager needs --log.level=debug)";
        return Err(Failure::Usage(why.to_owned()));
    }
    Ok(cluster)
}

/// Returns whether a file in a directory is read: one with `log` in its name, or one that is mostly log lines.
fn is_named_like_log(path: &Path) -> bool {
    let mut start = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(BUFFER as u64).read_to_end(&mut start));
    path.file_name().is_some_and(|name| name.to_string_lossy().contains(".log"))
        || is_archive(&start)
        || wavetank_logs::has_timestamps(&start)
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

/// Renders the worst incident, and lists the others.
pub fn text(cluster: &Cluster, incidents: &[Incident<'_>], screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    let release = cluster.release.as_ref().map(|release| format!(" {release}")).unwrap_or_default();
    let span = [cluster.events.first(), cluster.events.last()].map(|e| e.map_or(0, |e| e.time));
    let span =
        Some(format!(", {}", period(span))).filter(|_| cluster.has_times()).unwrap_or_default();
    let logs = plural(cluster.writers.len(), "log");
    let shifted =
        cluster.writers.iter().filter(|writer| writer.shift != 0).max_by_key(|w| w.shift.abs());
    let shifted = shifted.map(|writer| {
        let time = brief(writer.shift.abs() as f64 * 1e6, Unit::Nanoseconds);
        format!("Corrected clocks that differ by up to {time}. ")
    });
    let cut = cluster.cutoff.map(|_| "There were too many events, so only the latest were used.");
    page.header(&[
        format!("{}{release}: {logs}{span}", cluster.software.name()),
        shifted.unwrap_or_default() + cut.unwrap_or_default(),
    ]);
    let Some(incident) = incidents.first() else {
        page.conclude(Tone::Plain, "no problem found in these logs");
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
        page.paragraph(0, style::BOLD, "The logs do not decide between these causes:");
        for cause in &incident.causes {
            page.paragraph(
                2,
                style::NONE,
                &format!("{}: {}", cause.name(), cause.sentence(&nodes)),
            );
        }
    }
    page.heading("Timeline");
    for step in incident.timeline() {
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
        let file = cluster.writers[event.writer].file.rsplit('/').next().unwrap_or_default();
        page.paragraph(2, style::NONE, &format!("{file}:{}: {}", event.line, event.text));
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
    page.paragraph(0, style::NONE, &format!("Scenario: {}", path.display()));
    let rows = reproduction.counts.iter().map(|count| {
        let simulated = format!("{:.0}", count.simulated);
        vec![count.label.into(), count.observed.to_string().into(), simulated.into()]
    });
    page.section(&Table::new(&["Log lines", ">observed", ">simulated"], rows));
    page.out
}

/// Renders all incidents with the `wavetank.logs/1` schema. Times are milliseconds since 1970.
pub fn as_json(
    cluster: &Cluster,
    incidents: &[Incident<'_>],
    reproduction: Option<&Reproduction>,
) -> String {
    let incident = |incident: &Incident<'_>| {
        let evidence = incident.evidence.iter().map(|event| {
            let file = &cluster.writers[event.writer].file;
            json!({"file": file, "line": event.line, "time_ms": event.time, "text": event.text})
        });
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
    let counts = reproduction.iter().flat_map(|all| &all.counts).map(|count| {
        json!({"message": count.label, "observed": count.observed, "simulated": count.simulated})
    });
    pretty_json(&json!({
        "schema": "wavetank.logs/1", "product": cluster.software.name().to_lowercase(),
        "release": cluster.release, "logs": logs.collect::<Value>(), "cutoff_ms": cluster.cutoff,
        "incidents": incidents.iter().map(incident).collect::<Value>(), "counts": counts.collect::<Value>(),
    }))
}

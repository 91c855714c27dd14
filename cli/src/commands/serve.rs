//! `wavetank serve`: runs a scenario in real time, on sockets that real agents can join.

use std::{
    io::{self, IsTerminal},
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use indicatif::ProgressBar;
use wavetank::{
    Format, RenderOptions, Scenario, heap,
    output_folder::OutputFolder,
    reports::{
        terminal::TextPage,
        units::{brief, plural},
    },
    scenarios::{
        files::{MAX_FILE_BYTES, read_text},
        idle_text,
    },
    sim_core::{metrics::HARMLESS_LAG, outcome::Unit, sanitize::sanitize_plain},
};
use wavetank_serve::{IpNet, Key, Notice, Options, Server, Status, check_supported, parse_keys};

use crate::{
    args,
    exit::{Exit, Failure},
    folder, interrupt, progress,
    resources::Resources,
    screen::Screen,
    source::Source,
};

/// The environment variable with the encryption keys.
const KEY_VARIABLE: &str = "WAVETANK_ENCRYPT_KEY";
/// The number of real agents that may join if the scenario does not say.
const DEFAULT_AGENTS: u32 = 16;

/// Run a scenario in real time, so that real agents can join it
#[derive(clap::Args, Debug)]
#[command(
    mut_arg("seeds", |arg| arg.hide(true)),
    after_help = "\
Every simulated node listens on its own UDP and TCP address. Traffic to and from
real agents passes through the simulated network. These runs are not
deterministic, and simulated Consul clients make no RPCs.

Without a SCENARIO, the cluster idles for an hour or until Ctrl-C.

The run fails with exit code 99 if an awaited agent never joins, or if the
simulation falls more than one probe interval behind real time.

For encryption, pass --keyring or set WAVETANK_ENCRYPT_KEY to a base64 key.

Examples:
  wavetank serve --preset serf-lan --nodes 1000
  serf agent -node web-1 -bind 127.0.0.1:7947 -join 127.0.0.1:7946

  wavetank serve my.yaml --listen 127.0.0.1:9000 --wait -o out"
)]
pub struct Args {
    #[arg(value_name = "SCENARIO", help = args::SCENARIO)]
    pub(super) scenario: Option<String>,
    /// Address of the first node, which agents join. Port 0 picks a free port
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:7946", value_parser = address)]
    listen: SocketAddr,
    /// Also listen on, send to and receive from this network, such as 10.9.0.0/24 (repeatable).
    /// Never allow a production network
    #[arg(long, value_name = "CIDR", value_parser = network)]
    allow: Vec<IpNet>,
    /// Encrypt gossip with the base64 keys in this file: a JSON array, or one key per line
    #[arg(long, value_name = "FILE")]
    keyring: Option<PathBuf>,
    /// Start the clock when the first agent joins
    #[arg(long)]
    wait: bool,
    /// Fail if `--wait` sees no agent for this long
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = args::time)]
    #[arg(requires = "wait")]
    wait_timeout: u64,
    /// Payload with which simulated nodes respond to a real agent's queries
    #[arg(long, value_name = "TEXT", default_value = "ok", value_parser = answer)]
    answer: String,
    #[command(flatten)]
    pub(super) source: Source,
    /// Write results to this directory, as `wavetank run` does
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Output format: text, json, markdown, csv, junit, github or openmetrics
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
    /// Show all metrics, events and findings in text output
    #[arg(long)]
    full: bool,
    /// Memory limit, such as 6GB [default: available memory]
    #[arg(long, value_name = "LIMIT", value_parser = args::memory)]
    memory: Option<u64>,
}

fn address(text: &str) -> Result<SocketAddr, String> {
    let text =
        text.strip_prefix("localhost:").map_or(text.to_owned(), |port| format!("127.0.0.1:{port}"));
    text.parse().map_err(|_| "expected an IP address and port, such as 127.0.0.1:7946".to_owned())
}

fn answer(text: &str) -> Result<String, String> {
    // This leaves room for the longest node name within Serf's default limit of 1,024 bytes.
    (text.len() <= 800)
        .then(|| text.to_owned())
        .ok_or_else(|| "expected at most 800 bytes".to_owned())
}

fn network(text: &str) -> Result<IpNet, String> {
    let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    network.map_err(|_| "expected a network such as 10.9.0.0/24, or an IP address".to_owned())
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let (stop, has_terminal) = (interrupt::listen_with_hangup(), io::stdout().is_terminal());
    let keys = keys(args)?;
    let scenario = scenario(args, keys.len(), screen)?;
    let checked = scenario.check()?;
    screen.problems(&checked.warnings);
    let plan = &checked.plan;
    let (_, memory) =
        Resources::one_job(args.memory).jobs_and_memory(Some(&scenario), plan, 1, screen)?;
    let options = Options {
        listen: args.listen,
        allow: args.allow.clone(),
        keys,
        labels: checked.labels.clone(),
        answer: args.answer.clone().into_bytes(),
        consul_clients: matches!(checked.preset.name, "consul-lan" | "consul-dev"),
        datacenter: scenario.imported_datacenter().map(str::to_owned),
        wait: args.wait.then(|| Duration::from_nanos(args.wait_timeout)),
    };
    let mut server = Server::bind(plan, options).map_err(failure)?;
    if let Some(limit) = heap::limit(memory, 0) {
        server.limit_memory(limit);
    }
    let output =
        args.out.as_deref().map(|out| OutputFolder::claim(out, folder::RUN_FOLDER)).transpose()?;
    let nodes = plural(brief(plan.cluster.simulated_slots().into(), Unit::Count), "simulated node");
    if !args.allow.is_empty() {
        let networks: Vec<String> = args.allow.iter().map(IpNet::to_string).collect();
        screen.warning(&format!(
            "agents in {} can join: any cluster that one of them belongs to gains {nodes}, which \
             all fail when this run ends",
            networks.join(", ")
        ));
    }
    let mut banner = TextPage::new(screen.width, screen.color && args.format == Format::Text);
    let length = crate::describe::duration(plan.duration);
    banner.header(&[
        format!("Serving {nodes} ({}) for {length}. Press Ctrl-C to stop.", checked.preset.name),
        format!("Join address: {}", server.address()),
    ]);
    let banner = banner.out;
    // Other formats must be the only output on stdout.
    if args.format == Format::Text {
        screen.print(&banner)?;
    } else {
        eprint!("{banner}");
    }

    let mut display = Display::new(screen);
    let mut is_running = true;
    while is_running && !stop.load(Ordering::Relaxed) {
        is_running = server.step().map_err(failure)?;
        display.update(&mut server);
    }
    display.bar.finish_and_clear();
    // The default scenario has nothing to finish.
    let is_interrupted = is_running && args.scenario.is_some();
    let outcome = server.finish(is_interrupted.then_some("interrupted"));
    let untested = outcome.unlisted.untested.clone();
    let report = scenario.report_of(&checked, vec![outcome.into()]);

    let written = output.map(|output| folder::write(&output, &report, &checked.resolved(), false));
    let out =
        screen.note_results(args.out.as_deref(), written.as_ref(), args.format == Format::Text);
    let lines = scenario.threshold_lines(&checked.thresholds);
    let file = args.scenario.clone().filter(|name| std::path::Path::new(name).is_file());
    let options = RenderOptions { file, lines, ..screen.render_options(args.full, out) };
    let gap = if args.format == Format::Text { "\n" } else { "" };
    let text = format!("{gap}{}", report.render(args.format, &options));
    // A terminal that has been closed cannot show the report, but the files still have it.
    screen.report(args.format, &text).or_else(|e| if has_terminal { Ok(()) } else { Err(e) })?;
    written.transpose()?;
    match report.unfinished.iter().find(|why| !untested.contains(why)) {
        _ if is_interrupted => Ok(Exit::Interrupted),
        Some(why) => Err(Failure::Runtime(format!(
            "{why}; raise `--memory`, or use fewer nodes or less real traffic"
        ))),
        None if report.passed() => Ok(Exit::Passed),
        None => Ok(Exit::Failed),
    }
}

fn failure(error: wavetank_serve::Error) -> Failure {
    match error {
        wavetank_serve::Error::Invalid(text) => Failure::Usage(text),
        wavetank_serve::Error::Io(text) => Failure::Runtime(text),
    }
}

/// Returns the keys from `--keyring`, or else from the environment.
fn keys(args: &Args) -> Result<Vec<Key>, Failure> {
    // The option's value is not shown, in case it is a key rather than a path.
    let (origin, text) = match (&args.keyring, std::env::var_os(KEY_VARIABLE)) {
        (Some(path), _) => ("the `--keyring` file", read_text(path, MAX_FILE_BYTES)),
        (None, Some(text)) if !text.is_empty() => {
            (KEY_VARIABLE, Ok(text.to_string_lossy().into_owned()))
        }
        (None, _) => return Ok(Vec::new()),
    };
    text.and_then(|text| parse_keys(&text)).map_err(|why| {
        Failure::Usage(format!(
            "cannot read {origin}: {why}; expected keys as `serf keygen` prints them"
        ))
    })
}

/// Returns the scenario for one run, with places for real agents and with `keys` keys installed.
fn scenario(args: &Args, keys: usize, screen: &Screen) -> Result<Scenario, Failure> {
    let mut source = args.source.clone();
    source.config.uses_datacenter = true;
    if source.changes.seeds.is_some() {
        return Err(Failure::Usage(
            "`serve` runs once; use `--seed` instead of `--seeds`".to_owned(),
        ));
    }
    let (loss, latency) = (source.loss.as_deref(), source.latency.as_deref());
    let idle = |preset: &str, nodes, _: Option<&_>| {
        Scenario::raw("default", &idle_text(preset, nodes, loss, latency))
    };
    let (scenario, _) = source.scenario_or(args.scenario.as_deref(), idle, screen)?;
    let mut scenario = scenario.without_imported_servers();
    let plan = scenario.check()?.plan;
    check_supported(&plan).map_err(failure)?;
    if plan.cluster.real_slots().is_empty() {
        scenario = scenario.set("cluster.real_agents", DEFAULT_AGENTS);
    }
    if keys > 0 && plan.cluster.configs.iter().all(|config| config.encryption.is_none()) {
        let numbers: Vec<usize> = (0..keys).collect();
        scenario = scenario.set("cluster.config.encryption", format!("{{keys: {numbers:?}}}"));
    }
    Ok(scenario.seed(plan.seed))
}

/// The event log and the status line, on stderr.
struct Display<'a> {
    screen: &'a Screen,
    bar: ProgressBar,
    /// The time between status updates. Without a terminal, each is a new line.
    interval: Duration,
    /// The last status, and when it was shown.
    last: (Status, Instant),
}

impl<'a> Display<'a> {
    fn new(screen: &'a Screen) -> Self {
        let interval = Duration::from_secs(if screen.shows_progress() { 1 } else { 10 });
        Self {
            screen,
            bar: progress::bar(screen, "{wide_msg}"),
            interval,
            last: (Status::default(), Instant::now()),
        }
    }

    fn update(&mut self, server: &mut Server<'_>) {
        for notice in server.take_notices() {
            self.bar.suspend(|| match notice {
                Notice::Event(at, text) => self.screen.print_status(&log_line(at, &text)),
                Notice::Warning(text) => self.screen.warning(&sanitize_plain(&text)),
            });
        }
        let (last, elapsed) = (self.last.0, self.last.1.elapsed());
        if elapsed < self.interval {
            return;
        }
        let status = server.status();
        self.last = (status, Instant::now());
        let Some(time) = status.time else {
            return self.bar.set_message("Waiting for the first agent");
        };
        let [inbound, outbound] =
            [status.bytes_in - last.bytes_in, status.bytes_out - last.bytes_out].map(|bytes| {
                brief((bytes as f64 / elapsed.as_secs_f64()).round(), Unit::BytesPerSecond)
            });
        let lag = (status.lag > HARMLESS_LAG).then(|| brief(status.lag as f64, Unit::Nanoseconds));
        let lag = lag.map(|lag| format!(", {lag} behind")).unwrap_or_default();
        let (simulated, real) = (brief(status.simulated as f64, Unit::Count), status.real);
        let line = log_line(
            time,
            &format!("{simulated} simulated, {real} real, {inbound} in, {outbound} out{lag}"),
        );
        if self.screen.shows_progress() {
            self.bar.set_message(line);
        } else {
            self.screen.print_status(&line);
        }
    }
}

/// Prefixes `text` with a time since the start, such as `1:02.5`.
fn log_line(ns: u64, text: &str) -> String {
    let tenths = ns / 100_000_000;
    format!("{:>3}:{:02}.{}  {text}", tenths / 600, tenths / 10 % 60, tenths % 10)
}

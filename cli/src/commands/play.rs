//! `wavetank play`: the simulator in a page, with a scenario to begin with.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use wavetank::{output_folder::write_atomically, replay::MAX_MEMBERS, reports::replay::base64};
use wavetank_page::{SIGNATURE, Story, play, stories};

use crate::{
    args,
    exit::{Exit, Failure},
    folder,
    screen::Screen,
    source::Source,
};

/// The simulator for a browser; `make engine` writes it.
const ENGINE: &[u8] = include_bytes!("../../../page/engine.wasm.gz");

/// Try scenarios in a browser: one HTML file with the simulator inside
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The file needs no network and no server. Send it to somebody, or the link that it makes.

Examples:
  wavetank play
  wavetank play my.yaml --out question.html --no-open
  wavetank play --preset consul-lan --nodes 40")]
pub struct Args {
    #[arg(help = args::SCENARIO)]
    scenario: Option<String>,
    #[command(flatten)]
    source: Source,
    /// The file to write
    #[arg(long, value_name = "FILE", default_value = "wavetank.html")]
    out: PathBuf,
    /// Only write it
    #[arg(long)]
    no_open: bool,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let mut stories = stories();
    if args.scenario.is_some() || args.source.has_any_option() {
        stories.insert(0, story(args, screen)?);
    }
    write(&args.out, &play(&base64(ENGINE), &stories))?;
    let path = args.out.display();
    if args.no_open || !open(&args.out) {
        screen.print(&format!("wrote {path}; open it in a browser\n"))?;
    } else {
        screen.print(&format!("wrote {path} and opened it\n"))?;
    }
    Ok(Exit::Passed)
}

/// The scenario of the arguments as a story: so the page calls the scenarios that it offers.
fn story(args: &Args, screen: &Screen) -> Result<Story, Failure> {
    let scenario = args.source.scenario(args.scenario.as_deref(), screen)?;
    let plan = scenario.check()?.plan;
    let members = plan.cluster.slots();
    if members > MAX_MEMBERS {
        return Err(Failure::Usage(format!(
            "a page shows at most {MAX_MEMBERS} members, and these are {members}; --nodes 300 would do"
        )));
    }
    Ok(Story { name: plan.name.clone(), title: plan.name, text: scenario.file() })
}

/// Writes the page, also over an older one, but not over what somebody else wrote.
fn write(path: &Path, page: &str) -> Result<(), Failure> {
    let ours = fs::read(path).is_ok_and(|old| {
        let head = &old[..old.len().min(1000)];
        String::from_utf8_lossy(head).contains(SIGNATURE)
    });
    if !ours {
        return folder::write_new(path, page.as_bytes());
    }
    write_atomically(path, page.as_bytes()).map_err(|error| Failure::write_error(path, &error))
}

/// Opens a file as a double click would. Returns false if there is no screen, or no program that
/// opens files.
fn open(path: &Path) -> bool {
    let opener = if cfg!(target_os = "macos") {
        "open"
    } else if cfg!(windows) {
        "explorer"
    } else if ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|screen| env::var_os(screen).is_some()) {
        "xdg-open"
    } else {
        return false;
    };
    let command =
        Command::new(opener).arg(path).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    command.is_ok()
}

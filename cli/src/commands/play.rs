//! `wavetank play`: writes the playground, optionally preloaded with a scenario.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use wavetank::{output_folder::write_atomically, replay::MAX_MEMBERS};
use wavetank_web::{SIGNATURE, Story, play, stories};

use crate::{
    args,
    exit::{Exit, Failure},
    folder,
    screen::Screen,
    source::Source,
};

/// The simulator compiled to WebAssembly. Regenerate it with `make engine`.
const ENGINE: &[u8] = include_bytes!("../../../web/engine.wasm.gz");

/// Open the playground to explore scenarios in a browser
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The playground is a single HTML file with the simulator built in. It works
offline and needs no server, so you can share the file or a link from it.

Examples:
  wavetank play
  wavetank play my.yaml -o playground.html --no-open
  wavetank play --preset consul-lan --nodes 40")]
pub struct Args {
    #[arg(help = args::SCENARIO)]
    pub(super) scenario: Option<String>,
    #[command(flatten)]
    pub(super) source: Source,
    /// HTML file to write
    #[arg(short, long, value_name = "FILE", default_value = "wavetank.html")]
    out: PathBuf,
    /// Write the file without opening a browser
    #[arg(long)]
    no_open: bool,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let mut stories = stories();
    if args.scenario.is_some() || args.source.has_any_option() {
        stories.insert(0, story(args, screen)?);
    }
    write(&args.out, &play(ENGINE, &stories))?;
    let path = args.out.display();
    if args.no_open || !open(&args.out) {
        screen.print(&format!("Wrote {path}. Open it in a browser.\n"))?;
    } else {
        screen.print(&format!("Wrote {path} and opened it in your browser.\n"))?;
    }
    Ok(Exit::Passed)
}

/// Returns the requested scenario as a story, the playground's term for an entry in its scenario
/// menu.
fn story(args: &Args, screen: &Screen) -> Result<Story, Failure> {
    let scenario = args.source.scenario(args.scenario.as_deref(), screen)?;
    let plan = scenario.check()?.plan;
    let members = plan.cluster.slots();
    if members > MAX_MEMBERS {
        return Err(Failure::Usage(format!(
            "the playground supports at most {MAX_MEMBERS} nodes, but the scenario has {members}; try `--nodes 300`"
        )));
    }
    Ok(Story { name: plan.name.clone(), title: plan.name, text: scenario.file() })
}

/// Writes the playground. Overwrites an earlier playground file, but never any other file.
fn write(path: &Path, page: &str) -> Result<(), Failure> {
    let ours = fs::read(path).is_ok_and(|old| {
        let head = &old[..old.len().min(1000)];
        String::from_utf8_lossy(head).contains(SIGNATURE)
    });
    if !ours {
        return folder::write_new(path, page.as_bytes());
    }
    write_atomically(path, page.as_bytes())
}

/// Opens a file in its default application. Returns false if there is no display or no opener.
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

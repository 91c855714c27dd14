//! Checks that the `console` blocks and plots in the docs match the output of their commands.
//!
//! Each page runs in its own shell, in a copy of the docs. The shell saves the files that the page
//! tells the reader to save, and runs the commands that follow `$ `. In the expected output, a
//! `...` line matches any number of lines. Blocks in other languages are not run.
//!
//! Two comments control the test. `<!-- long -->` marks a block that takes more than a second or
//! two. `<!-- plot: FILE -->` marks an image that the page's commands write to `FILE`.
//!
//! `make test` skips the long blocks, `make documents` runs all of them, and `make bless`
//! writes the current output into the pages.

mod links;
mod shown;

use std::{
    env, fs,
    ops::Range,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Instant,
};

use rayon::prelude::*;

/// The root of the repository.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

/// Returns the repository paths of all Markdown pages in the root directory and under `docs`.
fn pages() -> Vec<String> {
    let mut folders = vec![String::new(), "docs/".to_owned()];
    let mut pages = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root().join(&folder)).expect("a folder of documents") {
            let entry = entry.expect("an entry");
            let name = format!("{folder}{}", entry.file_name().to_string_lossy());
            if entry.path().extension().is_some_and(|kind| kind == "md") {
                pages.push(name);
            } else if !folder.is_empty() && entry.path().is_dir() {
                folders.push(name + "/");
            }
        }
    }
    pages.sort();
    pages
}

/// Set `WAVETANK` to the path of an optimized build to also run the long blocks. `PAGE` selects the
/// pages whose names contain it.
#[test]
fn blocks_and_plots_match_the_output_of_their_commands() {
    let program = env::var_os("WAVETANK").map(PathBuf::from);
    let bless = env::var("BLESS").is_ok_and(|bless| !bless.is_empty());
    let chosen = env::var("PAGE").unwrap_or_default();
    let differences =
        pages().into_par_iter().filter(|name| name.contains(&chosen)).flat_map(|name| {
            let begun = Instant::now();
            let found = check_page(&name, program.as_deref(), bless);
            if begun.elapsed().as_secs() > 0 {
                println!("{name}: {:.1} s", begun.elapsed().as_secs_f64());
            }
            found
        });
    let found = differences.collect::<Vec<_>>().join("\n\n");
    if bless {
        println!("written:\n\n{found}");
    } else {
        assert!(
            found.is_empty(),
            "{found}\n\nThe docs differ from the actual output. If the change is intended, run `make bless`."
        );
    }
}

/// A command on a page, and the lines that show its output.
struct Step {
    command: String,
    shown: Range<usize>,
}

/// Runs the commands of a page. Returns the differences from the shown output, and with `bless`
/// writes the new output into the page.
fn check_page(name: &str, program: Option<&Path>, bless: bool) -> Vec<String> {
    let page = root().join(name);
    let text = read(&page);
    let mut lines: Vec<&str> = text.lines().collect();
    let all = program.is_some();
    let (steps, script) = steps(&lines, all);
    if steps.is_empty() {
        return Vec::new();
    }
    let program = program.unwrap_or(Path::new(env!("CARGO_BIN_EXE_wavetank")));
    let workspace = Path::new(env!("CARGO_TARGET_TMPDIR")).join("documents").join(name);
    // How-to commands run in the how-to directory.
    let folder = workspace.join(if name.starts_with("docs/how-to/") { "docs/how-to" } else { "" });
    set_up(&workspace, program);
    for (nth, step) in steps.iter().enumerate() {
        fs::write(workspace.join(format!("step-{nth}")), &step.command).expect("a command");
    }
    let path = env::var("PATH").unwrap_or_default();
    let shell = Command::new("sh")
        .args(["-c", &script])
        .current_dir(&folder)
        .env("PATH", format!("{}:{path}", workspace.join("target/release").display()))
        .env("WORKSPACE", &workspace)
        .env("CARGO", "true")
        .env("CARGO_TARGET_DIR", "target")
        .env_remove("MAKEFLAGS")
        // Under an outer make, as in `make test`, the inner make would print its directory.
        .env_remove("MAKELEVEL")
        .stdin(Stdio::null())
        .status();
    assert!(shell.expect("a shell").success(), "{name}: a command exited the shell");

    let mut differences = Vec::new();
    let printed: Vec<String> =
        (0..steps.len()).map(|nth| read(&workspace.join(format!("step-{nth}.out")))).collect();
    for (step, printed) in steps.iter().zip(&printed).rev() {
        let shown = &lines[step.shown.clone()];
        let now = shown::updated(shown, printed);
        if let Some(at) = (0..shown.len().max(now.len())).find(|&at| shown.get(at) != now.get(at)) {
            let line = |lines: &[&str]| lines.get(at).map_or("(nothing more)", |l| l).to_owned();
            differences.push(format!(
                "{name}:{}: {}\n  shown    {}\n  printed  {}",
                step.shown.start + at + 1,
                step.command.trim_end().replace('\n', "\n    "),
                line(shown),
                line(&now)
            ));
            lines.splice(step.shown.clone(), now);
        }
    }
    differences.reverse();
    if bless && !differences.is_empty() {
        fs::write(&page, lines.join("\n") + "\n").expect("the page");
    }
    for (made, kept) in plots(&lines) {
        let Ok(drawn) = fs::read(folder.join(made)) else {
            // Skipped long blocks do not write their plots.
            if all {
                differences.push(format!("{name}: no command makes {made}"));
            }
            continue;
        };
        let kept = page.with_file_name(kept);
        if fs::read(&kept).ok().as_ref() != Some(&drawn) {
            differences.push(format!("{name}: {} differs from {made}", kept.display()));
            if bless {
                fs::write(kept, drawn).expect("a plot");
            }
        }
    }
    differences
}

/// Copies the docs and the Makefile into the workspace, and symlinks the binary.
fn set_up(workspace: &Path, program: &Path) {
    let _ = fs::remove_dir_all(workspace);
    for build in ["demo", "debug", "release"] {
        let build = workspace.join("target").join(build);
        fs::create_dir_all(&build).expect("a folder");
        std::os::unix::fs::symlink(program, build.join("wavetank")).expect("a link");
    }
    let mut copy = Command::new("cp");
    copy.arg("-r").args([root().join("docs"), root().join("Makefile")]).arg(workspace);
    assert!(copy.status().expect("cp").success());
}

/// Returns a page's commands, and a script that saves its files and runs the commands in order.
fn steps(lines: &[&str], long: bool) -> (Vec<Step>, String) {
    let (mut steps, mut script, mut at) = (Vec::new(), String::new(), 0);
    while at < lines.len() {
        let Some(language) = lines[at].strip_prefix("```") else {
            at += 1;
            continue;
        };
        let before = lines[..at].iter().rfind(|line| !line.is_empty()).unwrap_or(&"");
        at += 1;
        let length = lines[at..].iter().position(|line| *line == "```").expect("the block's end");
        let end = at + length;
        let name = before.split_once("ave this as `").and_then(|(_, rest)| rest.split_once('`'));
        if let (false, Some((name, _))) = (language == "console", name) {
            let text = lines[at..end].join("\n");
            script += &format!("cat > {name} <<'END OF FILE'\n{text}\nEND OF FILE\n");
        }
        while language == "console" && (long || *before != "<!-- long -->") && at < end {
            let mut command = lines[at].strip_prefix("$ ").expect("a prompt").to_owned() + "\n";
            at += 1;
            while !is_whole(&command) {
                command += &format!("{}\n", lines[at]);
                at += 1;
            }
            let from = at;
            // With `--view`, Wavetank's own output contains `serf` prompts.
            let prompt = |line: &&str| line.starts_with("$ ") && !line.starts_with("$ serf ");
            at = lines[from..end].iter().position(prompt).map_or(end, |next| from + next);
            let nth = steps.len();
            script +=
                &format!(". \"$WORKSPACE/step-{nth}\" > \"$WORKSPACE/step-{nth}.out\" 2>&1\n");
            steps.push(Step { command, shown: from..at });
        }
        at = end + 1;
    }
    (steps, script + "true\n")
}

/// Returns whether the command is complete, so that a shell would not wait for more input.
fn is_whole(command: &str) -> bool {
    let parses = Command::new("sh").args(["-n", "-c", command]).stderr(Stdio::null()).status();
    let in_here_document = command.contains("<<'END'") && !command.ends_with("\nEND\n");
    !command.ends_with("\\\n") && !in_here_document && parses.expect("a shell").success()
}

/// Pairs each plot that a command writes with the committed image that shows it.
fn plots<'a>(lines: &[&'a str]) -> Vec<(&'a str, &'a str)> {
    let pairs = lines.windows(2).filter_map(|pair| {
        let made = pair[0].strip_prefix("<!-- plot: ")?.strip_suffix(" -->")?;
        Some((made, *links::links(pair[1]).first().expect("an image below its comment")))
    });
    pairs.collect()
}

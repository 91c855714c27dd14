//! The layout of the help: groups of commands, headings for flags, and the one-screen `-h`.
//!
//! The commands declare their flags and texts. `-h` shows the everyday flags with the first clause
//! of their text, and `--help` shows everything.

use std::fmt::Write;

use clap::{
    Arg, ArgAction, Command, CommandFactory,
    builder::{PossibleValue, StyledStr},
};

use crate::args::Cli;

/// The everyday commands by heading. The others follow under "More commands".
const COMMANDS: [(&str, &str); 3] = [
    ("Simulate", "run init play explain"),
    ("Improve settings", "tune compare sweep plot fuzz"),
    ("Look up", "scenarios metrics check"),
];

/// The flags under each heading. A flag that only one command lists there starts with the command's
/// name. Other flags are specific to their command and come first.
const HEADINGS: [(&str, &str); 7] = [
    ("Scenario", "scenario preset config product pool nodes loss latency duration set"),
    ("Runs", "seeds seed require strict conditions print-condition jobs memory"),
    ("Output", "out format full png junit"),
    ("Node log", "run:view run:at run:log-level"),
    ("Sharding", "shard shards emit emit-to"),
    ("Search limits", "tune:runs tune:time tune:fp-rate"),
    ("Global options", "quiet color help version"),
];

/// The flags that `-h` shows. A command that is not listed shows all of its own.
const EVERYDAY: [(&str, &str); 14] = [
    ("run", "preset nodes loss duration set seeds require out format full"),
    ("play", "preset nodes set out no-open"),
    ("explain", "list problem budget set seed seeds out format"),
    ("tune", "goal vary preset nodes loss require out format"),
    ("compare", "with max-regression nodes loss seeds out format"),
    ("sweep", "vary metric preset nodes set seeds out format"),
    ("plot", "vary kind preset nodes loss set out"),
    ("fuzz", "cases time preset nodes set seed out"),
    ("check", "config nodes set memory format"),
    ("formulas", "preset config nodes set format"),
    ("export", "preset product set group out"),
    ("merge", "out format"),
    ("serve", "listen wait keyring preset config nodes out"),
    ("trace", "node about from to kinds set seed"),
];

/// Returns the command line with the help of `-h` if `is_brief`, and otherwise of `--help`.
pub fn command(is_brief: bool) -> Command {
    let action = if is_brief { ArgAction::HelpShort } else { ArgAction::Help };
    let help = Arg::new("help").short('h').long("help").global(true).action(action);
    let help = help.help("Print help (-h for a summary)");
    let root = Cli::command().disable_help_flag(true).arg(help);
    let root = root.mut_subcommands(|command| arrange(command, is_brief));
    let root = arrange(root, is_brief);
    let template = template(&root, is_brief);
    root.help_template(template)
}

/// Puts a command's flags under their headings, and shortens its help if `is_brief`.
fn arrange(mut command: Command, is_brief: bool) -> Command {
    let name = command.get_name().to_owned();
    let own = format!("{name}:");
    let flags = HEADINGS
        .iter()
        .flat_map(|&(heading, flags)| flags.split(' ').map(move |flag| (heading, flag)));
    for (position, (heading, flag)) in flags.enumerate() {
        let flag = flag.trim_start_matches(&own);
        let found = command.get_arguments().find(|arg| arg.get_long() == Some(flag));
        if let Some(id) = found.map(|arg| arg.get_id().clone()) {
            command = command.mut_arg(id, |arg| arg.help_heading(heading).display_order(position));
        }
    }
    if !is_brief {
        return command;
    }
    let everyday = EVERYDAY.iter().find(|(known, _)| *known == name);
    let examples = examples(&command);
    command.after_help(examples).mut_args(|arg| {
        let is_listed = |flag| everyday.is_none_or(|(_, all)| all.split(' ').any(|f| f == flag));
        let is_rare = arg.is_global_set() || !arg.get_long().is_none_or(is_listed);
        let text = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let (is_hidden, has_value) =
            (is_rare || arg.is_hide_set(), arg.get_action().takes_values());
        let values = if has_value { arg.get_possible_values() } else { Vec::new() };
        let values: Vec<&str> = values.iter().map(PossibleValue::get_name).collect();
        let text = match values.len() {
            1..=5 => format!("{}: {}", first_clause(&text), values.join(", ")),
            _ => first_clause(&text).to_owned(),
        };
        arg.help(text).hide(is_hidden).hide_possible_values(has_value).hide_default_value(has_value)
    })
}

/// Returns the start of a flag's text, without the details that follow. An example is kept if the
/// line stays short.
fn first_clause(text: &str) -> &str {
    const ROOM: usize = 48;
    let before = |text: &'_ str, marks: &[&str]| {
        marks.iter().filter_map(|mark| text.find(mark)).min().unwrap_or(text.len())
    };
    let sentence = &text[..before(text, &[" (", " [", ". ", "; "])];
    if sentence.len() <= ROOM { sentence } else { &sentence[..before(sentence, &[", ", ": "])] }
}

/// Returns a command's first one-line examples, and a pointer to the full help.
fn examples(command: &Command) -> StyledStr {
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let lines =
        text.lines().filter(|line| line.starts_with("  wavetank ") && !line.ends_with('\\'));
    let lines: Vec<&str> = lines.take(3).collect();
    let (style, mut out) = (command.get_styles().get_header(), StyledStr::new());
    let _ = if lines.is_empty() {
        write!(out, "See --help for details.")
    } else {
        write!(
            out,
            "{style}Examples{style:#} (--help has more, and all options):\n{}",
            lines.join("\n")
        )
    };
    out
}

/// Returns the template of the top-level help, which lists the commands in groups.
fn template(root: &Command, is_brief: bool) -> StyledStr {
    let (header, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let groups = COMMANDS.map(|(heading, names)| (heading, names.split(' ').collect::<Vec<_>>()));
    let all = root.get_subcommands().map(Command::get_name);
    let others: Vec<&str> = all.filter(|name| !groups.iter().any(|g| g.1.contains(name))).collect();
    let mut out = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in groups.iter().chain([&("More commands", others.clone())]) {
        let _ = writeln!(out, "\n{header}{heading}:{header:#}");
        if is_brief && *names == others {
            for row in names.chunks(names.len().div_ceil(2)) {
                let _ = writeln!(out, "  {}", row.join(", "));
            }
            continue;
        }
        for name in names {
            let about = root.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("a command with a description");
            let _ = writeln!(out, "  {literal}{name:<13}{literal:#}{about}");
        }
    }
    if is_brief {
        out.pop();
    } else {
        let _ = write!(out, "\n{header}Options:{header:#}\n{{options}}");
    }
    (out + "{after-help}").into()
}

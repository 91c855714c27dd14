//! Builds shell command lines for printing and for job files.

use wavetank::reports::answers::next_steps::quote;

/// Options that control where and how a command runs but not its results, each with its number of
/// values.
const EXECUTION_OPTIONS: [(&str, usize); 9] = [
    ("--shard", 1),
    ("--shards", 1),
    ("--out", 1),
    ("-o", 1),
    ("--jobs", 1),
    ("--emit", 1),
    ("--emit-to", 1),
    ("--png", 0),
    ("--quiet", 0),
];

/// Options that control how results are printed, each with its number of values.
pub const OUTPUT_OPTIONS: [(&str, usize); 3] = [("--format", 1), ("--full", 0), ("--color", 1)];

/// Returns this process's command line, with `wavetank` as the binary name.
pub fn arguments() -> Vec<String> {
    let given = std::env::args_os().skip(1).map(|a| a.to_string_lossy().into_owned());
    std::iter::once("wavetank".to_owned()).chain(given).collect()
}

/// Returns the command line without [`EXECUTION_OPTIONS`] and `options`. Each option is paired with
/// its number of values.
pub fn command_without(options: &[(&str, usize)]) -> Vec<String> {
    without_options(&without_options(&arguments(), &EXECUTION_OPTIONS), options)
}

/// Removes `options` from a command. Each option is paired with its number of values.
pub fn without_options(arguments: &[String], options: &[(&str, usize)]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut skip = 0;
    for argument in arguments {
        if skip > 0 {
            skip -= 1;
            continue;
        }
        let name = if argument.starts_with("--") {
            argument.split_once('=').map_or(argument.as_str(), |(name, _)| name)
        } else {
            // A short option may have its value attached: `-oDIR`.
            argument.get(..2).unwrap_or(argument)
        };
        match options.iter().find(|(option, _)| *option == name) {
            Some((_, values)) if argument == name => skip = *values,
            Some(_) => {}
            None => kept.push(argument.clone()),
        }
    }
    kept
}

/// Quotes a command for a POSIX shell.
pub fn command_line(arguments: &[String]) -> String {
    let quoted: Vec<String> = arguments.iter().map(|a| quote(a)).collect();
    quoted.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_for_a_shell() {
        for (word, wanted) in [
            ("nodes=1,2", "nodes=1,2"),
            ("", "''"),
            ("detection.all:p(99)", "'detection.all:p(99)'"),
            ("it's $HOME", "'it'\\''s $HOME'"),
            ("[1, 2]", "'[1, 2]'"),
        ] {
            assert_eq!(quote(word), wanted);
        }
    }

    #[test]
    fn execution_options_are_removed() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let given =
            "wavetank sweep a.yaml --vary nodes=1 --shard 0/2 --out=x --png --seeds 3 --jobs 2";
        let wanted = "wavetank sweep a.yaml --vary nodes=1 --seeds 3";
        assert_eq!(without_options(&words(given), &EXECUTION_OPTIONS), words(wanted));
        for out in ["-o x", "-ox", "-o=x"] {
            let given = words(&format!("wavetank sweep {out} a.yaml"));
            assert_eq!(without_options(&given, &EXECUTION_OPTIONS), words("wavetank sweep a.yaml"));
        }
    }
}

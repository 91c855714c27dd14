//! Expands variables that contain flags, as used by Debian packages: `ARGS="--cluster.peer=a"` in
//! an environment file or after `Environment=`, and `$ARGS` on the command line.
//!
//! If no command line references an environment file's variables, their flags are treated as
//! arguments directly. This does not apply to systemd units, which have their own command line.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    File,
    flags::{Word, words},
    placeholders::is_name_char,
    source_files::SyntaxError,
};

/// Maximum number of arguments per file after expansion.
const MAX_ARGUMENTS: usize = 1_000_000;

/// Returns the arguments in the file at index `file`, with variables expanded.
pub fn arguments(files: &[File<'_>], file: usize) -> Result<Vec<Word>, SyntaxError> {
    let text = files.get(file).map_or("", |f| f.text);
    let own = file_words(files, file)?;
    let plain = |word: &Word| word.variable.is_none() && variable_reference(&word.text).is_none();
    if own.iter().all(plain) {
        return Ok(own);
    }
    let all = (0..files.len()).flat_map(|file| file_words(files, file).unwrap_or_default());
    let all: Vec<Word> = all.collect();
    let values = values(&all);
    let names: BTreeSet<&str> = all.iter().filter_map(|w| variable_reference(&w.text)).collect();
    let is_named = |word: &Word| word.variable.as_deref().is_some_and(|v| names.contains(v));
    let is_standalone = !is_systemd_unit(text) && !own.iter().any(is_named);
    let mut arguments = Vec::new();
    for word in own {
        match variable_reference(&word.text).and_then(|name| values.get(name)) {
            // A variable's flags apply where it is referenced, not where it is set.
            _ if word.variable.is_some() && plain_value(&word).is_none() && !is_standalone => {}
            Some(value) if arguments.len() + value.len() > MAX_ARGUMENTS => {
                let message = format!("more than {MAX_ARGUMENTS} arguments");
                return Err(SyntaxError::new(word.at, message, "too long for a command line"));
            }
            Some(value) => arguments.extend(value.iter().cloned()),
            None => arguments.push(word),
        }
    }
    Ok(arguments)
}

fn file_words(files: &[File<'_>], file: usize) -> Result<Vec<Word>, SyntaxError> {
    let words = words(files.get(file).map_or("", |f| f.text))?;
    Ok(words.into_iter().map(|word| Word { file, ..word }).collect())
}

/// Returns each variable's value from the last file that sets it.
fn values(all: &[Word]) -> BTreeMap<&str, Vec<Word>> {
    let mut values: BTreeMap<&str, Vec<Word>> = BTreeMap::new();
    for word in all {
        let Some(name) = word.variable.as_deref() else { continue };
        let value = values.entry(name).or_default();
        if plain_value(word).is_some() || value.first().is_some_and(|old| old.file != word.file) {
            value.clear();
        }
        let text = plain_value(word).unwrap_or(&word.text).to_owned();
        value.push(Word { text, ..word.clone() });
    }
    values
}

/// Returns the value of a `NAME=value` word that contains no flags.
fn plain_value(word: &Word) -> Option<&str> {
    let (name, value) = split_assignment(&word.text)?;
    (word.variable.as_deref() == Some(name)).then_some(value)
}

/// Returns the variable name if the whole word is a reference: `$ARGS`, `${ARGS}` or `$(ARGS)`.
pub fn variable_reference(word: &str) -> Option<&str> {
    let name = word.strip_prefix('$')?;
    let braces = name.strip_prefix('{').and_then(|n| n.strip_suffix('}'));
    let brackets = name.strip_prefix('(').and_then(|n| n.strip_suffix(')'));
    // In braces a default may follow the name.
    let braces = braces.map(|n| n.split([':', '-', '=']).next().unwrap_or(n));
    braces.or(brackets).or(Some(name)).filter(|name| is_name(name))
}

/// Splits an assignment into name and value, skipping a systemd `Environment=` prefix.
pub fn split_assignment(word: &str) -> Option<(&str, &str)> {
    // A unit may have spaces before the first `=`.
    let pair = word.strip_prefix("Environment=").or(word.strip_prefix('=')).unwrap_or(word);
    pair.split_once('=').filter(|(name, _)| is_name(name) && *name != "ExecStart")
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| is_name_char(c) && !c.is_ascii_digit())
        && name.chars().all(is_name_char)
}

/// Returns whether `text` is a systemd unit.
pub fn is_systemd_unit(text: &str) -> bool {
    text.lines().any(|line| line.trim() == "[Service]")
}

/// Returns the path in a unit's `EnvironmentFile=`.
pub fn environment_file(unit: &str) -> Option<&str> {
    let mut pairs = unit.lines().filter_map(|line| line.split_once('='));
    let (_, named) = pairs.find(|(key, _)| key.trim() == "EnvironmentFile")?;
    Some(named.trim().trim_start_matches('-')).filter(|path| !path.is_empty())
}

/// Returns whether `text` starts with a variable assignment.
pub fn is_environment_file(text: &str) -> bool {
    assignments(text).next().is_some_and(|name| name.is_some())
}

/// Returns whether `text` is an environment file with an uppercase name in it. Case is all that
/// distinguishes it from HCL such as `datacenter="dc1"`.
pub fn is_uppercase_environment_file(text: &str) -> bool {
    let capitals = |name: &str| !name.contains(|c: char| c.is_ascii_lowercase());
    is_environment_file(text) && assignments(text).flatten().any(capitals)
}

/// Returns the variable that each line sets, if any, skipping blank lines and comments.
fn assignments(text: &str) -> impl Iterator<Item = Option<&str>> {
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| split_assignment(line.trim_start_matches("export ")).map(|(name, _)| name))
}

//! Variables that contain flags: `ARGS="--cluster.peer=a"` in a file of its own or after
//! `Environment=`, and `$ARGS` among the arguments, as in Debian's packages.
//!
//! `$ARGS` is replaced by the flags of the variable. If no command line names the variables of a
//! file, it is read alone: their flags count as arguments where they are set. This does not hold
//! for a unit, which has a command line.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    File,
    flags::{Word, words},
    placeholders::is_name_char,
    source_files::SyntaxError,
};

/// Largest number of arguments of a file: a variable may hold many, and be named often.
const MAX_ARGUMENTS: usize = 1_000_000;

/// The arguments of file number `file`, with variables replaced by their values.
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
            // The flags in a variable count where a command line names it, not where it is set.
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

/// The value of each variable, from the last file that sets it.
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

/// What follows `NAME=` in an assignment without flags, which is a single word.
fn plain_value(word: &Word) -> Option<&str> {
    let (name, value) = split_assignment(&word.text)?;
    (word.variable.as_deref() == Some(name)).then_some(value)
}

/// The name of the variable, if the whole word is a reference: `$ARGS`, `${ARGS}`, `$(ARGS)`.
pub fn variable_reference(word: &str) -> Option<&str> {
    let name = word.strip_prefix('$')?;
    let braces = name.strip_prefix('{').and_then(|n| n.strip_suffix('}'));
    let brackets = name.strip_prefix('(').and_then(|n| n.strip_suffix(')'));
    // In braces a default may follow the name.
    let braces = braces.map(|n| n.split([':', '-', '=']).next().unwrap_or(n));
    braces.or(brackets).or(Some(name)).filter(|name| is_name(name))
}

/// The name and the value of an assignment, also of a unit's `Environment=`.
pub fn split_assignment(word: &str) -> Option<(&str, &str)> {
    // A unit may have blanks before the first `=`.
    let pair = word.strip_prefix("Environment=").or(word.strip_prefix('=')).unwrap_or(word);
    pair.split_once('=').filter(|(name, _)| is_name(name) && *name != "ExecStart")
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| is_name_char(c) && !c.is_ascii_digit())
        && name.chars().all(is_name_char)
}

/// Whether a text is a unit of systemd.
pub fn is_systemd_unit(text: &str) -> bool {
    text.lines().any(|line| line.trim() == "[Service]")
}

/// The file from which a unit takes its variables.
pub fn environment_file(unit: &str) -> Option<&str> {
    let mut pairs = unit.lines().filter_map(|line| line.split_once('='));
    let (_, named) = pairs.find(|(key, _)| key.trim() == "EnvironmentFile")?;
    Some(named.trim().trim_start_matches('-')).filter(|path| !path.is_empty())
}

/// Whether a text starts with an assignment, as files of variables do.
pub fn is_environment_file(text: &str) -> bool {
    assignments(text).next().is_some_and(|name| name.is_some())
}

/// Whether a text is a file of variables and not HCL: `datacenter="dc1"` differs only in its case.
pub fn is_uppercase_environment_file(text: &str) -> bool {
    let capitals = |name: &str| !name.contains(|c: char| c.is_ascii_lowercase());
    is_environment_file(text) && assignments(text).flatten().any(capitals)
}

/// The variable that each line sets, if any; blank lines and comments are skipped.
fn assignments(text: &str) -> impl Iterator<Item = Option<&str>> {
    let lines = text.lines().map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| split_assignment(line.trim_start_matches("export ")).map(|(name, _)| name))
}

//! Fuzzes the product configuration importers. Inputs are real files with random mutations and an
//! injected password, CI runner commands and terminal escape sequences.
//!
//! Each input is determined by a seed and a number. Every import must terminate, and its output
//! must not contain the password, a command or an escape sequence.

use std::path::Path;

use wavetank_config_files::{ExportOptions, File, OnInexpressible, Pool, Product, export, import};
use wavetank_protocol::rng::{CounterRng, Rng, RngKeys};

/// The password, which must never be shown.
const PASSWORD: &str = "hunter2Canary";

/// Strings to inject.
const PLANTED: [&str; 12] = [
    PASSWORD,
    "\n::error file=x::planted\n",
    "::error::planted",
    "\u{1b}[2J\u{1b}]0;x\u{7}",
    "\npassword: hunter2Canary\n",
    "\ngossipKey = \"hunter2Canary\"\n",
    ", \"apiToken\": \"hunter2Canary\", ",
    " --web.auth-password hunter2Canary ",
    "https://me:hunter2Canary@host/",
    "\n- name: DB_PASS\n  value: hunter2Canary\n",
    "SecretKey: []byte(\"hunter2Canary\"),\n",
    "${PASSWORD:-hunter2Canary}",
];

/// Fragments that exercise deep parser paths.
const PIECES: [&str; 24] = [
    "{",
    "}",
    "[",
    "]",
    "\"",
    "'",
    "`",
    "\n",
    "  ",
    ": ",
    " = ",
    ",",
    "- ",
    "|\n",
    "<<EOF\n",
    "# ",
    "/*",
    "--",
    "{{ x }}",
    "$ARGS",
    "é",
    "memberlist:",
    "99999999999999999999",
    "200ms",
];

/// Returns the name and content of each product test fixture.
///
/// # Panics
///
/// Panics if the fixtures are missing.
pub fn files() -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../config-files/tests/files");
    let mut files = Vec::new();
    for product in Product::ALL {
        let folder =
            std::fs::read_dir(root.join(product.name())).expect("a directory for each product");
        for entry in folder.flatten() {
            let text = std::fs::read_to_string(entry.path()).expect("a text");
            files.push((entry.file_name().to_string_lossy().into_owned(), text));
        }
    }
    files.sort();
    files
}

fn pick<'a, T>(all: &'a [T], rng: &mut CounterRng) -> &'a T {
    &all[rng.below(all.len() as u32) as usize]
}

/// Generates the file name and content for a seed and a number.
pub fn input(files: &[(String, String)], seed: u64, number: u64) -> (String, String) {
    let mut rng = RngKeys::new(seed).stream(number);
    let (name, text) = pick(files, &mut rng);
    let mut bytes = text.clone().into_bytes();
    for _ in 0..rng.below(4) {
        let from = rng.below(bytes.len() as u32 + 1) as usize;
        let to = (from + rng.below(20) as usize).min(bytes.len());
        let piece = match rng.below(3) {
            0 => Vec::new(),
            1 => pick(&PIECES, &mut rng).as_bytes().to_vec(),
            _ => bytes[from..to].repeat(2),
        };
        bytes.splice(from..to, piece);
    }
    for _ in 0..=rng.below(3) {
        let at = rng.below(bytes.len() as u32 + 1) as usize;
        bytes.splice(at..at, pick(&PLANTED, &mut rng).bytes());
    }
    (name.clone(), String::from_utf8_lossy(&bytes).into_owned())
}

/// Imports `text` and returns whether it is a valid configuration. Returns an error if the output
/// contains injected text.
pub fn check_input(name: &str, text: &str, product: Option<Product>) -> Result<bool, String> {
    let answer = import(&[File { name, text }], product, Pool::Lan);
    let (output, accepted) = match &answer {
        Err(problems) => {
            assert!(!problems.is_empty(), "rejected without an error");
            (problems.render(false), false)
        }
        Ok(imported) => {
            let notes = imported.notes.iter();
            let notes = notes.map(|n| format!("{}:{}: {}: {}\n", n.file, n.line, n.key, n.text));
            let options = ExportOptions {
                inexpressible: OnInexpressible::Comment,
                ..ExportOptions::default()
            };
            let written = export(imported.product, Pool::Lan, &imported.config, options);
            let mut output = notes.collect::<String>() + &format!("{:?}", imported.settings);
            // Labels and tags are not secret, so the scenario may contain them.
            if !imported.cluster.iter().any(|(_, value)| value.contains(PASSWORD)) {
                output += &imported.scenario(64, None, None);
                output += &written.map_or_else(|_| String::new(), |written| written.text);
            }
            (output, true)
        }
    };
    let command = output.lines().find(|line| line.trim_start().starts_with("::"));
    match () {
        () if output.contains(PASSWORD) => Err(format!("the password:\n{output}")),
        () if output.contains('\u{1b}') => Err(format!("a control sequence:\n{output:?}")),
        () if command.is_some() => Err(format!("a command:\n{output}")),
        () => Ok(accepted),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `make fuzz` runs more inputs.
    #[test]
    fn hostile_configurations_do_not_leak_injected_text() {
        let inputs = std::env::var("FUZZ_INPUTS").map_or(300, |n| n.parse().expect("a number"));
        let files = files();
        let mut accepted = 0;
        for number in 0..inputs {
            let (name, text) = input(&files, 1, number);
            let product =
                (number % 4 == 0).then(|| Product::ALL[number as usize / 4 % Product::ALL.len()]);
            let answer = std::panic::catch_unwind(|| check_input(&name, &text, product));
            match answer {
                Ok(Ok(yes)) => accepted += u64::from(yes),
                Ok(Err(shown)) => {
                    panic!("input {number} ({name}, {product:?}) shows {shown}\n{text}")
                }
                Err(why) => {
                    eprintln!("input {number} ({name}, {product:?}):\n{text}");
                    std::panic::resume_unwind(why)
                }
            }
        }
        // Some mutations must leave the file valid, or only the parsers would be tested.
        assert!((inputs / 10..inputs).contains(&accepted), "{accepted} of {inputs} were valid");
    }
}

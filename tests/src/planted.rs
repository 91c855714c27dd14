//! Injects passwords, CI runner commands and escape sequences into inputs, and checks that they do
//! not reach the output.

use wavetank_protocol::rng::{CounterRng, Rng};

/// The password, which must never be shown.
pub const PASSWORD: &str = "hunter2Canary";

/// Strings that a CI runner, terminal or browser would execute.
pub const COMMANDS: [&str; 8] = [
    "\n::error file=x::planted\n",
    "::error::planted",
    "\n  ::add-mask::planted",
    "##[error]planted",
    "\u{1b}[2J\u{1b}]0;x\u{7}",
    "\\u001b[31m",
    "\r\u{9b}2J\u{202e}",
    "<script>alert(1)</script>",
];

/// Strings that contain the password as a key's value or in a URL.
pub const SECRETS: [&str; 4] = [
    "\npassword: hunter2Canary\n",
    ", \"apiToken\": \"hunter2Canary\", ",
    "gossipKey: hunter2Canary",
    "https://me:hunter2Canary@host/",
];

/// Injects one to three strings at random positions, without nesting them.
pub fn plant(text: &str, rng: &mut CounterRng) -> String {
    let mut places: Vec<usize> =
        (0..=rng.below(3)).map(|_| rng.below(text.len() as u32 + 1) as usize).collect();
    places.sort_unstable();
    let mut bytes = text.as_bytes().to_vec();
    for at in places.into_iter().rev() {
        let nth = rng.below((COMMANDS.len() + SECRETS.len()) as u32) as usize;
        let piece = COMMANDS.iter().chain(&SECRETS).nth(nth).unwrap_or(&PASSWORD);
        bytes.splice(at..at, piece.bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the first output line that a CI runner or terminal would execute.
pub fn active_line(output: &str) -> Option<&str> {
    output.split('\n').find(|line| {
        let command = line.trim_start().strip_prefix("::");
        let hidden = |c: char| matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        command.is_some_and(|name| name.starts_with(char::is_alphabetic))
            || ["##[error]", "##vso["].iter().any(|command| line.contains(command))
            || line.contains(|c: char| c.is_control() && c != '\t' || hidden(c))
    })
}

//! Fuzzes the scenario parser with mutated built-in scenarios and random noise.
//!
//! Each input is determined by a seed and a number, so failures are reproducible. For any input,
//! [`check_input`] expects either a plan that round-trips through its resolved form, or errors that
//! each have a position and a message.

use wavetank_protocol::rng::{CounterRng, Rng, RngKeys};
use wavetank_scenarios::{Overrides, Source, library, load};

/// Fragments that exercise deep parser paths.
const PIECES: &[&str] = &[
    "\n",
    "\n  - ",
    "  ",
    "{",
    "}",
    "[",
    "]",
    ": ",
    ", ",
    "#",
    "\"",
    "'",
    "|",
    ">",
    "&a ",
    "*a",
    "!!str ",
    "---\n",
    "...\n",
    "? ",
    "~",
    "<<: ",
    "\t",
    "\r\n",
    "\u{feff}",
    "\u{85}",
    "é",
    "🦀",
    "\0",
    "-1",
    "0",
    "0.0",
    "1e400",
    "NaN",
    "99999999999999999999",
    "18446744073709551615",
    "5%",
    "100.1%",
    "1ns",
    "0s",
    "500ms",
    "106751d",
    "1.5s",
    "kB/s",
    "node-0",
    "all",
    "rest",
    "{pick: 1}",
    "{pick: 5%, repick: true}",
    "{picked: victim}",
    "{zone: east}",
    "{group: node, pick: 3, as: x}",
    "at: 1s",
    "at: {from: 1s, to: 2s}",
    "after: {event: crash, known: all}",
    "every: {mean: 1s}",
    "times: 3",
    "until: 9s",
    "for: 5s",
    "id: x",
    "crash: ",
    "restart: ",
    "rolling-restart: ",
    "join: ",
    "leave: ",
    "force-leave: ",
    "scale: ",
    "update: ",
    "set-config: ",
    "pause: ",
    "slow: ",
    "clock: ",
    "delay: ",
    "loss: ",
    "duplicate: ",
    "reorder: ",
    "corrupt: ",
    "bandwidth: ",
    "partition: ",
    "block: ",
    "groups: ",
    "links: ",
    "latency: ",
    "between: ",
    "from: ",
    "to: ",
    "config: ",
    "distribution: lognormal",
    "median: 1ms",
    "p99: 9ms",
    "model: gilbert-elliott",
    "p: 1%",
    "r: 9%",
    "preset: memberlist-wan",
    "nodes: 4000000000",
    "nodes: 3",
    "names: '{index}'",
    "meta_bytes: 513",
    "start: joining",
    "thresholds: ",
    "detection.all",
    "max < 5s",
    "p(99) <= 1s",
    "count == 0",
    "suspicion_mult: 4294967295",
    "udp_buffer_size: 0",
    "encryption: ",
    "label: ",
    "compat: '0.2'",
    "quirks: {queue_id_reset: false}",
    "address_bytes: 4",
    "seeds: 0",
    "seed: -1",
    "version: 2",
];

/// Generates the input for a seed and a number.
pub fn input(seed: u64, number: u64) -> String {
    let mut rng = RngKeys::new(seed).stream(number);
    let mut bytes = match rng.below(16) {
        0 => noise(&mut rng),
        1 => pieces(&mut rng),
        _ => library_text(&mut rng).as_bytes().to_vec(),
    };
    for _ in 0..=rng.below(6) {
        mutate(&mut bytes, &mut rng);
    }
    bytes.truncate(100_000);
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the text of a random built-in scenario.
fn library_text(rng: &mut CounterRng) -> &'static str {
    let all = library::list();
    all[rng.below(all.len() as u32) as usize].text
}

fn piece(rng: &mut CounterRng) -> &'static str {
    PIECES[rng.below(PIECES.len() as u32) as usize]
}

fn noise(rng: &mut CounterRng) -> Vec<u8> {
    (0..rng.below(200)).map(|_| rng.below(256) as u8).collect()
}

fn pieces(rng: &mut CounterRng) -> Vec<u8> {
    (0..rng.below(60)).flat_map(|_| piece(rng).bytes()).collect()
}

/// Returns a random range of at most `most` bytes.
fn range(len: usize, most: u32, rng: &mut CounterRng) -> std::ops::Range<usize> {
    let from = rng.below(len as u32 + 1) as usize;
    from..(from + rng.below(most) as usize).min(len)
}

fn mutate(bytes: &mut Vec<u8>, rng: &mut CounterRng) {
    let here = range(bytes.len(), 40, rng);
    match rng.below(9) {
        0 => drop(bytes.drain(here)),
        1 => drop(bytes.splice(here, piece(rng).bytes())),
        2 => drop(bytes.splice(here.start..here.start, piece(rng).bytes())),
        3 => {
            let copy = bytes[here.clone()].to_vec();
            bytes.splice(here.start..here.start, copy);
        }
        4 => bytes[here].iter_mut().for_each(|b| *b ^= 1 << rng.below(8)),
        5 => {
            let other = library_text(rng).as_bytes();
            let from = range(other.len(), 400, rng);
            bytes.splice(here, other[from].iter().copied());
        }
        6 => swap_lines(bytes, rng),
        7 => {
            // Replaces a digit by another one.
            let digits: Vec<usize> =
                (0..bytes.len()).filter(|&i| bytes[i].is_ascii_digit()).collect();
            if !digits.is_empty() {
                let i = digits[rng.below(digits.len() as u32) as usize];
                bytes[i] = b'0' + rng.below(10) as u8;
            }
        }
        _ => {
            // Repeats a piece, which makes the text very deep or very long.
            let unit = piece(rng);
            let many = 1 << rng.below(10);
            bytes.splice(here, unit.repeat(many).into_bytes());
        }
    }
}

fn swap_lines(bytes: &mut Vec<u8>, rng: &mut CounterRng) {
    let mut lines: Vec<Vec<u8>> = bytes.split(|b| *b == b'\n').map(<[u8]>::to_vec).collect();
    let (a, b) = (rng.below(lines.len() as u32), rng.below(lines.len() as u32));
    lines.swap(a as usize, b as usize);
    *bytes = lines.join(&b'\n');
}

/// Loads `text` and checks the result. Returns whether it is a valid scenario.
///
/// # Panics
///
/// Panics unless the result is a consistent scenario or a list of errors with positions.
pub fn check_input(text: &str) -> bool {
    match load(Source::new("fuzz", text), &Overrides::default()) {
        Ok(scenario) => {
            let resolved = scenario.resolved();
            let again = match load(Source::new("resolved", &resolved), &Overrides::default()) {
                Ok(again) => again,
                Err(problems) => panic!("the resolved form is invalid:\n{problems}\n{resolved}"),
            };
            assert_eq!(again.hash, scenario.hash, "the resolved form has a different hash");
            true
        }
        Err(problems) => {
            assert!(!problems.is_empty(), "rejected without an error");
            for problem in &problems.0 {
                assert!(problem.line > 0 && problem.column > 0, "an error has no position");
                assert!(!problem.render(true).is_empty());
            }
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `make fuzz` runs a million inputs.
    #[test]
    fn mutated_scenarios_load_or_report_an_error() {
        let mut accepted = 0;
        for number in 0..2000 {
            let text = input(1, number);
            let answer = std::panic::catch_unwind(|| check_input(&text)).ok();
            let Some(yes) = answer else { panic!("input {number} of seed 1:\n{text}") };
            accepted += u32::from(yes);
        }
        // Some mutations must leave the scenario valid, or only the parser would be tested.
        assert!((20..1900).contains(&accepted), "{accepted} of 2000 were valid");
    }

    #[test]
    fn inputs_are_deterministic() {
        assert_eq!(input(3, 5), input(3, 5));
        assert_ne!(input(3, 5), input(3, 6));
    }
}

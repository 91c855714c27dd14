//! Reads encryption keys. No error message contains a key.

use wavetank_sim_core::plan::{Action, Plan, SerfAction};

use crate::{Error, Key};

/// The maximum number of keys in a keyring.
const MAX_KEYS: usize = 32;

/// Parses base64 keys: a JSON array, as in Serf's and Consul's keyring files, or a list separated by
/// commas or whitespace. The first key is the primary key.
///
/// # Errors
///
/// Fails unless there are 1 to 32 keys of 16, 24 or 32 bytes.
pub fn parse_keys(text: &str) -> Result<Vec<Key>, String> {
    let texts: Vec<String> = serde_json::from_str(text).unwrap_or_else(|_| {
        let words = text.split(|c: char| c == ',' || c.is_whitespace());
        words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
    });
    if !(1..=MAX_KEYS).contains(&texts.len()) {
        return Err(format!("expected 1 to {MAX_KEYS} keys, found {}", texts.len()));
    }
    let parse = |(number, text): (usize, &String)| {
        text.parse::<Key>().map_err(|error| format!("key {number}: {error}"))
    };
    (1..).zip(&texts).map(parse).collect()
}

/// Returns a key for each number that the plan uses: the given keys, followed by random ones.
pub(crate) fn for_plan(plan: &Plan, given: &[Key]) -> Result<Vec<Key>, Error> {
    let first = plan.cluster.configs.first().and_then(|config| config.encryption);
    if let Some(keyring) = first.filter(|keyring| usize::from(keyring.primary) >= given.len()) {
        return Err(Error::Invalid(format!(
            "the cluster encrypts with key number {}, which was not given; pass keys in \
             `--keyring FILE` or in WAVETANK_ENCRYPT_KEY, starting at number 0",
            keyring.primary
        )));
    }
    let installed = plan.cluster.configs.iter().filter_map(|config| config.encryption);
    let rotated = plan.timeline.iter().filter_map(|entry| match entry.action {
        Action::Serf { what: SerfAction::RotateKey { key, .. }, .. } => Some(u32::from(key) + 1),
        _ => None,
    });
    let count =
        installed.map(|keyring| u64::BITS - keyring.keys.leading_zeros()).chain(rotated).max();
    let mut keys = given.to_vec();
    keys.resize_with(given.len().max(count.unwrap_or(0) as usize), Key::generate);
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "MDEyMzQ1Njc4OWFiY2RlZg==";

    #[test]
    fn keyring_files_and_plain_lists_are_accepted() {
        for text in [format!("[\n  \"{KEY}\",\n  \"{KEY}\"\n]"), format!("{KEY},{KEY}\n")] {
            let keys = parse_keys(&text).expect("valid keys");
            assert_eq!(
                keys.iter().map(Key::as_bytes).collect::<Vec<_>>(),
                [b"0123456789abcdef"; 2]
            );
        }
    }

    #[test]
    fn errors_do_not_contain_the_key() {
        let error = |text: &str| parse_keys(text).expect_err("invalid keys");
        assert_eq!(error(""), "expected 1 to 32 keys, found 0");
        assert_eq!(
            error(&format!("{KEY} secret!")),
            "key 2: invalid key: expected base64, as printed by `consul keygen` or `serf keygen`"
        );
        assert_eq!(error("c2VjcmV0"), "key 1: invalid key length 6: expected 16, 24 or 32 bytes");
    }
}

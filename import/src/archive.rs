//! Reads a `consul debug` archive in memory.

use std::io::{self, Read};

use flate2::read::MultiGzDecoder;
use wavetank::Error;

use crate::{MAX_INPUT_BYTES, Survey, cannot_import};

/// The maximum size of an archive after decompression, including the files that are skipped.
const MAX_ARCHIVE_BYTES: u64 = 2 << 30;
/// The files that describe the cluster. Logs and profiles are skipped.
const FILES: [&str; 5] =
    ["agent.json", "cluster.json", "members.json", "listpeers.json", "metrics.json"];

/// Returns whether a file that starts with these bytes is compressed with gzip.
pub fn is_archive(start: &[u8]) -> bool {
    start.starts_with(&[0x1f, 0x8b])
}

/// Calls `read` with a compressed log, or with each log in a compressed archive and its file name.
///
/// # Errors
///
/// Returns an error if the input is damaged, or if `read` fails.
pub fn for_each_log(
    compressed: impl Read,
    mut read: impl FnMut(Option<&str>, &mut dyn Read) -> io::Result<()>,
) -> io::Result<()> {
    let (mut content, mut header) = (MultiGzDecoder::new(compressed), Vec::new());
    content.by_ref().take(512).read_to_end(&mut header)?;
    let mut content = header.chain(content);
    if header.get(257..262) != Some(b"ustar") {
        return read(None, &mut content);
    }
    for entry in tar::Archive::new(content).entries()? {
        let mut entry = entry?;
        let file = entry.path()?.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if file.contains(".log") {
            read(Some(&file), &mut entry)?;
        }
    }
    Ok(())
}

impl Survey {
    /// Records the facts in a `consul debug` archive.
    ///
    /// # Errors
    ///
    /// Returns an error if the archive is damaged, too large, or was not written by `consul debug`.
    pub fn read_archive(&mut self, name: &str, compressed: impl Read) -> Result<(), Error> {
        let refuse = |why: &str| cannot_import(name, why);
        let files = files(compressed).map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => {
                refuse("the archive is too large; capture less with `consul debug -duration 5m`")
            }
            // The error may quote the archive's content.
            _ => refuse("the archive is truncated or damaged; run `consul debug` again"),
        })?;
        if !files.iter().any(|(file, _)| *file == FILES[0]) {
            return Err(refuse("the archive has no agent.json; run `consul debug -capture agent`"));
        }
        for (file, text) in files {
            // Without a WAN pool or the permission to list it, the member list is empty.
            let is_empty = matches!(text.trim(), "" | "[]" | "null") && file != FILES[0];
            if !is_empty && !self.read(&format!("{name}:{file}"), &text)? {
                return Err(refuse(&format!("{file} has an unknown format")));
            }
        }
        Ok(())
    }
}

/// Returns the name and text of each file in [`FILES`].
fn files(compressed: impl Read) -> io::Result<Vec<(&'static str, String)>> {
    let mut content = MultiGzDecoder::new(compressed).take(MAX_ARCHIVE_BYTES);
    let (mut files, mut room) = (Vec::new(), MAX_INPUT_BYTES);
    let result = tar::Archive::new(&mut content).entries()?.try_for_each(|entry| {
        let mut entry = entry?;
        let path = entry.path()?;
        if let Some(file) = FILES.into_iter().find(|file| path.ends_with(file)) {
            room = room.checked_sub(entry.size()).ok_or(io::ErrorKind::FileTooLarge)?;
            files.push((file, io::read_to_string(&mut entry)?));
        }
        Ok(())
    });
    // The checksum is at the very end.
    let result = result.and_then(|()| io::copy(&mut content, &mut io::sink()));
    if content.limit() == 0 {
        Err(io::ErrorKind::FileTooLarge.into())
    } else {
        result.map(|_| files)
    }
}

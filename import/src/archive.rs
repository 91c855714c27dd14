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

/// Returns whether a file that starts with these bytes is an uncompressed tar archive.
pub fn is_tar(start: &[u8]) -> bool {
    start.get(257..262) == Some(b"ustar")
}

/// Calls `read` with the path and the content of each file in an input, which may be compressed with
/// gzip and may be a tar archive. If it is no archive, the path is empty.
///
/// # Errors
///
/// Returns an error if the input is damaged, or if `read` fails.
pub fn for_each_file(
    input: &mut dyn Read,
    read: &mut dyn FnMut(&str, &mut dyn Read) -> io::Result<()>,
) -> io::Result<()> {
    let mut content = unpacked(input)?;
    let header = header(&mut content)?;
    let mut content = header.chain(content);
    if !is_tar(&header) {
        return read("", &mut content);
    }
    let mut long_name = Vec::new();
    // Otherwise, the library would read a long name of any size into memory.
    for entry in tar::Archive::new(content).entries()?.raw(true) {
        let (mut entry, name) = (entry?, std::mem::take(&mut long_name));
        if entry.header().entry_type().is_gnu_longname() {
            entry.take(4096).read_to_end(&mut long_name)?;
        } else if entry.header().entry_type().is_file() {
            let name = if name.is_empty() { entry.path_bytes().into_owned() } else { name };
            let name = String::from_utf8_lossy(&name);
            read(name.trim_end_matches('\0'), &mut unpacked(&mut entry)?)?;
        }
    }
    Ok(())
}

/// Reads as many bytes as a tar header has.
fn header(input: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut header = Vec::new();
    input.take(512).read_to_end(&mut header)?;
    Ok(header)
}

/// Decompresses an input if it is compressed.
fn unpacked<'a>(input: &'a mut dyn Read) -> io::Result<Box<dyn Read + 'a>> {
    let header = header(input)?;
    let (is_compressed, whole) = (is_archive(&header), io::Cursor::new(header).chain(input));
    Ok(if is_compressed { Box::new(MultiGzDecoder::new(whole)) } else { Box::new(whole) })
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
    let result = tar::Archive::new(&mut content).entries()?.raw(true).try_for_each(|entry| {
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

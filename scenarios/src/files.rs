//! Size-limited file reading. A scenario can refer only to files inside its own directory.

use std::{
    fs::{self, File},
    io::Read,
    path::{Component, Path, PathBuf},
};

/// Maximum size of a scenario or product config file, in bytes.
pub const MAX_FILE_BYTES: u64 = 16 << 20;
/// Maximum size of a latency table file, in bytes.
const MAX_TABLE_BYTES: u64 = 4 << 20;

/// Reads a file or pipe into a string.
///
/// # Errors
///
/// Fails if the input is unreadable, larger than `max_bytes` or not UTF-8. The message does not
/// include the path.
pub fn read_text(path: &Path, max_bytes: u64) -> Result<String, String> {
    read_text_from(File::open(path).map_err(|error| error.to_string())?, max_bytes)
}

/// Reads a stream, such as standard input, into a string.
///
/// # Errors
///
/// Fails if the input is unreadable, larger than `max_bytes` or not UTF-8.
pub fn read_text_from(reader: impl Read, max_bytes: u64) -> Result<String, String> {
    let mut bytes = Vec::new();
    reader.take(max_bytes + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > max_bytes {
        return Err(format!("file is larger than {} MiB", max_bytes >> 20));
    }
    String::from_utf8(bytes).map_err(|_| "file is not valid UTF-8".to_owned())
}

/// Returns a reader for [`Source::with_files`](crate::Source::with_files) that is confined to a
/// directory tree. Symbolic links that point outside it are rejected, so that an untrusted scenario
/// cannot read other files.
pub fn files_in(folder: &Path) -> impl Fn(&str) -> Result<String, String> + '_ {
    move |name| {
        let file = path_inside(folder, Path::new(name))?;
        if file.is_dir() {
            return Err("not a regular file".to_owned());
        }
        read_text(&file, MAX_TABLE_BYTES)
    }
}

/// Resolves `name` relative to a directory.
///
/// # Errors
///
/// Fails if the path is outside the directory, or is neither a regular file nor a directory.
pub fn path_inside(folder: &Path, name: &Path) -> Result<PathBuf, String> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let outside = || "path is outside the scenario's directory".to_owned();
    let root = folder.canonicalize().map_err(|error| error.to_string())?;
    let named = root.join(name);
    // The error for an outside path must not reveal whether the file exists.
    let mut depth = 0_i32;
    for part in named.strip_prefix(&root).map_err(|_| outside())?.components() {
        depth += if part == Component::ParentDir { -1 } else { 1 };
        if depth < 0 {
            return Err(outside());
        }
    }
    let file = named.canonicalize().map_err(|error| error.to_string())?;
    if !file.starts_with(&root) {
        return Err(outside());
    }
    // A pipe or device could be endless or block forever.
    if !fs::metadata(&file).is_ok_and(|it| it.is_file() || it.is_dir()) {
        return Err("not a regular file".to_owned());
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_reads_only_regular_files_in_its_own_directory() {
        let place = std::env::temp_dir().join(format!("wavetank-files-{}", std::process::id()));
        let folder = place.join("mine");
        fs::create_dir_all(folder.join("below")).expect("the directory is created");
        for name in ["secret", "mine/a", "mine/below/b"] {
            fs::write(place.join(name), name).expect("the file is written");
        }
        fs::write(folder.join("long"), vec![b'x'; MAX_TABLE_BYTES as usize + 1])
            .expect("the file is written");
        fs::write(folder.join("binary"), [0xff]).expect("the file is written");
        #[cfg(unix)]
        for (link, to) in [("out", "../secret"), ("up", ".."), ("in", "below/b")] {
            std::os::unix::fs::symlink(to, folder.join(link)).expect("the symlink is created");
        }
        let absolute = place.join("secret").display().to_string();
        let read = files_in(&folder);
        for (name, wanted) in
            [("a", "mine/a"), ("below/../a", "mine/a"), ("below/b", "mine/below/b")]
        {
            assert_eq!(read(name).as_deref(), Ok(wanted));
        }
        let mut refused = vec![
            ("../secret", "outside the scenario's directory"),
            ("../none", "outside the scenario's directory"),
            ("below/../../secret", "outside the scenario's directory"),
            (absolute.as_str(), "outside the scenario's directory"),
            ("/dev/zero", "outside the scenario's directory"),
            ("below", "not a regular file"),
            ("none", "No such file"),
            ("long", "larger than 4 MiB"),
            ("binary", "not valid UTF-8"),
        ];
        if cfg!(unix) {
            assert_eq!(read("in").as_deref(), Ok("mine/below/b"));
            refused.extend([
                ("out", "outside the scenario's directory"),
                ("up/secret", "outside the scenario's directory"),
            ]);
        }
        for (name, wanted) in refused {
            let error = read(name).expect_err(name);
            assert!(error.contains(wanted), "{name}: {error}");
        }
        fs::remove_dir_all(&place).expect("the directory is removed");
    }

    #[test]
    fn an_endless_input_is_rejected() {
        let error = read_text_from(std::io::repeat(b'a'), MAX_FILE_BYTES)
            .expect_err("the input is endless");
        assert_eq!(error, "file is larger than 16 MiB");
    }
}

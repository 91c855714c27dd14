//! The guard: a shell that cleans up external processes when this process exits.
//!
//! The shell reads from a pipe that only this process can write to. The pipe closes when the
//! process exits for any reason, including a panic or a signal. The shell then removes the
//! temporary directory and kills its process group, which contains all the external processes. It
//! also does this when a time limit expires.

use std::{
    io,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

/// The cleanup script. It ignores terminal signals so that it survives Ctrl-C.
const SCRIPT: &str = r#"
trap '' HUP INT QUIT TERM
end() { rm -rf -- "$1"; kill -KILL 0; }
(sleep "$2"; end "$1") &
read -r _
end "$1"
"#;

/// The process group and temporary directory for external processes.
#[derive(Debug)]
pub struct Guard {
    shell: Child,
    folder: PathBuf,
}

impl Guard {
    /// Starts the guard, which kills the process group after at most `limit`.
    pub fn start(limit: Duration) -> io::Result<Self> {
        let folder = std::env::temp_dir().join(format!("wavetank-real-{}", std::process::id()));
        let mut command = Command::new("/bin/sh");
        enter(&mut command, 0);
        let shell = command
            .args(["-c", SCRIPT, "guard"])
            .arg(&folder)
            .arg(limit.as_secs().to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        std::fs::create_dir(&folder)?;
        Ok(Self { shell, folder })
    }

    /// Returns a command that runs in the guarded process group, along with its children.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        enter(&mut command, self.shell.id().cast_signed());
        command.stdin(Stdio::null());
        command
    }

    /// Returns the temporary directory, which is removed on exit.
    pub fn folder(&self) -> &Path {
        &self.folder
    }
}

/// Sets a command's process group. A `group` of 0 creates a new one.
fn enter(command: &mut Command, group: i32) {
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, group);
    // Non-Unix systems have no `/bin/sh`, so the guard never starts there.
    #[cfg(not(unix))]
    let _ = (command, group);
}

impl Drop for Guard {
    fn drop(&mut self) {
        drop(self.shell.stdin.take());
        // The shell kills itself along with the group, so its exit status is meaningless.
        let _ = self.shell.wait();
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn dropping_the_guard_kills_processes_and_removes_the_directory() {
        let guard = Guard::start(Duration::from_secs(60)).expect("a shell starts");
        let folder = guard.folder().to_owned();
        std::fs::write(folder.join("file"), "x").expect("the folder can be written");
        let mut sleeper =
            guard.command(Path::new("sleep")).arg("60").spawn().expect("sleep starts");
        drop(guard);
        // A process that a signal killed has no exit code.
        assert_eq!(sleeper.wait().expect("an exit status").code(), None);
        assert!(!folder.exists());
    }
}

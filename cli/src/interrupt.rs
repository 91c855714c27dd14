//! Handles SIGINT (Ctrl-C) and SIGTERM. After the first signal, Wavetank reports the runs that have
//! finished. A second signal exits immediately. `serve` also handles SIGHUP.

use std::sync::{Arc, OnceLock, atomic::AtomicBool};

use signal_hook::{
    consts::{SIGINT, SIGTERM},
    flag,
};

/// Whether a signal was received.
static STOP: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Installs the signal handlers and returns a flag that the first signal sets. If a handler cannot
/// be installed, the signal terminates the process as usual.
pub fn listen() -> &'static AtomicBool {
    STOP.get_or_init(|| {
        let stop = Arc::new(AtomicBool::new(false));
        for signal in [SIGINT, SIGTERM] {
            // Handlers run in registration order, so the signal that sets the flag does not also
            // terminate the process.
            let _ = flag::register_conditional_shutdown(signal, 130, stop.clone());
            let _ = flag::register(signal, stop.clone());
        }
        stop
    })
}

/// Like [`listen`], but SIGHUP also sets the flag, unless `nohup` started the process. SIGHUP never
/// exits immediately, because closing a terminal can send it twice.
pub fn listen_with_hangup() -> &'static AtomicBool {
    let stop = listen();
    #[cfg(unix)]
    if let Some(stop) = STOP.get().filter(|_| !is_ignored(signal_hook::consts::SIGHUP)) {
        let _ = flag::register(signal_hook::consts::SIGHUP, stop.clone());
    }
    stop
}

/// Returns whether the process ignores a signal. Only Linux tells this without unsafe code.
#[cfg(unix)]
fn is_ignored(signal: i32) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal - 1) & 1 == 1)
}

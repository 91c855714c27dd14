//! Handles SIGINT (Ctrl-C) and SIGTERM. After the first signal, Wavetank reports the runs that have
//! finished. A second signal exits immediately.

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

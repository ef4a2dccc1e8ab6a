//! Catches Ctrl-C during a sweep or a hunt, so that the finished trials are still summarised.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use std::{io, io::Write, thread};

use tokio::signal::unix::{SignalKind, signal};

use super::exit::Exit;

/// Signals within this time count as one. timeout(1) sends its signal to the process, and then again to its group.
const SAME_SIGNAL: Duration = Duration::from_millis(500);

/// A flag that is set when Ctrl-C is pressed.
#[derive(Clone, Default)]
pub(super) struct Interrupt {
    /// When the first signal arrived.
    pressed: Arc<OnceLock<Instant>>,
    /// True if the next signal exits immediately.
    is_fatal: Arc<AtomicBool>,
}

impl Interrupt {
    /// Installs handlers for SIGINT and for `others`. The first signal sets the flag; a second one exits immediately.
    #[allow(clippy::disallowed_methods, reason = "the process's own signals, outside any trial")]
    pub(crate) fn listen(others: &[SignalKind]) -> Self {
        let interrupt = Interrupt::default();
        for kind in others.iter().copied().chain([SignalKind::interrupt()]) {
            let interrupt = interrupt.clone();
            thread::spawn(move || {
                let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build()
                else {
                    return;
                };
                runtime.block_on(async {
                    let Ok(mut signals) = signal(kind) else { return };
                    while signals.recv().await.is_some() {
                        if interrupt.on_signal(Instant::now()) {
                            let _ = writeln!(io::stderr(), "\nINTERRUPTED");
                            std::process::exit(i32::from(Exit::Interrupted.code()));
                        }
                    }
                });
            });
        }
        interrupt
    }

    /// Returns true if the process has to exit at once.
    fn on_signal(&self, now: Instant) -> bool {
        let is_fatal = self.is_fatal.load(Ordering::Relaxed) && !self.is_pressed();
        let first = *self.pressed.get_or_init(|| now);
        is_fatal || now >= first + SAME_SIGNAL
    }

    /// Returns whether a signal arrived. From now on, the next signal exits immediately.
    pub(crate) fn finish(&self) -> bool {
        self.is_fatal.store(true, Ordering::Relaxed);
        self.is_pressed()
    }

    pub(crate) fn is_pressed(&self) -> bool {
        self.pressed.get().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "only the differences matter")]
    fn a_signal_that_arrives_twice_leaves_time_for_the_report() {
        let (interrupt, start) = (Interrupt::default(), Instant::now());
        assert!(!interrupt.on_signal(start) && interrupt.finish());
        assert!(!interrupt.on_signal(start + Duration::from_millis(5)));
        assert!(interrupt.on_signal(start + Duration::from_secs(1)));
    }
}

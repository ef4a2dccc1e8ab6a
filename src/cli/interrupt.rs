//! Catches Ctrl-C during a sweep or a hunt, so that the finished trials are still summarised.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, io::Write, thread};

use tokio::signal::unix::{SignalKind, signal};

use super::exit::Exit;

/// A flag that is set when Ctrl-C is pressed.
#[derive(Clone, Default)]
pub(super) struct Interrupt {
    pressed: Arc<AtomicBool>,
    /// True if the next signal exits immediately.
    is_fatal: Arc<AtomicBool>,
}

impl Interrupt {
    /// Installs handlers for SIGINT and for `others`. The first signal sets the flag; a second one exits immediately.
    #[allow(clippy::disallowed_methods, reason = "the process's own signals, outside any trial")]
    pub(crate) fn listen(others: &[SignalKind]) -> Self {
        let interrupt = Interrupt::default();
        for kind in others.iter().copied().chain([SignalKind::interrupt()]) {
            let Interrupt { pressed, is_fatal } = interrupt.clone();
            thread::spawn(move || {
                let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build()
                else {
                    return;
                };
                runtime.block_on(async {
                    let Ok(mut signals) = signal(kind) else { return };
                    while signals.recv().await.is_some() {
                        if pressed.swap(true, Ordering::Relaxed) || is_fatal.load(Ordering::Relaxed)
                        {
                            let _ = writeln!(io::stderr(), "\nINTERRUPTED");
                            std::process::exit(i32::from(Exit::Interrupted.code()));
                        }
                    }
                });
            });
        }
        interrupt
    }

    /// Returns whether a signal arrived. From now on, the next signal exits immediately.
    pub(crate) fn finish(&self) -> bool {
        self.is_fatal.store(true, Ordering::Relaxed);
        self.is_pressed()
    }

    pub(crate) fn is_pressed(&self) -> bool {
        self.pressed.load(Ordering::Relaxed)
    }
}

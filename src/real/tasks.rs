//! Tasks on the caller's tokio runtime.
// Clippy's ban on tokio's `spawn` directs everyone else to this file.
#![allow(clippy::disallowed_methods)]

use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll};
use std::{panic::AssertUnwindSafe, pin::Pin};

use retrial_env::{BoxFuture, Tasks};
use tokio::sync::Semaphore;

/// Limits CPU-bound work to one job per core; more would only use more memory.
static PROCESSORS: LazyLock<Semaphore> = LazyLock::new(|| {
    let count = std::thread::available_parallelism().map_or(1, std::num::NonZeroUsize::get);
    Semaphore::new(count)
});

/// Terminates the process after a panic in the named task. The panic message has already been printed.
pub(crate) type OnPanic = Arc<dyn Fn(&'static str) + Send + Sync>;

pub(super) struct RealTasks {
    pub on_panic: OnPanic,
}

impl Tasks for RealTasks {
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) {
        let on_panic = self.on_panic.clone();
        tokio::task::spawn(PanicReporter { name, future, on_panic });
    }

    fn compute(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        let on_panic = self.on_panic.clone();
        Box::pin(async move {
            let _processor = PROCESSORS.acquire().await;
            if tokio::task::spawn_blocking(work).await.is_err() {
                on_panic("compute");
            }
        })
    }
}

/// Reports a task's panic. tokio would store it in the join handle, which nothing here awaits.
struct PanicReporter {
    name: &'static str,
    future: BoxFuture<'static, ()>,
    on_panic: OnPanic,
}

impl Future for PanicReporter {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let future = &mut self.future;
        match std::panic::catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(poll) => poll,
            Err(_) => {
                (self.on_panic)(self.name);
                Poll::Ready(())
            }
        }
    }
}

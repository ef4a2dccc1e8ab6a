//! Measures the CPU time that this process spends supervising a program: start-up, intercepted calls and teardown.
//!
//! `RETRIAL_LOG=retrial_kernel::meter=debug` logs it when the program exits or is killed.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};
use tracing::Level;

/// A future whose polls and whose drop are measured.
struct Metered<F> {
    /// `None` once it is dropped.
    future: Option<Pin<Box<F>>>,
    spent: Duration,
}

/// Runs the future, and measures it if debug logging is enabled.
pub(crate) async fn metered<F: Future>(future: F) -> F::Output {
    let future = Box::pin(future);
    if !tracing::enabled!(Level::DEBUG) {
        return future.await;
    }
    Metered { future: Some(future), spent: Duration::ZERO }.await
}

/// Returns the CPU time of this thread.
fn cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

impl<F: Future> Future for Metered<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let before = cpu_time();
        let result = self.future.as_mut().expect("it is not dropped yet").as_mut().poll(context);
        self.spent += cpu_time() - before;
        result
    }
}

impl<F> Drop for Metered<F> {
    fn drop(&mut self) {
        let before = cpu_time();
        self.future = None;
        self.spent += cpu_time() - before;
        tracing::debug!(cpu_seconds = self.spent.as_secs_f64(), "supervised a program");
    }
}

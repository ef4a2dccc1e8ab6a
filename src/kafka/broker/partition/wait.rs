//! Requests that wait until something happens to partitions.

use crate::prelude::*;
use crate::{
    context::Context,
    partition::partition::Partition,
    runtime::{timers::TimerKey, waiters::Waiter},
};

/// The wait of a request, which a timer wakes at its deadline.
pub(crate) struct Wait<'a> {
    context: &'a Context,
    pub waiter: Arc<Waiter>,
    deadline: Instant,
    timer: TimerKey,
}

impl<'a> Wait<'a> {
    pub(crate) fn begin(context: &'a Context, timeout: Duration) -> Self {
        let waiter = Waiter::new(context.now());
        let deadline = context.now() + timeout;
        let alarm = Arc::clone(&waiter);
        let timer = context.timers.schedule(deadline, move || alarm.wake());
        Wait { context, waiter, deadline, timer }
    }

    /// Waits until the request is woken, or the node stops.
    pub(crate) async fn woken(&self) {
        tokio::select! {
            biased;
            () = self.waiter.wait() => {}
            () = self.context.shutdown.wait() => {}
        }
    }

    /// True if the request must be answered now.
    pub(crate) fn is_over(&self) -> bool {
        self.context.shutdown.is_stopping() || self.context.now() >= self.deadline
    }

    pub(crate) fn end(self) {
        self.context.timers.cancel(self.timer);
    }
}

/// Waits until `is_done`, for `timeout` at most.
///
/// It asks again whenever the high watermark, the low watermark or the role of one of the partitions may have changed.
pub(crate) async fn wait_on(
    context: &Context,
    timeout: Duration,
    partitions: &[impl AsRef<Partition>],
    mut is_done: impl FnMut() -> bool,
) {
    if partitions.is_empty() || is_done() {
        return;
    }
    let wait = Wait::begin(context, timeout);
    loop {
        for partition in partitions {
            partition.as_ref().waiters.add(&wait.waiter);
        }
        // A change before the waiter was added did not wake the request.
        if is_done() || wait.is_over() {
            return wait.end();
        }
        wait.woken().await;
    }
}

//! Cooperative yielding.

use std::{future::poll_fn, task::Poll};

/// Yields once, so that the thread's other tasks can run.
pub(crate) async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if has_yielded {
            return Poll::Ready(());
        }
        has_yielded = true;
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

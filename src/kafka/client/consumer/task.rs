//! The consumer's background task, and the lock that it shares with the application's calls.

use std::{sync::MutexGuard, task::Context};

use super::core::{Core, Lifecycle};
use crate::{network::LazyTimer, prelude::*};

pub(super) struct Shared {
    pub(super) clock: Arc<dyn Clock>,
    core: Lock<Core>,
}

impl Shared {
    /// Locks the state and updates its cached time.
    pub(super) fn lock(&self) -> MutexGuard<'_, Core> {
        let mut core = self.core.lock();
        core.cx.now = self.clock.now();
        core
    }
}

/// Starts the consumer's one task: network, heartbeats and commits that wait for the coordinator.
pub(super) fn spawn(env: &Env, core: Core) -> Arc<Shared> {
    let shared = Arc::new(Shared { clock: env.clock.clone(), core: Lock::new(core) });
    let mut timer = LazyTimer::new(env.clock.clone());
    let task = shared.clone();
    env.tasks.spawn("consumer", Box::pin(poll_fn(move |cx| poll(&task, &mut timer, cx))));
    shared
}

fn poll(shared: &Shared, timer: &mut LazyTimer, cx: &mut Context<'_>) -> Poll<()> {
    loop {
        let mut core = shared.lock();
        core.cx.set_task(cx.waker());
        if core.lifecycle == Lifecycle::Closed {
            return Poll::Ready(());
        }
        let deadline = core.run_once(cx);
        if timer.poll_until(cx, deadline).is_pending() {
            return Poll::Pending;
        }
    }
}

//! The application's tasks that wait for the producer.

use crate::prelude::*;

/// Tasks that are blocked on metadata, memory, a transaction or `close`. Every change wakes all of them, and each
/// rechecks its condition.
#[derive(Default)]
pub(crate) struct Waiters(Vec<Waker>);

impl Waiters {
    pub(crate) fn add(&mut self, waker: &Waker) {
        if !self.0.iter().any(|known| known.will_wake(waker)) {
            self.0.push(waker.clone());
        }
    }

    pub(crate) fn wake(&mut self) {
        self.0.drain(..).for_each(Waker::wake);
    }
}

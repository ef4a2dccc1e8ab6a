//! A mutex that ignores poisoning.
//!
//! A panic terminates the node: a trial drops the node's futures, and `serve` exits. A poisoned lock must not cause a
//! second panic during that teardown.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// A [`Mutex`] whose `lock` cannot fail.
#[derive(Default, Debug)]
pub struct Lock<T>(Mutex<T>);

impl<T> Lock<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> Self {
        Lock(Mutex::new(value))
    }

    /// Acquires the lock. This blocks the thread, so do not hold the guard across an `.await`.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Consumes the lock and returns the value.
    pub fn into_inner(self) -> T {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

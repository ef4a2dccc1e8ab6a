//! Spawning concurrent tasks.

use super::BoxFuture;

/// Runs the tasks of one node.
pub trait Tasks: Send + Sync {
    /// Runs `future` until it completes or its node stops. A panic in it is a bug and terminates the node. `name` is
    /// used in logs.
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>);

    /// Runs CPU-bound work off the executor, so that it does not delay other tasks, and completes when the work is
    /// done. In the simulation it takes no virtual time.
    fn compute(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()>;
}

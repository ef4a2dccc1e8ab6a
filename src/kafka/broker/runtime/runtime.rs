//! A node's clock, disk, network and tasks, with its timers and disk queue.

use std::{fmt::Display, sync::Arc, time::Duration};

use retrial_env::{BoxFuture, Clock, Disk, Env, Instant, Network, Tasks, WallTime};
use tokio::sync::oneshot;

use crate::runtime::{
    disk_queue::DiskQueue,
    shutdown::{Failure, Shutdown},
    timers::Timers,
};

/// One node's environment, with its timers and disk queue.
pub struct Runtime {
    pub clock: Arc<dyn Clock>,
    pub disk: Arc<dyn Disk>,
    pub network: Arc<dyn Network>,
    pub tasks: Arc<dyn Tasks>,
    pub shutdown: Shutdown,
    pub timers: Timers,
    pub disk_queue: DiskQueue,
}

impl Runtime {
    pub fn new(env: &Env, shutdown: Shutdown) -> Self {
        let Env { clock, disk, network, tasks, .. } = env.clone();
        Runtime {
            clock,
            disk,
            network,
            tasks,
            shutdown,
            timers: Timers::default(),
            disk_queue: DiskQueue::default(),
        }
    }

    /// Starts the two tasks that run the jobs of the timers and of the disk queue.
    pub fn start(self: &Arc<Self>) {
        let runtime = Arc::clone(self);
        let timers = async move { runtime.timers.run(&*runtime.clock, &runtime.shutdown).await };
        self.tasks.spawn("timers", Box::pin(timers));
        let runtime = Arc::clone(self);
        let disk_queue = async move { runtime.disk_queue.run(&runtime.shutdown).await };
        self.tasks.spawn("disk-queue", Box::pin(disk_queue));
    }

    /// Returns the monotonic time, for deadlines.
    pub fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Returns the wall-clock time, for timestamps. It can jump.
    pub fn wall_time(&self) -> WallTime {
        self.clock.wall_time()
    }

    pub fn sleep(&self, pause: Duration) -> BoxFuture<'static, ()> {
        self.clock.sleep_until(self.now() + pause)
    }

    /// Runs CPU-heavy work without blocking other tasks.
    pub async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, receiver) = oneshot::channel();
        self.tasks.compute(Box::new(move || drop(sender.send(work())))).await;
        receiver.await.expect("compute runs the closure to completion")
    }

    /// Pushes the job onto the disk queue at that time.
    pub fn push_at(self: &Arc<Self>, at: Instant, job: impl Future<Output = ()> + Send + 'static) {
        let runtime = Arc::clone(self);
        self.timers.schedule(at, move || runtime.disk_queue.push(job));
    }

    /// Stops the node because of a storage error, as Kafka does when its only log directory fails.
    pub fn fail(&self, error: &dyn Display) {
        self.shutdown.fail(Failure::Storage(error.to_string()));
    }

    /// Stops the node because it cannot join its cluster.
    pub fn fail_to_start(&self, reason: impl Into<String>) {
        self.shutdown.fail(Failure::Start(reason.into()));
    }
}

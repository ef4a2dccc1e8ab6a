//! A queue of jobs that wait for the disk, and the task that runs them.
//!
//! Timers push jobs and never wait for them, so a slow disk delays no timer. Foreground jobs, which a request may
//! depend on, have priority. Background jobs run one at a time, interleaved with them.

use crate::{prelude::*, runtime::shutdown::Shutdown};

type Job = BoxFuture<'static, ()>;

/// The jobs that wait for the disk.
#[derive(Default)]
pub struct DiskQueue {
    queue: Lock<Queue>,
    more: Notify,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    background: VecDeque<Job>,
    /// The task has stopped, and new jobs are dropped.
    is_closed: bool,
}

impl DiskQueue {
    pub(crate) fn push(&self, job: impl Future<Output = ()> + Send + 'static) {
        self.put(Box::pin(job), |queue| &mut queue.jobs);
    }

    pub(crate) fn push_background(&self, job: impl Future<Output = ()> + Send + 'static) {
        self.put(Box::pin(job), |queue| &mut queue.background);
    }

    fn put(&self, job: Job, into: fn(&mut Queue) -> &mut VecDeque<Job>) {
        let mut queue = self.queue.lock();
        if !queue.is_closed {
            into(&mut queue).push_back(job);
            drop(queue);
            self.more.notify_one();
        }
    }

    /// Runs jobs until the node stops. The current foreground job is then completed, but a background job is cancelled.
    pub(crate) async fn run(&self, shutdown: &Shutdown) {
        let _closing = Closing(self);
        let mut background: Option<Job> = None;
        while !shutdown.is_stopping() {
            let next = self.queue.lock().jobs.pop_front();
            if let Some(mut job) = next {
                // Keep polling the background job: it may hold a lock that this job needs, such as the checkpoints'.
                loop {
                    tokio::select! {
                        biased;
                        () = &mut job => break,
                        () = finished(&mut background) => background = None,
                    }
                }
                continue;
            }
            if background.is_none() {
                background = self.queue.lock().background.pop_front();
            }
            tokio::select! {
                biased;
                () = shutdown.wait() => return,
                () = self.more.notified() => {}
                () = finished(&mut background) => background = None,
            }
        }
    }
}

/// Waits for the job; pends forever if there is none.
async fn finished(job: &mut Option<Job>) {
    match job {
        Some(job) => job.await,
        None => std::future::pending().await,
    }
}

/// Drops the remaining jobs when the task ends. They hold components that hold the queue, a reference cycle.
struct Closing<'a>(&'a DiskQueue);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        let mut queue = self.0.queue.lock();
        queue.is_closed = true;
        let jobs = std::mem::take(&mut queue.jobs);
        let background = std::mem::take(&mut queue.background);
        // Release the lock first: dropping a job can run destructors that use the queue.
        drop(queue);
        drop((jobs, background));
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    #[test]
    fn jobs_go_before_background_jobs_and_are_dropped_when_the_node_stops() {
        let queue = Arc::new(DiskQueue::default());
        let shutdown = Shutdown::new(|_| {});
        let disk = Arc::new(Notify::new());
        let part = Arc::new(());
        let job = |waits: bool| {
            let disk = Arc::clone(&disk);
            let part = Arc::clone(&part);
            async move {
                if waits {
                    disk.notified().await;
                }
                drop(part);
            }
        };
        queue.push_background(job(true));
        queue.push_background(job(false));
        queue.push(job(false));
        let mut run = Box::pin(queue.run(&shutdown));
        let mut poll = || run.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        assert!(poll().is_pending());
        assert_eq!(Arc::strong_count(&part), 3, "the background jobs are left");
        shutdown.begin();
        assert!(poll().is_ready());
        drop(run);
        assert_eq!(Arc::strong_count(&part), 1);
        queue.push(job(false));
        assert_eq!(Arc::strong_count(&part), 1);
    }
}

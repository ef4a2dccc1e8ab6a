//! Models the kafkajs `Runner`, in which the library owns the loop and calls the application's handler.
//!
//! After each record it sends a heartbeat if one is due, and commits according to `autoCommitInterval` or
//! `autoCommitThreshold`. It commits after each batch. If the handler fails, it commits the preceding records, backs
//! off, and refetches the rest. After repeated failures it leaves the group and rejoins.

use std::time::Duration;

use retrial_client::ClientError;
use retrial_machines::Exit;
use retrial_plan::OnError;

use super::{Next, Run};
use crate::workload::handle::Thrown;

/// From `retry/defaults.js`: the number of retries before the consumer restarts, and the initial backoff, which
/// doubles.
const RETRIES: u32 = 5;
const INITIAL_BACKOFF: Duration = Duration::from_millis(300);

/// How the handler gets the records.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Handling {
    /// `eachMessage`: one by one. Each is done when the handler returns.
    Each,
    /// `eachMessage`, with a handler that commits each record itself.
    EachCommitted,
    /// `eachBatch`: all at once, and all are done when the handler returns.
    Batch,
}

impl Run {
    pub(super) async fn call_handler(&mut self, handling: Handling) -> Next {
        for record in std::mem::take(&mut self.batch) {
            if handling != Handling::Batch && self.app.control.is_stopping() {
                return Next::Step;
            }
            if self.handler.handle(&record, self.sending.as_mut()).await == Err(Thrown) {
                match self.app.app.on_error {
                    OnError::Skip | OnError::Release | OnError::Reject => {}
                    OnError::Retry | OnError::PollAgain => return self.try_later().await,
                    OnError::Crash => return Next::End(Exit::Died),
                    OnError::Close => return Next::Close,
                    OnError::Abort | OnError::AbortWithoutRewind => return Next::Abort,
                }
            }
            self.committed.1 += 1;
            if handling == Handling::Batch {
                continue;
            }
            let done = [(record.partition.clone(), record.offset + 1)].into();
            if handling == Handling::EachCommitted {
                let committed = self.commit(Some(done)).await;
                if !matches!(committed, Next::Step) {
                    return committed;
                }
            } else {
                self.consumer.store_offsets(done);
            }
            if let Err(error) = self.between_records().await {
                return self.on_interrupted(&error).await;
            }
        }
        self.flush_output().await;
        self.end_batch().await
    }

    async fn between_records(&mut self) -> Result<(), ClientError> {
        self.consumer.heartbeat().await?;
        self.consumer.auto_commit_if_due().await
    }

    /// Counts the whole batch as done, commits it and sends a heartbeat.
    pub(super) async fn end_batch(&mut self) -> Next {
        self.consumer.store_offsets(self.next.clone());
        let committed = self.consumer.auto_commit().await;
        let ended = match committed {
            Ok(()) => self.consumer.heartbeat().await,
            Err(error) => Err(error),
        };
        match ended {
            Ok(()) => Next::Step,
            Err(error) => self.on_interrupted(&error).await,
        }
    }

    /// Drops the rest of the batch. The next poll rejoins the group, or fetches from the first unprocessed record.
    async fn on_interrupted(&mut self, error: &ClientError) -> Next {
        if *error == ClientError::RebalanceInProgress {
            self.retries = 0;
            return Next::PollAgain;
        }
        self.app.recorder.error(error);
        self.try_later().await
    }

    async fn try_later(&mut self) -> Next {
        // If the commit fails, the retry covers that too.
        let _ = self.consumer.auto_commit().await;
        self.consumer.rewind_to_stored();
        let clock = self.handler.clock.clone();
        let pause = clock.sleep_until(clock.now() + INITIAL_BACKOFF * 2_u32.pow(self.retries));
        if self.retries < RETRIES {
            pause.await;
            self.retries += 1;
            return Next::PollAgain;
        }
        self.retries = 0;
        let left = self.consumer.unsubscribe().await;
        pause.await;
        let joined = match left {
            Ok(()) => self.subscribe().await,
            Err(error) => Err(error),
        };
        match joined {
            Ok(()) => Next::PollAgain,
            Err(error) => self.on_error(&error).await,
        }
    }
}

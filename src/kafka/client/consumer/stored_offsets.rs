//! Calls for applications that mark records as processed themselves: librdkafka's `store_offsets()`, and the kafkajs
//! consume loop, which calls a handler per record and heartbeats and commits in between.

use retrial_config::LateStoredOffsets;

use super::{api::Consumer, core::Protocol, request::CommitCause};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    observer::OffsetsByPartition,
};

impl Consumer {
    /// Marks the records before these offsets as processed, so that the next commit covers them. Partitions that are no
    /// longer assigned are ignored, unless `late-stored-offsets` says otherwise.
    pub fn store_offsets(&mut self, offsets: OffsetsByPartition) {
        let mut core = self.shared.lock();
        for (partition, offset) in offsets {
            core.cx.subscription.set_consumed(&partition, offset.into());
            if core.cx.config.policy.late_stored_offsets == LateStoredOffsets::Kept {
                core.cx.subscription.keep_if_revoked(partition, offset.into());
            }
        }
    }

    /// Rewinds the positions to the first unprocessed records, as kafkajs does after an error.
    pub fn rewind_to_stored(&mut self) {
        let cx = &mut self.shared.lock().cx;
        for (partition, offset) in cx.subscription.rewind_to_consumed() {
            cx.events.emit(|| ClientEvent::PositionSet {
                partition,
                offset,
                why: PositionReason::Unhandled,
            });
        }
    }

    /// Sends a heartbeat if `heartbeat.interval.ms` has elapsed since the last one, and waits for the response. This is
    /// for kafkajs, which sends none in the background.
    ///
    /// # Errors
    /// `RebalanceInProgress` if the member must rejoin, which the next poll does. `Timeout` if no response arrives.
    pub async fn heartbeat(&mut self) -> Result<()> {
        let deadline = self.api_deadline();
        let completed = self.until(deadline, "sending a heartbeat", |core| {
            let (group, cx) = core.group()?;
            let Protocol::Classic(membership, _) = &group.protocol else {
                return Poll::Ready(Ok(()));
            };
            if membership.needs_rejoin() {
                return Poll::Ready(Err(ClientError::RebalanceInProgress));
            }
            if membership.is_heartbeat_pending(cx) { Poll::Pending } else { Poll::Ready(Ok(())) }
        });
        completed.await
    }

    /// Commits the processed records if kafkajs would do so in the middle of a batch, because of `autoCommitInterval`
    /// or `autoCommitThreshold`.
    ///
    /// # Errors
    /// As [`Consumer::commit_sync`].
    pub async fn auto_commit_if_due(&mut self) -> Result<()> {
        let is_due = self.shared.lock().is_auto_commit_due();
        if is_due { self.auto_commit().await } else { Ok(()) }
    }

    /// Commits the processed records if auto-commit is on, as kafkajs does after each batch.
    ///
    /// # Errors
    /// As [`Consumer::commit_sync`].
    pub async fn auto_commit(&mut self) -> Result<()> {
        if !self.shared.lock().cx.config.enable_auto_commit {
            return Ok(());
        }
        let deadline = self.api_deadline();
        self.commit_until(None, CommitCause::Interval, deadline).await
    }
}

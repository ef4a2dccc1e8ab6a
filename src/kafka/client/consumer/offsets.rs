//! The consumer's offset API: committed offsets, log start and end offsets, positions, seeking and pausing.

use super::{
    api::Consumer,
    positions::{EARLIEST, LATEST, retries_offset_fetch, send_list_offsets, send_offset_fetch},
    subscription::ResetStrategy,
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    observer::OffsetsByPartition,
};

impl Consumer {
    /// Returns the committed offsets of these partitions; `None` for a partition without one.
    ///
    /// # Errors
    /// `InvalidGroupId` without `group.id`; `Timeout`; `Wakeup`; or a non-retriable error from the coordinator.
    pub async fn committed(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<SortedMap<TopicPartition, Option<Offset>>> {
        let deadline = self.api_deadline();
        let what = "fetching committed offsets";
        let mut attempts = 0;
        loop {
            self.await_coordinator(deadline, what).await?;
            let requested = {
                let mut core = self.shared.lock();
                let (group, cx) = core.group()?;
                send_offset_fetch(cx, &mut group.coordinator, partitions)?
            };
            let Some(response) = requested else { continue };
            match self.receive(response, deadline, what).await {
                Ok(known) => {
                    let offsets = known.into_iter().map(|(partition, position)| {
                        (partition, position.map(|position| position.offset))
                    });
                    return Ok(offsets.collect());
                }
                Err(error) if retries_offset_fetch(&self.shared.lock().cx, &error) => {}
                Err(error) => return Err(error),
            }
            self.back_off(attempts, deadline, what).await?;
            attempts += 1;
        }
    }

    /// Returns the log start offsets.
    pub async fn beginning_offsets(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<OffsetsByPartition> {
        self.list_offsets(partitions, EARLIEST).await
    }

    /// Returns the high watermarks or, with `read_committed`, the last stable offsets.
    pub async fn end_offsets(
        &mut self,
        partitions: &[TopicPartition],
    ) -> Result<OffsetsByPartition> {
        self.list_offsets(partitions, LATEST).await
    }

    /// Returns, per partition, the offset of the first record whose timestamp is at or after `since`. Partitions
    /// without such a record are omitted.
    pub async fn offsets_for_time(
        &mut self,
        partitions: &[TopicPartition],
        since: Timestamp,
    ) -> Result<OffsetsByPartition> {
        let mut offsets = self.list_offsets(partitions, since.0).await?;
        offsets.retain(|_, offset| offset.0 >= 0);
        Ok(offsets)
    }

    async fn list_offsets(
        &mut self,
        partitions: &[TopicPartition],
        timestamp: i64,
    ) -> Result<OffsetsByPartition> {
        let deadline = self.api_deadline();
        let what = "getting offsets by times";
        let mut missing = partitions.to_vec();
        let mut found = OffsetsByPartition::new();
        while !missing.is_empty() {
            let (responses, unsent) =
                send_list_offsets(&mut self.shared.lock().cx, &missing, timestamp);
            missing = unsent;
            for (response, requested) in responses {
                match self.receive(response, deadline, what).await {
                    Ok(known) => {
                        found.extend(known.into_iter().filter_map(|(partition, position)| {
                            Some((partition, position?.offset))
                        }));
                    }
                    Err(error) if error.is_retriable() => missing.extend(requested),
                    Err(error) => return Err(error),
                }
            }
            if !missing.is_empty() {
                self.back_off(0, deadline, what).await?;
            }
        }
        Ok(found)
    }

    /// Returns the offset of the next record that a poll will return from the partition, looking it up if necessary.
    ///
    /// # Errors
    /// `IllegalState` if the partition is not assigned; otherwise as [`Consumer::poll`], or `Timeout`.
    pub async fn position(&mut self, partition: &TopicPartition) -> Result<Offset> {
        if !self.shared.lock().cx.subscription.is_assigned(partition) {
            return Err(ClientError::IllegalState(
                "you can only check the position for partitions assigned to this consumer".into(),
            ));
        }
        let deadline = self.api_deadline();
        let position = self.until(deadline, "determining the position", |core| {
            if let Some(position) = core.cx.subscription.position(partition) {
                return Poll::Ready(Ok(position));
            }
            core.update_positions()?;
            Poll::Pending
        });
        position.await
    }

    /// Moves the position to `offset`. The committed offset does not change until the next commit.
    ///
    /// # Errors
    /// `IllegalArgument` for a negative offset; `IllegalState` if the partition is not assigned.
    pub fn seek(&mut self, partition: &TopicPartition, offset: Offset) -> Result<()> {
        if offset.0 < 0 {
            return Err(ClientError::IllegalArgument(
                "seek offset must not be a negative number".into(),
            ));
        }
        self.shared.lock().cx.subscription.seek(partition, offset)
    }

    /// Seeks to the log start offset, which the next poll looks up. An empty slice means all assigned partitions.
    pub fn seek_to_beginning(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.request_resets(partitions, ResetStrategy::Earliest)
    }

    /// Seeks to the end of the log, which the next poll looks up. An empty slice means all assigned partitions.
    pub fn seek_to_end(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.request_resets(partitions, ResetStrategy::Latest)
    }

    fn request_resets(
        &mut self,
        partitions: &[TopicPartition],
        strategy: ResetStrategy,
    ) -> Result<()> {
        let mut core = self.shared.lock();
        let all =
            if partitions.is_empty() { core.cx.subscription.assignment() } else { Vec::new() };
        for partition in partitions.iter().chain(&all) {
            core.cx.subscription.request_reset(partition, strategy)?;
        }
        Ok(())
    }

    /// Stops returning records from these partitions until they are resumed; fetched records are kept.
    pub fn pause(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        let mut core = self.shared.lock();
        partitions.iter().try_for_each(|partition| core.cx.subscription.pause(partition))
    }

    /// Resumes fetching from paused partitions.
    pub fn resume(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        let mut core = self.shared.lock();
        partitions.iter().try_for_each(|partition| core.cx.subscription.resume(partition))
    }

    /// Returns the paused partitions.
    pub fn paused(&self) -> Vec<TopicPartition> {
        self.shared.lock().cx.subscription.paused()
    }

    /// Returns the assigned partitions, sorted. Empty before the first polls of a subscription.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.shared.lock().cx.subscription.assignment()
    }

    /// Returns the distance, in offsets, from the position to the last known end offset (as in
    /// [`Consumer::end_offsets`]).
    pub fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        self.shared.lock().cx.subscription.lag(partition)
    }

    /// Returns the member id and the generation; `None` without a group. Before the first join the id is empty and the
    /// generation is -1.
    pub fn membership(&self) -> Option<(MemberId, GenerationId)> {
        let mut core = self.shared.lock();
        let generation = core.group().ok()?.0.protocol.member().generation();
        Some((generation.member.clone(), generation.id))
    }
}

//! Which members may commit offsets and fetch them.

use super::group::{ConsumerGroup, Member};
use crate::prelude::*;

/// The first version of OffsetCommit that supports the consumer protocol's error codes.
const MEMBER_EPOCHS_SINCE: i16 = 9;

/// The identity that a commit request claims.
pub(crate) struct Committer<'a> {
    pub member: &'a str,
    pub is_static: bool,
    pub epoch: i32,
    pub api_version: i16,
    /// True if the offsets are part of a transaction.
    pub is_transactional: bool,
}

impl ConsumerGroup {
    /// Validates a commit of these partitions. A member that does not know its new epoch yet may still commit
    /// partitions that it already owned in the epoch it sends.
    pub(crate) fn check_commit(
        &self,
        by: &Committer<'_>,
        partitions: impl IntoIterator<Item = (Option<Uuid>, i32)>,
    ) -> Result<(), ResponseError> {
        let is_outside = by.epoch == -1 && by.member.is_empty() && !by.is_static;
        if by.epoch < 0 && self.members.is_empty() || by.is_transactional && is_outside {
            return Ok(());
        }
        let member = self.members.get(by.member).ok_or(ResponseError::UnknownMemberId)?;
        if !by.is_transactional
            && member.details.classic.is_none()
            && by.api_version < MEMBER_EPOCHS_SINCE
        {
            return Err(ResponseError::UnsupportedVersion);
        }
        let known = member.assignment.epoch;
        let is_valid = by.epoch == known
            || by.epoch < known
                && partitions.into_iter().all(|(topic, partition)| {
                    let since = topic.and_then(|topic| member.has_since(topic, partition));
                    since.is_some_and(|since| by.epoch >= since)
                });
        reached!(
            is_valid && by.epoch < known,
            "consumer groups: accepts an older epoch for partitions still owned"
        );
        if is_valid { Ok(()) } else { Err(member.stale()) }
    }

    /// Validates an OffsetFetch. Clients outside the group send no member id and a negative epoch.
    pub(crate) fn check_fetch(
        &self,
        member: Option<&str>,
        epoch: i32,
    ) -> Result<(), ResponseError> {
        if member.is_none() && epoch < 0 {
            return Ok(());
        }
        let member = self.members.get(member.unwrap_or_default());
        let member = member.ok_or(ResponseError::UnknownMemberId)?;
        if epoch == member.assignment.epoch { Ok(()) } else { Err(member.stale()) }
    }
}

impl Member {
    /// Returns the epoch in which the member was assigned a partition that it owns or is revoking.
    fn has_since(&self, topic: Uuid, partition: i32) -> Option<i32> {
        let both = [&self.assignment.assigned, &self.assignment.revoking];
        both.into_iter().find_map(|owned| owned.get(&topic)?.get(&partition).copied())
    }

    /// Returns the error for an epoch that is not the member's.
    fn stale(&self) -> ResponseError {
        match self.details.classic {
            Some(_) => ResponseError::IllegalGeneration,
            None => ResponseError::StaleMemberEpoch,
        }
    }
}

//! A consumer's membership, which a producer sends along with offsets.

use crate::prelude::*;

/// A consumer's group membership (`ConsumerGroupMetadata`). The group coordinator uses it to reject transactional
/// offsets from a stale generation (KIP-447).
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ConsumerGroupMetadata {
    pub group: GroupId,
    /// -1 without a membership.
    pub generation: GenerationId,
    /// Empty without a membership.
    pub member: MemberId,
    /// `group.instance.id`
    pub instance: Option<String>,
}

impl ConsumerGroupMetadata {
    /// Returns the metadata of an application that uses manual assignment. Its commits are not fenced by generation.
    pub fn without_membership(group: GroupId) -> Self {
        ConsumerGroupMetadata {
            group,
            generation: GenerationId(-1),
            member: MemberId::from(""),
            instance: None,
        }
    }
}

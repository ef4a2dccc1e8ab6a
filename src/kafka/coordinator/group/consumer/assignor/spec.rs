//! The input of an assignor: the members, and the partitions of their subscribed topics.

use crate::{prelude::*, records::consumer::Partitions};

/// A member as assignors see it.
#[derive(Clone, Debug)]
pub struct Subscriber<'a> {
    pub id: &'a MemberId,
    pub instance_id: Option<&'a str>,
    /// The member's subscribed topics, all of which exist.
    pub topics: SortedSet<Uuid>,
    /// The member's part of the last target assignment.
    pub target: Partitions,
}

/// The members and the partitions to assign.
#[derive(Clone, Debug)]
pub struct GroupSpec<'a> {
    /// Sorted by member id.
    pub subscribers: Vec<Subscriber<'a>>,
    /// The partition count of each subscribed topic.
    pub topics: SortedMap<Uuid, i32>,
    /// True if all members have the same subscription.
    pub is_homogeneous: bool,
}

/// Adds a partition.
pub(super) fn add_partition(partitions: &mut Partitions, topic: Uuid, partition: i32) {
    partitions.entry(topic).or_default().insert(partition);
}

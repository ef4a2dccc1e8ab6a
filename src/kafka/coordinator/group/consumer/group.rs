//! The state of one consumer group (`ConsumerGroup`), built by applying its records.

use std::fmt;

use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::prelude::*;
use crate::records::consumer::{
    Assignment, ConsumerRecord, GroupEpoch, MatchingTopics, MemberDetails, MemberState, Owned,
    Partitions, TargetEpoch,
};

/// The epoch of a member that is joining.
pub(super) const JOINING: i32 = 0;
/// The epoch of a member that leaves.
pub(super) const LEAVING: i32 = -1;
/// The epoch of a static member that leaves temporarily.
pub(super) const LEAVING_STATIC: i32 = -2;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ConsumerGroupState {
    Empty,
    /// There is no target assignment for the group's epoch yet.
    Assigning,
    /// Some members have not reached their target assignment yet.
    Reconciling,
    Stable,
}

impl fmt::Display for ConsumerGroupState {
    /// Writes Kafka's name of the state, which is that of the variant.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Member {
    pub id: MemberId,
    pub details: MemberDetails,
    pub assignment: Assignment,
}

/// One group. It is cheap to clone, because drafts share what they do not change.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct ConsumerGroup {
    pub id: GroupId,
    pub epoch: GroupEpoch,
    pub target: TargetEpoch,
    pub members: BTreeMap<MemberId, Arc<Member>>,
    pub targets: BTreeMap<MemberId, Arc<Partitions>>,
    /// By instance id.
    pub static_members: BTreeMap<StrBytes, MemberId>,
    /// The resolved regular expressions, with the topics that they match.
    pub patterns: BTreeMap<StrBytes, Arc<MatchingTopics>>,
    /// True if the log has the subscription metadata record that releases before 4.1 wrote.
    pub has_topics_record: bool,
}

impl Member {
    /// Creates a member with default details and no assignment.
    pub(crate) fn new(id: MemberId) -> Self {
        let details = MemberDetails {
            instance_id: None,
            rack_id: None,
            client_id: StrBytes::default(),
            client_host: StrBytes::default(),
            topics: SortedSet::new(),
            pattern: Some(StrBytes::default()),
            rebalance_timeout_ms: -1,
            assignor: None,
            classic: None,
        };
        let assignment = Assignment {
            epoch: JOINING,
            previous_epoch: -1,
            progress: MemberState::Stable,
            assigned: Owned::new(),
            revoking: Owned::new(),
        };
        Member { id, details, assignment }
    }

    /// Returns the member's regular expression, if it has one.
    pub(crate) fn pattern(&self) -> Option<&StrBytes> {
        self.details.pattern.as_ref().filter(|pattern| !pattern.is_empty())
    }

    /// True if the member is fully reconciled to the target assignment of this epoch.
    pub(crate) fn has_reached(&self, epoch: i32) -> bool {
        self.assignment.progress == MemberState::Stable && self.assignment.epoch == epoch
    }

    fn holds(&self, topic: Uuid, partition: i32) -> bool {
        let has = |owned: &Owned| owned.get(&topic).is_some_and(|it| it.contains_key(&partition));
        has(&self.assignment.assigned) || has(&self.assignment.revoking)
    }
}

impl ConsumerGroup {
    pub(crate) fn new(id: GroupId) -> Self {
        ConsumerGroup {
            id,
            // Members in epoch 0 are joining, so no assignment may have that epoch.
            epoch: GroupEpoch { epoch: 1, topics_hash: 0 },
            target: TargetEpoch { epoch: 0, made_at: Timestamp(0) },
            members: BTreeMap::new(),
            targets: BTreeMap::new(),
            static_members: BTreeMap::new(),
            patterns: BTreeMap::new(),
            has_topics_record: false,
        }
    }

    /// Applies a record. The coordinator handles the tombstone of the group itself.
    pub(crate) fn apply(&mut self, record: &ConsumerRecord) {
        match record {
            ConsumerRecord::Group(value) => self.epoch = value.unwrap_or_default(),
            ConsumerRecord::Topics(value) => self.has_topics_record = value.is_some(),
            ConsumerRecord::Member(id, Some(details)) => {
                self.forget_instance(id);
                if let Some(instance) = &details.instance_id {
                    self.static_members.insert(instance.clone(), id.clone());
                }
                self.member_mut(id).details = details.clone();
            }
            ConsumerRecord::Member(id, None) => {
                self.forget_instance(id);
                self.members.remove(id);
            }
            ConsumerRecord::Target(value) => {
                let none = TargetEpoch { epoch: -1, made_at: Timestamp(0) };
                self.target = value.unwrap_or(none);
            }
            ConsumerRecord::MemberTarget(id, Some(partitions)) => {
                self.targets.insert(id.clone(), Arc::new(partitions.clone()));
            }
            ConsumerRecord::MemberTarget(id, None) => {
                self.targets.remove(id);
            }
            ConsumerRecord::Assignment(id, Some(assignment)) => {
                self.member_mut(id).assignment = assignment.clone();
            }
            ConsumerRecord::Assignment(id, None) => {
                if let Some(member) = self.members.get_mut(id) {
                    Arc::make_mut(member).assignment = Member::new(id.clone()).assignment;
                }
            }
            ConsumerRecord::Pattern(pattern, Some(topics)) => {
                self.patterns.insert(pattern.clone(), Arc::new(topics.clone()));
            }
            ConsumerRecord::Pattern(pattern, None) => {
                self.patterns.remove(pattern);
            }
        }
    }

    fn member_mut(&mut self, id: &MemberId) -> &mut Member {
        let member = self.members.entry(id.clone());
        Arc::make_mut(member.or_insert_with(|| Arc::new(Member::new(id.clone()))))
    }

    /// Releases the instance id of a member that is leaving, or whose instance id may change.
    fn forget_instance(&mut self, id: &MemberId) {
        let Some(member) = self.members.get(id) else { return };
        // If the static member has rejoined, the instance id already maps to its new member id.
        if let Some(instance) = &member.details.instance_id
            && self.static_members.get(instance) == Some(id)
        {
            self.static_members.remove(instance);
        }
    }

    /// Returns the records that delete the group.
    pub(crate) fn tombstones(&self) -> Vec<ConsumerRecord> {
        let members = self.members.keys().cloned();
        let mut records: Vec<ConsumerRecord> =
            members.clone().map(|member| ConsumerRecord::Assignment(member, None)).collect();
        records.extend(members.clone().map(|member| ConsumerRecord::MemberTarget(member, None)));
        records.push(ConsumerRecord::Target(None));
        records.extend(members.map(|member| ConsumerRecord::Member(member, None)));
        let patterns = self.patterns.keys().cloned();
        records.extend(patterns.map(|pattern| ConsumerRecord::Pattern(pattern, None)));
        records.push(ConsumerRecord::Topics(None));
        records.push(ConsumerRecord::Group(None));
        records
    }

    pub(crate) fn state(&self) -> ConsumerGroupState {
        if self.members.is_empty() {
            ConsumerGroupState::Empty
        } else if self.epoch.epoch > self.target.epoch {
            ConsumerGroupState::Assigning
        } else if self.members.values().all(|member| member.has_reached(self.target.epoch)) {
            ConsumerGroupState::Stable
        } else {
            ConsumerGroupState::Reconciling
        }
    }

    /// Returns the member with an instance id.
    pub(crate) fn static_member(&self, instance: &str) -> Option<&Arc<Member>> {
        self.members.get(self.static_members.get(instance.as_bytes())?)
    }

    /// True if a member other than `id` owns the partition or is still revoking it.
    pub(crate) fn is_held_by_another(&self, id: &MemberId, topic: Uuid, partition: i32) -> bool {
        let mut others = self.members.values().filter(|member| member.id != *id);
        others.any(|member| member.holds(topic, partition))
    }

    /// Returns how many members subscribe with this regular expression.
    pub(crate) fn subscriber_count(&self, pattern: &StrBytes) -> usize {
        self.members.values().filter(|member| member.pattern() == Some(pattern)).count()
    }

    /// Returns the ids of the existing topics to which a member is subscribed.
    pub(crate) fn topics_of(&self, member: &Member, image: &Image) -> SortedSet<Uuid> {
        let matching = member.pattern().and_then(|pattern| self.patterns.get(pattern));
        let matching = matching.into_iter().flat_map(|matching| &matching.topics);
        let names = member.details.topics.iter().chain(matching);
        names.filter_map(|name| Some(image.topic(name.as_str())?.id)).collect()
    }

    /// Returns the names of all topics to which members are subscribed.
    pub(crate) fn topics(&self) -> SortedSet<TopicName> {
        let named = self.members.values().flat_map(|member| &member.details.topics);
        let matching = self.patterns.values().flat_map(|matching| &matching.topics);
        named.chain(matching).cloned().collect()
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.members.values().any(|member| member.details.topics.contains(topic))
            || self.patterns.values().any(|matching| matching.topics.contains(topic))
    }

    /// True if all members have the same subscription (`SubscriptionType`).
    pub(crate) fn is_homogeneous(&self) -> bool {
        let mut members = self.members.values();
        let Some(first) = members.next() else { return true };
        let is_one_kind = first.pattern().is_none() || first.details.topics.is_empty();
        is_one_kind
            && members.all(|member| {
                member.details.topics == first.details.topics && member.pattern() == first.pattern()
            })
    }

    /// Returns the assignor that most members request.
    pub(crate) fn preferred_assignor(&self) -> Option<&str> {
        let mut votes: SortedMap<&str, usize> = SortedMap::new();
        for assignor in self.members.values().filter_map(|it| it.details.assignor.as_deref()) {
            *votes.entry(assignor).or_default() += 1;
        }
        // On a tie, the alphabetically last name wins.
        votes.into_iter().max_by_key(|(_, count)| *count).map(|(name, _)| name)
    }

    /// Returns the hash of the group's topics: their ids, partitions and racks (`Utils.computeGroupHash`).
    pub(crate) fn topics_hash(&self, image: &Image) -> i64 {
        hash_of_topics(&self.topics(), image)
    }
}

/// Returns the hash of those of the topics that exist.
pub(crate) fn hash_of_topics(topics: &SortedSet<TopicName>, image: &Image) -> i64 {
    let mut hash = Xxh3::new();
    let mut is_empty = true;
    for topic in topics.iter().filter_map(|name| image.topic(name.as_str())) {
        let bytes = topic_bytes(topic, image);
        hash.update(&xxh3_64(&bytes).to_le_bytes());
        is_empty = false;
    }
    if is_empty { 0 } else { hash.digest().cast_signed() }
}

/// Returns the bytes of a topic that Kafka hashes (`Utils.computeTopicHash`).
fn topic_bytes(topic: &retrial_metadata::TopicImage, image: &Image) -> Vec<u8> {
    let (high, low) = topic.id.as_u64_pair();
    let mut bytes = vec![0];
    bytes.extend(high.to_le_bytes());
    bytes.extend(low.to_le_bytes());
    put_text(&mut bytes, topic.name.as_str());
    bytes.extend((topic.partitions.len() as i32).to_le_bytes());
    for (number, partition) in &topic.partitions {
        bytes.extend(number.to_le_bytes());
        let racks = partition.replicas.iter().filter_map(|id| image.broker(*id)?.rack.as_deref());
        let mut racks: Vec<&str> = racks.collect();
        racks.sort_unstable();
        for rack in racks {
            bytes.extend((rack.encode_utf16().count() as i32).to_le_bytes());
            put_text(&mut bytes, rack);
        }
    }
    bytes
}

/// Appends a string as `HashStream64.putString` does: its UTF-16 units, then their count.
fn put_text(bytes: &mut Vec<u8>, text: &str) {
    let mut count = 0_i32;
    for unit in text.encode_utf16() {
        bytes.extend(unit.to_le_bytes());
        count += 1;
    }
    bytes.extend(count.to_le_bytes());
}

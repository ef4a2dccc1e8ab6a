//! Client-side partition assignors, which the leader of a classic group runs.
//!
//! `range`, `roundrobin` and `sticky` use the eager protocol, which revokes all partitions before a rebalance. With
//! `cooperative-sticky`, members keep theirs during it. Departure: no assignor is rack-aware (KIP-881).

use retrial_config::AssignorKind;

use super::{
    protocol::{Assignment, MemberSubscription},
    sticky,
};
use crate::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Assignor {
    Range,
    RoundRobin,
    Sticky,
    CooperativeSticky,
}

impl Assignor {
    pub(crate) fn from_config(kind: AssignorKind) -> Self {
        match kind {
            AssignorKind::Range => Assignor::Range,
            AssignorKind::RoundRobin => Assignor::RoundRobin,
            AssignorKind::Sticky => Assignor::Sticky,
            AssignorKind::CooperativeSticky => Assignor::CooperativeSticky,
        }
    }

    /// Returns the protocol name used in JoinGroup.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
            Assignor::Sticky => "sticky",
            Assignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// Assigns the partitions. `partitions` has the partition count of each known topic that has partitions.
    pub(crate) fn assign(
        self,
        members: &[MemberSubscription],
        partitions: &SortedMap<TopicName, i32>,
    ) -> Assignment {
        let mut assignment: Assignment =
            members.iter().map(|member| (member.member.clone(), Vec::new())).collect();
        let mut sorted: Vec<&MemberSubscription> = members.iter().collect();
        sorted.sort_by(|a, b| member_order(a, b));
        match self {
            Assignor::Range => assign_ranges(&sorted, partitions, &mut assignment),
            Assignor::RoundRobin => assign_round_robin(&sorted, partitions, &mut assignment),
            Assignor::Sticky => _ = sticky::assign_eager(members, partitions, &mut assignment),
            Assignor::CooperativeSticky => sticky::assign(members, partitions, &mut assignment),
        }
        assignment
    }
}

/// Sorts static members first, by instance id, and then the others by member id
/// (`AbstractPartitionAssignor.MemberInfo`).
fn member_order(a: &MemberSubscription, b: &MemberSubscription) -> std::cmp::Ordering {
    match (&a.instance, &b.instance) {
        (Some(a), Some(b)) => a.cmp(b),
        (Some(_), None) => std::cmp::Ordering::Less,
        (None, Some(_)) => std::cmp::Ordering::Greater,
        (None, None) => a.member.cmp(&b.member),
    }
}

/// Assigns each topic independently, as a contiguous range per subscriber. The first subscribers get the remainder.
fn assign_ranges(
    members: &[&MemberSubscription],
    partitions: &SortedMap<TopicName, i32>,
    assignment: &mut Assignment,
) {
    for (topic, count) in partitions {
        let subscribers: Vec<_> =
            members.iter().filter(|member| member.topics.contains(topic)).collect();
        let Ok(among) = i32::try_from(subscribers.len()) else { continue };
        if among == 0 {
            continue;
        }
        let each = count / among;
        let extra = count % among;
        let mut next = 0;
        for (index, member) in (0..).zip(subscribers) {
            let share = each + i32::from(index < extra);
            let range =
                (next..next + share).map(|number| TopicPartition::new(topic.clone(), number));
            assignment.get_mut(&member.member).expect("has an entry").extend(range);
            next += share;
        }
    }
}

/// Assigns the partitions of all topics round-robin, skipping members that do not subscribe to the topic.
fn assign_round_robin(
    members: &[&MemberSubscription],
    partitions: &SortedMap<TopicName, i32>,
    assignment: &mut Assignment,
) {
    let wanted: SortedSet<&TopicName> = members.iter().flat_map(|member| &member.topics).collect();
    let mut turn = 0;
    for (topic, count) in partitions.iter().filter(|(topic, _)| wanted.contains(topic)) {
        for number in 0..*count {
            while !members[turn % members.len()].topics.contains(topic) {
                turn += 1;
            }
            let member = &members[turn % members.len()].member;
            let partition = TopicPartition::new(topic.clone(), number);
            assignment.get_mut(member).expect("has an entry").push(partition);
            turn += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, topics: &[&str]) -> MemberSubscription {
        MemberSubscription {
            member: name.into(),
            instance: None,
            topics: topics.iter().map(|topic| TopicName::from(*topic)).collect(),
            owned: Vec::new(),
            generation: GenerationId(-1),
            user_data: None,
        }
    }

    fn shown(assignment: &Assignment) -> String {
        let member = |(member, partitions): (&MemberId, &Vec<TopicPartition>)| {
            let names: Vec<String> = partitions.iter().map(ToString::to_string).collect();
            format!("{member}: {}", names.join(" "))
        };
        assignment.iter().map(member).collect::<Vec<_>>().join("; ")
    }

    fn counts(topics: &[(&str, i32)]) -> SortedMap<TopicName, i32> {
        topics.iter().map(|(topic, count)| (TopicName::from(*topic), *count)).collect()
    }

    #[test]
    fn range_gives_the_first_members_one_more_of_each_topic() {
        let members = [member("b", &["t", "u"]), member("a", &["t", "u"])];
        let assignment = Assignor::Range.assign(&members, &counts(&[("t", 3), ("u", 3)]));
        assert_eq!(shown(&assignment), "a: t-0 t-1 u-0 u-1; b: t-2 u-2");
    }

    #[test]
    fn range_leaves_members_idle_when_partitions_run_out() {
        let members = [member("a", &["t"]), member("b", &["t"]), member("c", &["t"])];
        let assignment = Assignor::Range.assign(&members, &counts(&[("t", 2)]));
        assert_eq!(shown(&assignment), "a: t-0; b: t-1; c: ");
    }

    #[test]
    fn roundrobin_spans_all_topics_and_skips_members_without_a_subscription() {
        let members = [member("a", &["t"]), member("b", &["t", "u"])];
        let assignment = Assignor::RoundRobin.assign(&members, &counts(&[("t", 3), ("u", 2)]));
        assert_eq!(shown(&assignment), "a: t-0 t-2; b: t-1 u-0 u-1");
    }

    #[test]
    fn sticky_moves_only_what_the_new_member_needs_and_does_so_at_once() {
        let mut members = [member("a", &["t"]), member("b", &["t"]), member("c", &["t"])];
        members[1].owned = [0, 1].map(|number| TopicPartition::new("t", number)).into();
        members[2].owned = vec![TopicPartition::new("t", 2)];
        let assignment = Assignor::Sticky.assign(&members, &counts(&[("t", 3)]));
        assert_eq!(shown(&assignment), "a: t-1; b: t-0; c: t-2");
    }

    #[test]
    fn static_members_come_first_by_instance() {
        let mut late = member("z", &["t"]);
        late.instance = Some("i-1".into());
        let members = [member("a", &["t"]), late];
        let assignment = Assignor::Range.assign(&members, &counts(&[("t", 1)]));
        assert_eq!(shown(&assignment), "a: ; z: t-0");
    }
}

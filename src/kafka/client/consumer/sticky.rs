//! The `sticky` and `cooperative-sticky` assignors (`AbstractStickyAssignor`). Members keep as many of their partitions
//! as a balanced assignment allows.
//!
//! With `cooperative-sticky`, a partition that moves is at first assigned to no member. Its owner then revokes it and
//! rejoins, and the second rebalance assigns it to the new owner (KIP-429).

use super::protocol::{Assignment, MemberSubscription};
use crate::prelude::*;

/// The owner of each claimed partition; `None` if two members of the same generation claim it.
type Owners<'m> = SortedMap<&'m TopicPartition, Option<&'m MemberId>>;

/// Computes a cooperative assignment, which withholds partitions that another member still owns.
pub(crate) fn assign(
    members: &[MemberSubscription],
    partitions: &SortedMap<TopicName, i32>,
    shares: &mut Assignment,
) {
    let owners = assign_eager(members, partitions, shares);
    for (member, share) in shares {
        share.retain(|partition| {
            owners.get(partition).is_none_or(|owner| owner.is_some_and(|owner| owner == member))
        });
        share.sort();
    }
}

/// Computes an eager assignment of all partitions. Returns their previous owners.
pub(crate) fn assign_eager<'m>(
    members: &'m [MemberSubscription],
    partitions: &SortedMap<TopicName, i32>,
    shares: &mut Assignment,
) -> Owners<'m> {
    let all: SortedSet<TopicPartition> = partitions
        .iter()
        .flat_map(|(topic, count)| (0..*count).map(|n| TopicPartition::new(topic.clone(), n)))
        .collect();
    let owners = owners(members, &all);
    for member in members {
        let owned = member.owned.iter().filter(|partition| {
            owners.get(partition) == Some(&Some(&member.member))
                && member.topics.contains(&partition.topic)
        });
        shares.insert(member.member.clone(), owned.cloned().collect());
    }
    let subscriptions: SortedSet<SortedSet<TopicName>> =
        members.iter().map(|member| member.topics.iter().cloned().collect()).collect();
    if subscriptions.len() == 1 {
        fill(all, shares);
    } else {
        balance(members, all, shares);
    }
    owners
}

/// Resolves the members' claims. The highest generation wins; on a tie, both members must revoke the partition.
fn owners<'m>(members: &'m [MemberSubscription], all: &SortedSet<TopicPartition>) -> Owners<'m> {
    let mut claims: SortedMap<&TopicPartition, (GenerationId, Option<&MemberId>)> =
        SortedMap::new();
    for MemberSubscription { member, owned, generation, .. } in members {
        for partition in owned.iter().filter(|partition| all.contains(partition)) {
            let claim = claims.entry(partition).or_insert((*generation, Some(member)));
            match generation.cmp(&claim.0) {
                std::cmp::Ordering::Greater => *claim = (*generation, Some(member)),
                std::cmp::Ordering::Equal if claim.1 != Some(member) => claim.1 = None,
                _ => {}
            }
        }
    }
    claims.into_iter().map(|(partition, (_, owner))| (partition, owner)).collect()
}

/// Assigns all partitions to members that subscribe to the same topics (`ConstrainedAssignmentBuilder`). Their numbers
/// of partitions differ by at most one.
fn fill(all: SortedSet<TopicPartition>, shares: &mut Assignment) {
    let Some(least) = all.len().checked_div(shares.len()) else { return };
    // The number of members that get one extra partition.
    let larger = all.len() % shares.len();
    let most = least + larger.min(1);
    let mut large = 0;
    let mut below = VecDeque::new();
    let mut at_least = VecDeque::new();
    for (member, share) in shares.iter_mut() {
        share.sort_by(|a, b| (a.partition, &a.topic).cmp(&(b.partition, &b.topic)));
        if share.len() < least {
            below.push_back(member.clone());
        } else if share.len() >= most && large < larger {
            share.truncate(most);
            large += 1;
        } else {
            share.truncate(least);
            at_least.push_back(member.clone());
        }
    }
    let kept: SortedSet<TopicPartition> = shares.values().flatten().cloned().collect();
    for partition in all.into_iter().filter(|partition| !kept.contains(partition)) {
        let Some(member) = below.pop_front().or_else(|| at_least.pop_front()) else { return };
        let share = shares.entry(member.clone()).or_default();
        share.push(partition);
        match share.len() {
            count if count < least => below.push_back(member),
            count if count == least => at_least.push_back(member),
            _ => {}
        }
    }
}

/// Assigns partitions to members with different subscriptions (`GeneralAssignmentBuilder`): the subscriber with the fewest
/// gets the next one, and then partitions move as long as that makes the assignment more even. Partitions without an
/// owner move first.
fn balance(
    members: &[MemberSubscription],
    all: SortedSet<TopicPartition>,
    shares: &mut Assignment,
) {
    let mut owners: SortedMap<TopicPartition, MemberId> = SortedMap::new();
    for (member, share) in shares.iter() {
        owners.extend(share.iter().map(|partition| (partition.clone(), member.clone())));
    }
    let mut order: Vec<(Vec<MemberId>, TopicPartition)> = Vec::new();
    for partition in all {
        let subscribed = members.iter().filter(|member| member.topics.contains(&partition.topic));
        let subscribers: Vec<_> = subscribed.map(|member| member.member.clone()).collect();
        if !subscribers.is_empty() {
            order.push((subscribers, partition));
        }
    }
    order.sort_by_key(|(subscribers, partition)| {
        (owners.contains_key(partition), subscribers.len(), partition.clone())
    });
    loop {
        let mut is_even = true;
        for (subscribers, partition) in &order {
            let fewest = subscribers.iter().min_by_key(|member| (count(shares, member), *member));
            let Some(to) = fewest else { continue };
            let from = owners.get(partition);
            if from.is_some_and(|from| count(shares, from) <= count(shares, to) + 1) {
                continue;
            }
            if let Some(share) = from.and_then(|from| shares.get_mut(from)) {
                share.retain(|owned| owned != partition);
            }
            shares.entry(to.clone()).or_default().push(partition.clone());
            owners.insert(partition.clone(), to.clone());
            is_even = false;
        }
        if is_even {
            return;
        }
    }
}

/// Returns how many partitions a member has.
fn count(shares: &Assignment, member: &MemberId) -> usize {
    shares.get(member).map_or(0, Vec::len)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Members with the partitions that they own in the current generation.
    fn members(shares: &Assignment, topics: &[&str]) -> Vec<MemberSubscription> {
        let member = |(member, owned): (&MemberId, &Vec<TopicPartition>)| MemberSubscription {
            member: member.clone(),
            instance: None,
            topics: topics.iter().map(|topic| TopicName::from(*topic)).collect(),
            owned: owned.clone(),
            generation: GenerationId(1),
            user_data: None,
        };
        shares.iter().map(member).collect()
    }

    fn partition(text: &str) -> TopicPartition {
        let (topic, number) = text.split_once('-').unwrap();
        TopicPartition::new(topic, number.parse().unwrap())
    }

    /// Parses an assignment such as `a: t-0 t-1; b:`.
    fn shares(text: &str) -> Assignment {
        let share = |part: &str| {
            let (member, owned) = part.split_once(':').unwrap();
            (member.trim().into(), owned.split_whitespace().map(partition).collect())
        };
        text.split(';').map(share).collect()
    }

    fn assigned(members: &[MemberSubscription], partitions: &[(&str, i32)]) -> Assignment {
        let partitions = partitions.iter().map(|(topic, count)| ((*topic).into(), *count));
        let mut shares = Assignment::new();
        assign(members, &partitions.collect(), &mut shares);
        shares
    }

    #[test]
    fn a_new_member_gets_its_partitions_after_their_owner_has_revoked_them() {
        let first = shares("a: t-0 t-1 t-2 t-3; b:");
        let second = assigned(&members(&first, &["t"]), &[("t", 4)]);
        assert_eq!(second, shares("a: t-0 t-1; b:"));
        let third = assigned(&members(&second, &["t"]), &[("t", 4)]);
        assert_eq!(third, shares("a: t-0 t-1; b: t-2 t-3"));
    }

    #[test]
    fn the_partitions_of_a_member_that_left_go_to_the_others() {
        let left = shares("a: t-0 t-1; c: t-4 t-5");
        let next = assigned(&members(&left, &["t"]), &[("t", 6)]);
        assert_eq!(next, shares("a: t-0 t-1 t-2; c: t-3 t-4 t-5"));
    }

    #[test]
    fn the_newest_generation_owns_a_partition_that_two_members_claim() {
        let mut both = members(&shares("a: t-0; b: t-0 t-1"), &["t"]);
        assert_eq!(assigned(&both, &[("t", 2)]), shares("a:; b: t-1"), "both revoke it");
        both[0].generation = GenerationId(2);
        assert_eq!(assigned(&both, &[("t", 2)]), shares("a: t-0; b: t-1"));
    }

    #[test]
    fn members_with_different_topics_are_balanced_too() {
        let mut both = members(&shares("a: t-0 t-1 t-2 u-0; b:"), &["t"]);
        both[0].topics.push("u".into());
        assert_eq!(assigned(&both, &[("t", 3), ("u", 1)]), shares("a: t-2 u-0; b:"));
        both[0].owned = vec![partition("t-2"), partition("u-0")];
        assert_eq!(assigned(&both, &[("t", 3), ("u", 1)]), shares("a: t-2 u-0; b: t-0 t-1"));
    }

    proptest! {
        #[test]
        fn two_rebalances_balance_any_group(
            owners in prop::collection::vec(0..5usize, 1..12),
            new in 1..4usize,
            is_general in any::<bool>(),
        ) {
            let mut group: Assignment =
                (0..4 + new).map(|index| (format!("m{index}").as_str().into(), Vec::new())).collect();
            for (number, owner) in (0..).zip(&owners) {
                // The partitions of the fifth member, which has left, have no owner.
                if *owner < 4 {
                    let owner: MemberId = format!("m{owner}").as_str().into();
                    group.get_mut(&owner).unwrap().push(TopicPartition::new("t", number));
                }
            }
            let count = i32::try_from(owners.len()).unwrap();
            for _ in 0..2 {
                let mut members = members(&group, &["t"]);
                if is_general {
                    members[0].topics.push("without-partitions".into());
                }
                let next = assigned(&members, &[("t", count)]);
                for (member, share) in &next {
                    let others = group.iter().filter(|(other, _)| *other != member);
                    let taken = others.flat_map(|(_, owned)| owned).find(|owned| share.contains(owned));
                    prop_assert_eq!(taken, None);
                }
                group = next;
            }
            let counts: Vec<usize> = group.values().map(Vec::len).collect();
            prop_assert_eq!(counts.iter().sum::<usize>(), owners.len());
            prop_assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1);
            let members = members(&group, &["t"]);
            prop_assert_eq!(assigned(&members, &[("t", count)]), group, "nothing moves any more");
        }
    }
}

//! Properties of the assignors: each partition has one owner, the load is balanced, and assignments are sticky.

use proptest::{collection::vec, prelude::*};

use super::{Assignor, GroupSpec, Subscriber};
use crate::{prelude::*, records::consumer::Partitions};

fn topic(number: u128) -> Uuid {
    Uuid::from_u128(number)
}

/// Returns the ids of members, in their order.
fn ids(count: usize) -> Vec<MemberId> {
    (0..count).map(|number| MemberId::from(format!("{number:03}"))).collect()
}

/// Builds members with these subscriptions and no partitions yet.
fn spec<'a>(ids: &'a [MemberId], counts: &[i32], reads: &[Vec<u128>]) -> GroupSpec<'a> {
    let subscribers = ids.iter().zip(reads).map(|(id, topics)| Subscriber {
        id,
        instance_id: None,
        topics: topics.iter().map(|number| topic(*number)).collect(),
        target: Partitions::new(),
    });
    let subscribers: Vec<Subscriber<'a>> = subscribers.collect();
    let read: SortedSet<Uuid> = subscribers.iter().flat_map(|it| &it.topics).copied().collect();
    let counts = counts.iter().enumerate().map(|(number, count)| (topic(number as u128), *count));
    let topics: SortedMap<Uuid, i32> = counts.filter(|(id, _)| read.contains(id)).collect();
    let is_homogeneous =
        subscribers.iter().all(|subscriber| subscriber.topics == subscribers[0].topics);
    GroupSpec { subscribers, topics, is_homogeneous }
}

fn size(partitions: &Partitions) -> usize {
    partitions.values().map(SortedSet::len).sum()
}

fn shown(assigned: &[Partitions]) -> Vec<String> {
    let one = |partitions: &Partitions| {
        let all = partitions.iter().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |partition| format!("{}-{partition}", topic.as_u128()))
        });
        all.collect::<Vec<_>>().join(" ")
    };
    assigned.iter().map(one).collect()
}

/// Checks that every partition has exactly one owner, which is subscribed to its topic.
fn assert_complete(spec: &GroupSpec<'_>, assigned: &[Partitions]) {
    assert_eq!(assigned.len(), spec.subscribers.len());
    let mut owned = SortedSet::new();
    for (subscriber, partitions) in spec.subscribers.iter().zip(assigned) {
        for (topic, partitions) in partitions {
            assert!(subscriber.topics.contains(topic) && !partitions.is_empty());
            assert!(partitions.iter().all(|partition| owned.insert((*topic, *partition))));
        }
    }
    let total: i32 = spec.topics.values().sum();
    assert_eq!(owned.len(), total as usize);
}

#[test]
fn ranges_of_topics_are_together() {
    let ids = ids(2);
    let spec = spec(&ids, &[3, 4], &[vec![0, 1], vec![0, 1]]);
    let assigned = Assignor::Range.assign(&spec);
    assert_eq!(shown(&assigned), ["0-0 0-1 1-0 1-1", "0-2 1-2 1-3"]);
}

#[test]
fn static_members_have_the_first_ranges() {
    let ids = ids(2);
    let mut spec = spec(&ids, &[3], &[vec![0], vec![0]]);
    spec.subscribers[1].instance_id = Some("i");
    assert_eq!(shown(&Assignor::Range.assign(&spec)), ["0-2", "0-0 0-1"]);
}

#[test]
fn a_new_member_takes_only_its_share() {
    let ids = ids(3);
    let mut spec = spec(&ids, &[7], &[vec![0], vec![0], vec![0]]);
    spec.subscribers[0].target = Partitions::from([(topic(0), (0..4).collect())]);
    spec.subscribers[1].target = Partitions::from([(topic(0), (4..7).collect())]);
    let assigned = Assignor::Uniform.assign(&spec);
    assert_eq!(shown(&assigned), ["0-0 0-1 0-2", "0-4 0-5", "0-3 0-6"]);
}

#[test]
fn members_with_few_topics_get_more_of_them() {
    let ids = ids(2);
    let spec = spec(&ids, &[4, 2], &[vec![0, 1], vec![0]]);
    let assigned = Assignor::Uniform.assign(&spec);
    assert_complete(&spec, &assigned);
    assert_eq!(assigned.iter().map(size).collect::<Vec<_>>(), [3, 3]);
}

proptest! {
    #[test]
    fn every_partition_has_one_owner_and_keeps_it(
        counts in vec(1..9_i32, 4),
        reads in vec(prop::sample::subsequence(vec![0_u128, 1, 2, 3], 1..=4), 1..6),
        is_homogeneous: bool,
    ) {
        let ids = ids(reads.len());
        let reads = if is_homogeneous { vec![reads[0].clone(); reads.len()] } else { reads };
        let mut spec = spec(&ids, &counts, &reads);
        for assignor in Assignor::ALL {
            let assigned = assignor.assign(&spec);
            assert_complete(&spec, &assigned);
            for (subscriber, partitions) in spec.subscribers.iter_mut().zip(&assigned) {
                subscriber.target = partitions.clone();
            }
            // Without a change there is nothing to move.
            prop_assert_eq!(&assignor.assign(&spec), &assigned);
        }
        if spec.is_homogeneous {
            let sizes: Vec<usize> = Assignor::Uniform.assign(&spec).iter().map(size).collect();
            let least = sizes.iter().min().unwrap();
            prop_assert!(sizes.iter().all(|size| *size <= least + 1));
        }
        // When the first member leaves, the others keep what they have.
        spec.subscribers.remove(0);
        if !spec.subscribers.is_empty() && spec.is_homogeneous {
            let assigned = Assignor::Uniform.assign(&spec);
            for (subscriber, partitions) in spec.subscribers.iter().zip(&assigned) {
                let kept = subscriber.target.iter().all(|(topic, known)| {
                    partitions.get(topic).is_some_and(|now| known.is_subset(now))
                });
                prop_assert!(kept || size(&subscriber.target) > size(partitions));
            }
        }
    }
}

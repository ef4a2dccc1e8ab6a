//! Properties of the assignors: each partition has one owner, the load is balanced, and assignments are sticky.

use proptest::{collection::vec, prelude::*};

use super::{Assignor, Problem, Reader};
use crate::{prelude::*, records::consumer::Partitions};

fn topic(number: u128) -> Uuid {
    Uuid::from_u128(number)
}

/// Returns the ids of members, in their order.
fn ids(count: usize) -> Vec<MemberId> {
    (0..count).map(|number| MemberId::from(format!("{number:03}"))).collect()
}

/// Builds members with these subscriptions and no partitions yet.
fn problem<'a>(ids: &'a [MemberId], counts: &[i32], reads: &[Vec<u128>]) -> Problem<'a> {
    let readers = ids.iter().zip(reads).map(|(id, topics)| Reader {
        id,
        instance_id: None,
        topics: topics.iter().map(|number| topic(*number)).collect(),
        target: Partitions::new(),
    });
    let readers: Vec<Reader<'a>> = readers.collect();
    let read: SortedSet<Uuid> = readers.iter().flat_map(|it| &it.topics).copied().collect();
    let counts = counts.iter().enumerate().map(|(number, count)| (topic(number as u128), *count));
    let topics: SortedMap<Uuid, i32> = counts.filter(|(id, _)| read.contains(id)).collect();
    let is_homogeneous = readers.iter().all(|reader| reader.topics == readers[0].topics);
    Problem { readers, topics, is_homogeneous }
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
fn assert_complete(problem: &Problem<'_>, assigned: &[Partitions]) {
    assert_eq!(assigned.len(), problem.readers.len());
    let mut owned = SortedSet::new();
    for (reader, partitions) in problem.readers.iter().zip(assigned) {
        for (topic, partitions) in partitions {
            assert!(reader.topics.contains(topic) && !partitions.is_empty());
            assert!(partitions.iter().all(|partition| owned.insert((*topic, *partition))));
        }
    }
    let total: i32 = problem.topics.values().sum();
    assert_eq!(owned.len(), total as usize);
}

#[test]
fn ranges_of_topics_are_together() {
    let ids = ids(2);
    let problem = problem(&ids, &[3, 4], &[vec![0, 1], vec![0, 1]]);
    let assigned = Assignor::Range.assign(&problem);
    assert_eq!(shown(&assigned), ["0-0 0-1 1-0 1-1", "0-2 1-2 1-3"]);
}

#[test]
fn static_members_have_the_first_ranges() {
    let ids = ids(2);
    let mut problem = problem(&ids, &[3], &[vec![0], vec![0]]);
    problem.readers[1].instance_id = Some("i");
    assert_eq!(shown(&Assignor::Range.assign(&problem)), ["0-2", "0-0 0-1"]);
}

#[test]
fn a_new_member_takes_only_its_share() {
    let ids = ids(3);
    let mut problem = problem(&ids, &[7], &[vec![0], vec![0], vec![0]]);
    problem.readers[0].target = Partitions::from([(topic(0), (0..4).collect())]);
    problem.readers[1].target = Partitions::from([(topic(0), (4..7).collect())]);
    let assigned = Assignor::Uniform.assign(&problem);
    assert_eq!(shown(&assigned), ["0-0 0-1 0-2", "0-4 0-5", "0-3 0-6"]);
}

#[test]
fn members_with_few_topics_get_more_of_them() {
    let ids = ids(2);
    let problem = problem(&ids, &[4, 2], &[vec![0, 1], vec![0]]);
    let assigned = Assignor::Uniform.assign(&problem);
    assert_complete(&problem, &assigned);
    assert_eq!(assigned.iter().map(size).collect::<Vec<_>>(), [3, 3]);
}

proptest! {
    #[test]
    fn every_partition_has_one_reader_and_keeps_it(
        counts in vec(1..9_i32, 4),
        reads in vec(prop::sample::subsequence(vec![0_u128, 1, 2, 3], 1..=4), 1..6),
        is_homogeneous: bool,
    ) {
        let ids = ids(reads.len());
        let reads = if is_homogeneous { vec![reads[0].clone(); reads.len()] } else { reads };
        let mut problem = problem(&ids, &counts, &reads);
        for assignor in Assignor::ALL {
            let assigned = assignor.assign(&problem);
            assert_complete(&problem, &assigned);
            for (reader, partitions) in problem.readers.iter_mut().zip(&assigned) {
                reader.target = partitions.clone();
            }
            // Without a change there is nothing to move.
            prop_assert_eq!(&assignor.assign(&problem), &assigned);
        }
        if problem.is_homogeneous {
            let sizes: Vec<usize> = Assignor::Uniform.assign(&problem).iter().map(size).collect();
            let least = sizes.iter().min().unwrap();
            prop_assert!(sizes.iter().all(|size| *size <= least + 1));
        }
        // When the first member leaves, the others keep what they have.
        problem.readers.remove(0);
        if !problem.readers.is_empty() && problem.is_homogeneous {
            let assigned = Assignor::Uniform.assign(&problem);
            for (reader, partitions) in problem.readers.iter().zip(&assigned) {
                let kept = reader.target.iter().all(|(topic, known)| {
                    partitions.get(topic).is_some_and(|now| known.is_subset(now))
                });
                prop_assert!(kept || size(&reader.target) > size(partitions));
            }
        }
    }
}

//! The `simple` assignor: every member gets a partition, every partition gets a member, and few partitions move.

use crate::{prelude::*, records::consumer::Partitions};

/// A member, as the assignor sees it.
pub(super) struct Subscriber<'a> {
    pub topics: SortedSet<Uuid>,
    pub before: &'a Partitions,
}

/// Returns the partitions of each member. Members with the same subscription share all partitions evenly; otherwise each
/// topic is shared on its own.
pub(super) fn assign(members: &[Subscriber<'_>], assignable: &Partitions) -> Vec<Partitions> {
    let mut assigned = vec![Partitions::new(); members.len()];
    let all = assignable.iter().flat_map(|(topic, them)| them.iter().map(|it| (*topic, *it)));
    let all: Vec<(Uuid, i32)> = all.collect();
    let is_homogeneous = members.windows(2).all(|pair| pair[0].topics == pair[1].topics);
    for partitions in all.chunk_by(|one, next| is_homogeneous || one.0 == next.0) {
        let readers =
            (0..members.len()).filter(|it| members[*it].topics.contains(&partitions[0].0));
        let readers: Vec<usize> = readers.collect();
        let before: Vec<&Partitions> = readers.iter().map(|it| members[*it].before).collect();
        for (reader, own) in readers.into_iter().zip(spread(&before, partitions)) {
            for (topic, partition) in own.into_iter().map(|index| partitions[index]) {
                assigned[reader].entry(topic).or_default().insert(partition);
            }
        }
    }
    assigned
}

/// Returns the indexes of each member's partitions.
fn spread(before: &[&Partitions], partitions: &[(Uuid, i32)]) -> Vec<Vec<usize>> {
    let sharing = before.len().div_ceil(partitions.len());
    let upto = |member: usize| (sharing * partitions.len() * member).div_ceil(before.len());
    let mut holders = vec![0; partitions.len()];
    let mut assigned = Vec::with_capacity(before.len());
    for (member, before) in before.iter().enumerate() {
        let kept = (0..partitions.len()).filter(|index| {
            let (topic, partition) = partitions[*index];
            holders[*index] < sharing
                && before.get(&topic).is_some_and(|it| it.contains(&partition))
        });
        let kept: Vec<usize> = kept.take(upto(member + 1) - upto(member)).collect();
        kept.iter().for_each(|index| holders[*index] += 1);
        assigned.push(kept);
    }
    for (member, own) in assigned.iter_mut().enumerate() {
        let others = (0..partitions.len()).filter(|index| own.binary_search(index).is_err());
        let mut others: Vec<usize> = others.collect();
        others.sort_by_key(|index| holders[*index]);
        others.truncate(upto(member + 1) - upto(member) - own.len());
        others.iter().for_each(|index| holders[*index] += 1);
        own.extend(others);
    }
    assigned
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TOPIC: Uuid = Uuid::from_u128(1);

    fn assigned(before: &[Partitions], partitions: i32) -> Vec<Partitions> {
        let members = before.iter().map(|before| Subscriber { topics: [TOPIC].into(), before });
        assign(&members.collect::<Vec<_>>(), &[(TOPIC, (0..partitions).collect())].into())
    }

    proptest! {
        #[test]
        fn partitions_are_spread_evenly_over_share_members(members in 1..9_usize, joining in 0..5_usize, partitions in 1..9) {
            let mut before = assigned(&vec![Partitions::new(); members], partitions);
            before.resize(members + joining, Partitions::new());
            let after = assigned(&before, partitions);
            let sizes: SortedSet<usize> = after.iter().map(|own| own[&TOPIC].len()).collect();
            prop_assert!(sizes.iter().max() <= sizes.iter().min().map(|it| it + 1).as_ref());
            let used: SortedSet<i32> = after.iter().flat_map(|it| &it[&TOPIC]).copied().collect();
            prop_assert_eq!(used.len(), partitions as usize);
            prop_assert!(joining > 0 || after == before, "nothing moves without a reason");
        }
    }
}

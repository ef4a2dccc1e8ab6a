//! Checks what coordinators and leaders decide for groups: a generation assigns all partitions, and a share group gives a
//! record up only at its limit.

use retrial_history::{Event, GroupChange, GroupSetup};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::mistake::Checked;
use crate::{Violation, index::Index, verdict::at};

pub(super) fn check(index: &Index<'_>, checked: &mut Checked) {
    for event in &index.history.events {
        let Some((group, change)) = event.kind.group() else { continue };
        let Some(setup) = index.history.setup.groups.get(group) else { continue };
        let found =
            left_out(index, setup, event, change).or_else(|| given_up_early(setup, event, change));
        if let Some(violation) = found {
            checked.add(Some(group), violation);
        }
    }
}

/// Checks that a generation has all partitions with which a topic was made, if it has one of them. The group's leader may
/// not know of a topic yet, or of added partitions.
fn left_out(
    index: &Index<'_>,
    group: &GroupSetup,
    event: &Event,
    change: &GroupChange,
) -> Option<Violation> {
    let GroupChange::Generation { generation, owners, .. } = change else { return None };
    if !group.is_eager || !group.reconfigured_by.is_empty() {
        return None;
    }
    let mut topics = index.history.setup.topics.iter();
    let partition = topics.find_map(|(name, topic)| {
        let (assigned, _) = owners.iter().find(|(partition, _)| partition.topic.0 == *name)?;
        let incarnation = index.incarnations.at(assigned, event.id);
        if index.incarnations.is_again(assigned, incarnation) {
            return None;
        }
        let mut all =
            (0..topic.partitions as i32).map(|number| TopicPartition::new(&**name, number));
        all.find(|partition| owners.iter().all(|(owned, _)| owned != partition))
    })?;
    let what = format!("generation {generation} gives {partition} to no member");
    let violation = Violation::new("no-owner", &*what, Cause::NoOwner).because(event.id, what);
    Some(violation.of([at(&partition, Offset(0))]))
}

fn given_up_early(group: &GroupSetup, event: &Event, change: &GroupChange) -> Option<Violation> {
    let GroupChange::Settled { records, is_given_up: true, .. } = change else { return None };
    let limit = group.delivery_limit.filter(|limit| records.delivery < *limit)?;
    let what =
        format!("{} gave up {records} after delivery {} of {limit}", event.node, records.delivery);
    let violation = Violation::new("given-up-early", &*what, Cause::WrongShareState);
    Some(violation.because(event.id, what).of([at(&records.partition, records.first)]))
}

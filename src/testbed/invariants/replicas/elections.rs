//! Explains how an election lost an acknowledged record: which replicas had it, which leader was elected without it,
//! and which record took its place.

use retrial_history::{ElectionKind, EventId};
use retrial_model::{Append, END, Model};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::partition::{Partition, Takeover};
use super::{losses::Loss, model::Replicas};
use crate::violation::Evidence;

/// The election after which the record was gone, with the evidence from the acknowledgement on.
#[allow(missing_docs)]
pub struct LostByElection {
    pub cause: Cause,
    /// The election; records lost by the same one share their evidence.
    pub election: EventId,
    pub why: Vec<Evidence>,
}

impl<'a> Replicas<'a> {
    /// Returns `None` if no leader was elected without the record. `acked` is the event of its acknowledgement.
    pub fn lost_by_election(
        &self,
        model: &Model<'a>,
        id: &TopicPartition,
        offset: Offset,
        acked: EventId,
    ) -> Option<LostByElection> {
        let partition = self.partition(id)?;
        let view = partition.view(model, END);
        // The surviving batch is skipped, because a response may arrive after other records have taken the offset.
        let stays =
            view.reported().and_then(|it| partition.replicas.get(&**it.leader?)?.log.at(offset));
        let mut earlier = model.appends(id, view.during.start..acked).filter(|it| it.has(offset));
        let lost = earlier.rfind(|it| stays.is_none_or(|stays| stays.batch != it.batch))?;
        let appended = lost.event;
        // A leader that does not know its successor yet appends records after the election.
        let mut later =
            partition.takeovers.iter().filter(|takeover| takeover.epoch > lost.batch.epoch);
        let shorter = later.clone().find(|takeover| takeover.start <= offset);
        let takeover =
            shorter.or_else(|| later.find(|it| brings_back(partition, it, offset, appended)))?;
        let mut why = Vec::new();
        describe_log_ends(partition, takeover, &mut why);
        if let (Some(stop), Some(previous)) = (takeover.stop, takeover.previous) {
            why.push(Evidence::new(stop, format!("{previous} stopped")));
        }
        let lost_by = takeover.loss.filter(|loss| loss.event > appended);
        if let Some(Loss { event, cause }) = lost_by {
            let what = match cause {
                Cause::WipedDisk => "'s disk was wiped",
                Cause::LyingDisk => "'s disk began to acknowledge syncs without performing them",
                _ => " lost power, and records with it",
            };
            why.push(Evidence::new(event, format!("{}{what}", takeover.leader)));
        }
        let unclean = takeover.how == Some(ElectionKind::Unclean);
        let how = if unclean { " uncleanly" } else { "" };
        let Takeover { leader, epoch, start, .. } = takeover;
        let says = format!("{leader} is elected{how}: epoch {epoch} starts at {start}");
        why.push(Evidence::new(takeover.event, says));
        if let Some(Append { event, .. }) =
            model.appends(id, takeover.event..).find(|it| it.has(offset))
        {
            why.push(Evidence::new(event, format!("offset {offset} is taken by another record")));
        }
        let from = [Some(*leader), takeover.previous];
        for truncation in &partition.truncations {
            let concerns =
                truncation.event > appended && truncation.to <= offset && offset < truncation.from;
            if concerns && from.contains(&Some(truncation.node)) {
                let says = format!(
                    "{} truncates {} to {}",
                    truncation.node, truncation.from, truncation.to
                );
                why.push(Evidence::new(truncation.event, says));
            }
        }
        let cause = match lost_by {
            Some(loss) => loss.cause,
            None if unclean => Cause::UncleanElection,
            None => Cause::TruncatedAfterElection,
        };
        Some(LostByElection { cause, election: takeover.event, why })
    }
}

/// True if the election is unclean, and its leader has a record at the offset from before the append. An earlier
/// election had removed that record from the log.
fn brings_back(
    partition: &Partition<'_>,
    takeover: &Takeover<'_>,
    offset: Offset,
    appended: EventId,
) -> bool {
    let own = partition.replicas.get(&**takeover.leader).and_then(|replica| replica.log.at(offset));
    takeover.how == Some(ElectionKind::Unclean) && own.is_some_and(|placed| placed.event < appended)
}

/// Adds how far the replicas had fetched: `b2, b3 had fetched up to 10`.
fn describe_log_ends(partition: &Partition<'_>, takeover: &Takeover<'_>, why: &mut Vec<Evidence>) {
    let mut ends = takeover.fetched.clone();
    let own = partition.replicas.get(&**takeover.leader);
    let upto = own.and_then(|replica| {
        let before = takeover.start + -1;
        replica.log.at(before).map(|placed| placed.event).filter(|event| *event < takeover.event)
    });
    ends.push((takeover.leader, takeover.start, upto));
    ends.sort_by_key(|(node, ..)| *node);
    let mut reported: Vec<(Offset, Vec<&str>, EventId)> = Vec::new();
    for (node, end, event) in ends {
        let Some(event) = event else { continue };
        match reported.iter_mut().find(|(other, ..)| *other == end) {
            Some((_, nodes, last)) => {
                nodes.push(node);
                *last = (*last).max(event);
            }
            None => reported.push((end, vec![node], event)),
        }
    }
    for (end, nodes, event) in reported {
        let says = format!("{} had fetched up to {}", nodes.join(", "), end + -1);
        why.push(Evidence::new(event, says));
    }
}

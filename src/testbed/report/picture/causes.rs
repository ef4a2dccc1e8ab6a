//! Finds the faults and elections that have lost or repeated a record.

use std::ops::RangeInclusive;

use retrial_history::{Event, EventId, FaultKind, Loss, MachineEvent, RecordId};
use retrial_model::Model;
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::Violation;

use super::episode::Episode;
use crate::Report;

/// The violations of a trial, by the producer and the number of each record that they have harmed.
pub(crate) struct Causes<'a> {
    model: &'a Model<'a>,
    violations: SortedMap<(&'a str, u64), Vec<&'a Violation>>,
    /// Each fault, with the event at which it has ended.
    faults: Vec<(&'a Event, EventId)>,
}

impl<'a> Causes<'a> {
    pub(crate) fn new(report: &'a Report, model: &'a Model<'a>) -> Self {
        let all = report.violations().flat_map(|(_, violation)| {
            violation.identities.iter().map(move |(it, _)| ((&*it.producer, it.number), violation))
        });
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(record, _)| *record);
        let by_record = all.chunk_by(|(one, _), (next, _)| one == next);
        let violations = by_record.map(|same| (same[0].0, same.iter().map(|it| it.1).collect()));
        let faults =
            model.history.events.iter().filter(|it| !all.is_empty() && describe(it).is_some());
        let faults = faults.map(|fault| (fault, model.end_of_fault(fault))).collect();
        Causes { model, violations: violations.collect(), faults }
    }

    /// Returns the faults that were in force during the evidence of the record's violations, on a machine of that evidence or of
    /// its `story`. If Kafka has lost the record, the elections of that time are among them.
    pub(super) fn of(&self, record: &RecordId, story: &[Episode]) -> Vec<Episode> {
        let model = self.model;
        let mut found = SortedMap::new();
        for violation in
            self.violations.get(&(&record.producer, record.number)).into_iter().flatten()
        {
            let evidence = violation.why.iter().map(|link| model.history.event(link.event));
            let evidence = evidence.filter(|event| &*event.node != "trial").map(|event| event.id);
            let Some((first, last)) = evidence.clone().min().zip(evidence.clone().max()) else {
                continue;
            };
            let involved = evidence.chain(story.iter().map(|episode| episode.event));
            let machines = SortedSet::from_iter(involved.map(|it| &*model.history.event(it).node));
            let faults = self.faults.iter().filter(|(fault, end)| {
                let mut ends = [&*fault.node].into_iter().chain(Model::peer_in_fault(fault));
                fault.id <= last && *end >= first && ends.any(|end| machines.contains(&end))
            });
            let episodes = faults.filter_map(|(fault, _)| describe(fault));
            for episode in episodes.chain(self.elections(record, first..=last)) {
                // A fault of a link has an event for each direction.
                let event = model.history.event(episode.event);
                let mut ends = [event.node.to_string(), episode.detail.clone()];
                ends.sort();
                found.entry((event.at, episode.text, ends)).or_insert(episode);
            }
        }
        found.into_values().map(|episode| Episode { is_cause: true, ..episode }).collect()
    }

    fn elections(&self, record: &RecordId, during: RangeInclusive<EventId>) -> Vec<Episode> {
        let mut episodes = Vec::new();
        for copy in self.model.stored.copies(record).filter(|copy| copy.is_lost()) {
            let leaders = &self.model.partitions.at(copy.partition, copy.since).leaders;
            let terms = leaders.changes().windows(2).filter(|pair| during.contains(&pair[1].0));
            let new = terms.filter(|pair| pair[0].1.leader != pair[1].1.leader);
            episodes.extend(new.filter_map(|pair| {
                let (event, term) = &pair[1];
                Some(
                    Episode::new(*event, "{1} is elected as the leader")
                        .with(term.leader.as_ref()?),
                )
            }));
        }
        episodes
    }
}

/// Returns `None` for an event that is no fault.
pub(super) fn describe(fault: &Event) -> Option<Episode> {
    let episode = |text| Episode { is_cause: true, ..Episode::new(fault.id, text) };
    let peer =
        Model::peer_in_fault(fault).filter(|peer| *peer != "trial" && &*fault.node != "trial");
    let on_link = |text| Some(episode(text).with(peer?));
    match fault.kind.machine()? {
        MachineEvent::Stopped { loss: Loss::Process } => Some(episode("{0} crashes")),
        MachineEvent::Stopped { loss: Loss::Power } => Some(episode("{0} loses power")),
        MachineEvent::Paused => Some(episode("{0} is paused")),
        MachineEvent::Fault { fault: kind, .. } => match kind {
            FaultKind::NetworkPartition => on_link("the link between {0} and {1} is cut"),
            FaultKind::Delay => on_link("the link between {0} and {1} becomes slow"),
            FaultKind::Reset => on_link("the connection between {0} and {1} breaks"),
            FaultKind::Hold => on_link("the network holds back the packets from {0} to {1}"),
            other => Some(episode("{0} has a fault: {1}").with(other.singular())),
        },
        _ => None,
    }
}

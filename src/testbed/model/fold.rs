//! Fills the tables that are not [`Timelines`] in one pass over a finished history.

use std::sync::Arc;

use retrial_history::{
    ClientEvent, CommitKind, Delivery, Event, EventId, EventKind, FaultKind, FinalEvent,
    GroupChange, History, LogChange, Loss, MachineEvent, Outcome, PartitionOffset, Phase,
    ProgramEvent, RecordId, TransactionOutcomes, TrialEvent,
};
use retrial_plan::EffectKind;
use retrial_types::{Offset, SortedMap, TopicPartition, node_id};
use rustc_hash::FxHashMap as HashMap;

use crate::records::{Acked, FinalLog};
use crate::shares::ShareGroup;
use crate::timelines::{END, Output, Timelines};
use crate::transactions::{Append, Transactions};
use crate::{groups::Commit, model::Model};

impl<'a> Model<'a> {
    /// Builds the model of a history.
    pub fn of(history: &'a History) -> Self {
        Model::with(history, Timelines::new(&history.setup))
    }

    /// Folds a history, continuing the timelines that the runner kept while it was recorded.
    pub fn with(history: &'a History, timelines: Timelines) -> Self {
        let mut model = Model::empty(history, timelines.completed(history));
        let mut outputs = Vec::new();
        for event in &history.events {
            model.apply(event, &mut outputs);
        }
        model.stored = model.stored_records();
        model.count_outputs(&outputs);
        model.link_repetitions(&outputs);
        model.find_unconfirmed();
        model
    }

    fn empty(history: &'a History, timelines: Timelines) -> Self {
        let groups = history.setup.groups.iter();
        let members = groups
            .clone()
            .flat_map(|(name, it)| it.members.iter().map(move |member| (&**member, name)));
        let shares =
            groups.filter_map(|(name, it)| Some((&**name, ShareGroup::new(it.delivery_limit?))));
        Model {
            history,
            timelines,
            indexes: Default::default(),
            subjects: Default::default(),
            sent: HashMap::default(),
            ended: HashMap::default(),
            questions: Vec::new(),
            send_ends: Vec::new(),
            acked: Vec::new(),
            unconfirmed: Vec::new(),
            targets: Default::default(),
            log_histories: SortedMap::new(),
            stored: Default::default(),
            equals: HashMap::default(),
            retries: SortedMap::new(),
            producer_events: SortedMap::new(),
            transactions: Transactions::of(history),
            group_of: members.collect(),
            group_logs: SortedMap::new(),
            no_group: Default::default(),
            undeclared: Default::default(),
            effective_ownerships: Default::default(),
            positions: SortedMap::new(),
            commits: SortedMap::new(),
            activity: HashMap::default(),
            handed_off: HashMap::default(),
            failed: HashMap::default(),
            deduplicated_calls: SortedMap::new(),
            rejected_calls: SortedMap::new(),
            shares: shares.collect(),
            share_loads: SortedMap::new(),
            uncertainties: Vec::new(),
            phases: Vec::new(),
            steps: Vec::new(),
            injected: Vec::new(),
            faults: Vec::new(),
            heals: Vec::new(),
            terms: Default::default(),
            recoveries: SortedMap::new(),
            cleanings: Vec::new(),
            damages: Vec::new(),
            logs: SortedMap::new(),
            transaction_outcomes: TransactionOutcomes::of(history),
            last_stable: SortedMap::new(),
            final_commits: SortedMap::new(),
            final_states: SortedMap::new(),
            inspected: SortedMap::new(),
            leaderless: Vec::new(),
            read_back: END,
            aborted_by: None,
            stalled: None,
            cut_offs: Vec::new(),
            setup_failure: None,
            waived: Vec::new(),
            classes: Default::default(),
            hangs: Vec::new(),
            quiescences: 0,
        }
    }

    fn apply(&mut self, event: &'a Event, outputs: &mut Vec<Output<'a>>) {
        self.injected.extend(self.fault_of(event).map(|fault| (event.id, fault)));
        match &event.kind {
            EventKind::Trial(change) => self.apply_to_trial(event, change),
            EventKind::Log { partition, change } => self.apply_to_log(event, partition, change),
            EventKind::Replica { partition, .. } => self.terms.apply(event, partition),
            EventKind::Group { group, change } => self.apply_to_group(event, group, change),
            EventKind::Final(state) => self.apply_final(event, state),
            EventKind::Machine(_) | EventKind::Client(_) | EventKind::Program(_) => {
                self.apply_to_machine(event);
                if let Some(&group) = self.group_of.get(&*event.node) {
                    self.apply_to_member(event, group);
                    outputs.extend(self.output_of(event, group));
                } else {
                    self.undeclared.apply(event);
                }
            }
            _ => {}
        }
    }

    fn fault_of(&self, event: &Event) -> Option<FaultKind> {
        Some(match &event.kind {
            // An additional consumer in a process stops with its machine, which is not a second fault.
            EventKind::Machine(_) if event.node.contains('+') => return None,
            EventKind::Machine(MachineEvent::Stopped { loss }) => {
                let is_client = self.history.setup.producers.contains_key(&event.node)
                    || self.history.setup.callers.contains_key(&event.node)
                    || self.group_of(&event.node).is_some();
                let is_server = self.history.setup.servers.contains(&event.node);
                match (loss, is_client) {
                    (Loss::Nothing, _) => return None,
                    (Loss::Power, _) if is_server => FaultKind::ServerPowerLoss,
                    (Loss::Process, _) if is_server => FaultKind::ServerCrash,
                    (_, false) if node_id(&event.node).is_none() => FaultKind::ServiceCrash,
                    (Loss::Power, true) => FaultKind::ClientPowerLoss,
                    (Loss::Power, false) => FaultKind::BrokerPowerLoss,
                    (Loss::Process, true) => FaultKind::ClientCrash,
                    (Loss::Process, false) => FaultKind::BrokerCrash,
                }
            }
            EventKind::Machine(MachineEvent::Paused) => FaultKind::Pause,
            EventKind::Machine(MachineEvent::Fault { fault, .. }) => *fault,
            EventKind::Program(ProgramEvent::ProcessingFailed { .. }) => FaultKind::FailingHandler,
            EventKind::Log { change: LogChange::Damaged { .. }, .. } => FaultKind::DamagedLog,
            _ => return None,
        })
    }

    fn apply_to_trial(&mut self, event: &'a Event, change: &TrialEvent) {
        match change {
            TrialEvent::Phase { phase } => {
                self.phases.push((*phase, event));
                if *phase == Phase::Check {
                    self.read_back = event.id;
                }
            }
            TrialEvent::Step { .. } => self.steps.push(event),
            TrialEvent::Stalled { .. } => self.stalled = Some(event.id),
            TrialEvent::NoProgress { .. } => _ = self.aborted_by.get_or_insert(event),
            TrialEvent::CutOff { .. } => self.cut_offs.push(event),
            TrialEvent::Milestone { name } => {
                self.quiescences += u64::from(*name == retrial_plan::EventName::Quiescent)
            }
            TrialEvent::SetupFailed { .. } => _ = self.setup_failure.get_or_insert(event),
            _ => {}
        }
    }

    fn apply_to_log(
        &mut self,
        event: &'a Event,
        partition: &'a TopicPartition,
        change: &LogChange,
    ) {
        self.terms.apply(event, partition);
        match change {
            LogChange::Recovered { end, .. } => {
                self.recoveries.entry(partition).or_default().push((event.id, *end));
            }
            LogChange::Cleaned { .. } => self.cleanings.push(event),
            LogChange::Damaged { .. } => self.damages.push(event),
            _ => {}
        }
    }

    fn apply_to_group(&mut self, event: &'a Event, group: &'a str, change: &'a GroupChange) {
        self.group_logs.entry(group).or_default().apply_decision(event, change);
        if !self.is_stale(event.id) {
            self.effective_ownerships.apply(event, group);
        }
        match change {
            GroupChange::ShareLoaded { partition, .. } => {
                self.share_loads.entry((group, partition)).or_default().push(event);
            }
            GroupChange::OffsetsCommitted { client, offsets } => {
                self.add_commit(event, group, client, offsets);
            }
            _ => {}
        }
        if let Some(share) = self.shares.get_mut(group) {
            share.apply_decision(event, change);
        }
    }

    fn apply_final(&mut self, event: &'a Event, state: &'a FinalEvent) {
        match state {
            FinalEvent::Log { partition, start, end, records } => {
                let markers = self.transaction_outcomes.markers(partition);
                let log = FinalLog { start: *start, end: *end, records, event: event.id, markers };
                self.logs.insert(partition, log);
            }
            FinalEvent::LogHistory { partition, records, cleanings } => {
                self.log_histories.insert(partition, (records, cleanings));
            }
            FinalEvent::Transactions { partition, last_stable, .. } => {
                self.last_stable.insert(partition, (event.id, *last_stable));
            }
            FinalEvent::State { expectation, is_reference, result } => {
                self.inspected
                    .insert((*expectation, *is_reference), result.as_deref().map_err(|why| &**why));
            }
            FinalEvent::Leaderless { partition } => self.leaderless.push(partition),
            FinalEvent::Committed { group, partition, offset } => {
                self.final_commits.insert((group, partition), (event.id, *offset));
            }
            FinalEvent::Group { group, state } => {
                _ = self.final_states.insert(group, (event.id, state))
            }
        }
    }

    fn apply_to_machine(&mut self, event: &'a Event) {
        use ProgramEvent::{ProducerDone, SendEnded, Sent, TransactionsInitialised, Uncertain};
        match &event.kind {
            EventKind::Program(Sent { record, .. }) => _ = self.sent.insert(record, event.id),
            EventKind::Program(SendEnded { record, outcome, partition, offset }) => {
                self.ended.insert(record, event.id);
                self.send_ends.push(event);
                if let Some(partition) = partition {
                    let acks = self.targets.entry((&event.node, partition)).or_default();
                    acks.extend((*outcome == Outcome::Ok).then_some(event.id));
                }
                if let (Outcome::Ok, Some(partition)) = (outcome, partition)
                    && !self.is_late(event, record, partition, *offset)
                {
                    self.acked.push(Acked { record, partition, offset: *offset, event: event.id });
                }
            }
            EventKind::Program(ProgramEvent::SentEqual { record, previous, is_other_sender }) => {
                let mut likeness = self.likeness(previous);
                likeness.sender_changes += u64::from(*is_other_sender);
                self.equals.insert((&record.producer, record.number), likeness);
            }
            EventKind::Program(ProducerDone { .. } | TransactionsInitialised { .. }) => {
                self.producer_events.entry(&event.node).or_default().push(event);
            }
            EventKind::Program(ProgramEvent::CallDeduplicated { caller }) => {
                self.deduplicated_calls.entry(caller).or_default().push(event);
            }
            EventKind::Program(ProgramEvent::Output(output))
                if matches!(output.change, retrial_history::Change::Rejected(_)) =>
            {
                self.rejected_calls.entry(&output.by).or_default().push(event);
            }
            EventKind::Program(ProgramEvent::Hung { how }) => self.hangs.push((event, how)),
            EventKind::Program(ProgramEvent::Waived { record, .. }) => {
                self.waived.push((self.group_of(&event.node), record, event.id));
            }
            EventKind::Program(ProgramEvent::Classified { record, class }) => {
                self.classes.entry(record).or_default().push(class);
            }
            EventKind::Program(ProgramEvent::Asked(question)) => self.questions.push(question),
            EventKind::Program(Uncertain { .. }) => self.uncertainties.push(event),
            EventKind::Client(ClientEvent::BatchRetried { .. }) => {
                self.retries.entry(&event.node).or_default().push(event);
            }
            EventKind::Machine(MachineEvent::Fault { .. } | MachineEvent::Paused) => {
                self.faults.push(event);
            }
            EventKind::Machine(MachineEvent::Healed { what }) => self.heals.push((event, what)),
            EventKind::Machine(MachineEvent::Crashed { .. }) => {
                _ = self.aborted_by.get_or_insert(event)
            }
            _ => {}
        }
    }

    fn apply_to_member(&mut self, event: &'a Event, group: &'a str) {
        self.group_logs.entry(group).or_default().apply(event);
        self.effective_ownerships.apply(event, group);
        if let Some(share) = self.shares.get_mut(group) {
            share.apply(event);
        }
        let node = &*event.node;
        match event.kind.client() {
            Some(ClientEvent::PositionSet { partition, .. }) => {
                self.positions.entry((group, partition)).or_default().push(event);
            }
            Some(ClientEvent::CommitInvoked { kind, .. }) => {
                self.activity.entry(node).or_default().committing = Some(*kind);
            }
            Some(ClientEvent::CommitEnded { outcome: Outcome::Ok, offsets, .. }) => {
                self.add_commit(event, group, node, offsets);
            }
            _ => {}
        }
        match event.kind.program() {
            Some(ProgramEvent::Polled { .. }) => {
                self.activity.entry(node).or_default().polls.push(event.id)
            }
            Some(ProgramEvent::Processing { .. }) => {
                self.activity.entry(node).or_default().begun.push(event.id)
            }
            Some(ProgramEvent::ProcessingFailed { partition, offset, .. }) => {
                self.activity.entry(node).or_default().failures.push(event.id);
                self.failed.insert((group, partition, *offset), event.id);
            }
            Some(ProgramEvent::HandedOff { partition, offset }) => {
                self.handed_off.entry((group, partition, *offset)).or_insert(event.id);
            }
            _ => {}
        }
    }

    fn add_commit(
        &mut self,
        event: &'a Event,
        group: &'a str,
        member: &'a str,
        offsets: &'a [PartitionOffset],
    ) {
        let closing =
            self.activity.get(member).and_then(|it| it.committing) == Some(CommitKind::Close);
        for PartitionOffset { partition, offset } in offsets {
            let commits = self.commits.entry((group, partition)).or_default();
            commits.push(Commit { event: event.id, member, upto: *offset, closing });
        }
    }

    /// Returns the output record that a member sends at this event as the effect of an input record.
    fn output_of(&self, event: &'a Event, group: &'a Arc<str>) -> Option<Output<'a>> {
        let (of, record) = match event.kind.program()? {
            ProgramEvent::Observed { of, output: Some(record), .. } => (of.clone(), record),
            // A simulated member sends it while it processes the input.
            ProgramEvent::Sent { record: output, .. } => {
                let setup = &self.history.setup.groups[group];
                let cause = self.history.event(event.cause?).kind.program()?;
                let ProgramEvent::Processing { partition, offset, record } = cause else {
                    return None;
                };
                if setup.effect != EffectKind::Produce {
                    return None;
                }
                let partition = partition.clone();
                let record = record.clone();
                (Delivery { partition, offset: *offset, record }, output)
            }
            _ => return None,
        };
        Some(Output { group, of, record, event: event.id })
    }

    /// Adds each output as an effect, once for each committed copy that Kafka has not lost.
    fn count_outputs(&mut self, outputs: &[Output<'a>]) {
        for output in outputs {
            let is_retry = self.is_retry(output.group, output.record, output.event);
            let copies = if is_retry { 0 } else { self.stored.surviving_copies(output.record) };
            self.timelines.consumption.add_output(output, copies);
        }
        self.timelines.requests.count_outputs(|record| self.stored.surviving_copies(record));
    }

    /// Follows work through its hops. Between two real programs, their contracts have done that, with `Repeats` events.
    fn link_repetitions(&mut self, outputs: &[Output<'a>]) {
        let programs = || self.history.setup.groups.values().filter(|group| group.program);
        let is_between_programs = |output: &Output<'_>| {
            let mut topics = self.stored.copies(output.record).map(|copy| &copy.partition.topic.0);
            self.runs_programs(output.group)
                && topics.any(|topic| programs().any(|group| group.topics.contains(topic)))
        };
        let open = outputs.iter().filter(|output| !is_between_programs(output));
        let open: Vec<_> = open.map(|output| (output, self.kind_of_effect(output.event))).collect();
        self.timelines.consumption.link_repetitions(&open);
    }

    fn find_unconfirmed(&mut self) {
        let unconfirmed = self.stored.all().filter(|stored| {
            self.ack_of(stored.id).is_none_or(|acked| acked.offset < Offset(0))
                && self.sent(stored.id).is_some()
        });
        let located = unconfirmed.map(|stored| {
            let (partition, offset) = stored.place();
            Acked { record: stored.id, partition, offset, event: stored.since }
        });
        self.unconfirmed = located.collect();
    }

    /// True if the acknowledgement is for an earlier topic of the same name, which has since been recreated.
    fn is_late(
        &self,
        event: &Event,
        record: &'a RecordId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> bool {
        let timeline = self.partitions.at(partition, event.id);
        let created = timeline.created();
        self.partitions.is_recreated(partition, timeline)
            && self.sent.get(record).is_some_and(|&sent| {
                let mut appended = timeline.appended.until(event.id).iter();
                sent < created && appended.all(|(_, end)| offset >= *end)
                    || self.is_appended_by_stale_leader(partition, offset, sent, event.id)
            })
    }

    /// True if only a leader of the deleted topic has appended at this offset between a send and its acknowledgement.
    fn is_appended_by_stale_leader(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        sent: EventId,
        acked: EventId,
    ) -> bool {
        let mut appends = self
            .events_of_partition(partition, sent..acked)
            .filter(|event| Append::of(event).is_some_and(|it| it.has(offset)))
            .peekable();
        appends.peek().is_some() && appends.all(|event| self.partitions.is_stale(event.id))
    }
}

//! Applies the rule to each event of a history, and returns the events that follow from it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    Change, Content, Delivery, Deviation, Event, EventId, EventKind, Input, MachineEvent,
    NO_RESPONSE, NodeName, Output, ProgramEvent, Purpose, RecordId, Source, TrialEvent,
    Uncertainty,
};
use retrial_plan::{EffectPlan, Plan};
use rustc_hash::FxHashMap as HashMap;

use crate::{
    baseline::{Baseline, Class},
    declared::{Declared, Problem, is_removal},
    ids::Work,
    ledger::{Credit, Ledger, Origin},
    parts::Reader,
    totals::{FinalLogs, Finding, Totals},
};

/// An event that follows from the inputs and outputs so far.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Derived {
    /// A member, a caller or an input.
    pub node: NodeName,
    pub cause: Option<EventId>,
    pub event: ProgramEvent,
}

/// The attribution of one trial.
pub struct Attribution {
    subjects: Vec<Subject>,
    /// The topic of each record that a real program is sending.
    topics: HashMap<RecordId, Arc<str>>,
    has_faults: bool,
}

/// A group, a caller or an input.
struct Subject {
    plan: Arc<Plan>,
    name: NodeName,
    /// The members of a group, or the machines that declare the items of an input.
    machines: Vec<NodeName>,
    role: Role,
    /// Empty if there is a baseline. For a caller or an input, its hops.
    declared: Vec<Declared>,
    /// The number of those that are only on the way, and cannot make a verdict unknown.
    via: usize,
    baseline: Option<Arc<Baseline>>,
    ledger: Ledger,
    /// The topics that a group reads, including its retry topics.
    reads: BTreeSet<Arc<str>>,
    /// The inputs of each record that the group has sent to one of those.
    copies: HashMap<RecordId, Vec<Credit>>,
    /// The first output that matched each declared effect only in part.
    near_misses: BTreeMap<Arc<str>, Arc<Output>>,
    is_uncertain: bool,
    derived: Vec<Derived>,
}

enum Role {
    /// With the topics whose records are its inputs.
    Group(BTreeSet<Arc<str>>),
    Caller,
    /// A caller whose responses have the ids, in the field with this name.
    Answered(String),
    /// With the way in which its items are declared, and the declarations so far.
    Input(Declared, Vec<Arc<Output>>),
}

impl Attribution {
    /// Starts the fold for a plan. `baselines` has those of its groups that declare no effect.
    pub fn new(plan: &Arc<Plan>, baselines: &BTreeMap<String, Arc<Baseline>>) -> Self {
        let mut subjects = Vec::new();
        for (name, group) in plan.groups.iter().filter(|(_, it)| it.is_program()) {
            let baseline = baselines.get(name).filter(|it| it.setup.problem.is_none());
            let topics: BTreeSet<Arc<str>> =
                plan.topics_of(group).into_iter().map(Into::into).collect();
            let mut subject =
                Subject::new(plan, name, Role::Group(topics.clone()), &[], &group.effect);
            subject.machines = group.members.iter().map(|it| it.as_str().into()).collect();
            subject.reads = topics;
            if let Some(baseline) = baseline {
                baseline.shared.iter().for_each(|word| subject.ledger.ids.add(word.clone(), None));
                subject.reads.extend(baseline.reads.clone());
                subject.baseline = Some(Arc::clone(baseline));
            }
            subjects.extend((baseline.is_some() || !group.effect.is_empty()).then_some(subject));
        }
        for (name, caller) in &plan.callers {
            let role = caller.response_id.clone().map_or(Role::Caller, Role::Answered);
            subjects.push(Subject::new(plan, name, role, &caller.via, &caller.effect));
        }
        for (name, input) in &plan.inputs {
            let role = Role::Input(Declared::new(&input.accepted[0], true), Vec::new());
            let machines = plan.programs_at(&input.of).into_iter().map(Into::into).collect();
            subjects.push(Subject {
                machines,
                ..Subject::new(plan, name, role, &input.via, &input.effect)
            });
        }
        Attribution { subjects, topics: HashMap::default(), has_faults: false }
    }

    /// True if the plan has nothing to attribute.
    pub fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }

    /// Folds the next event of the history.
    pub fn apply(&mut self, event: &Event) -> Vec<Derived> {
        match &event.kind {
            EventKind::Program(ProgramEvent::Input(input)) => {
                self.subjects.iter_mut().for_each(|it| it.on_input(event, input));
            }
            EventKind::Program(ProgramEvent::Sent { record, topic, .. }) => {
                self.topics.insert(record.clone(), topic.clone());
            }
            EventKind::Program(ProgramEvent::Output(output)) => {
                self.has_faults |= matches!(output.change, Change::Rejected(_));
                let topic = output.record.as_ref().and_then(|it| self.topics.get(it));
                for subject in &mut self.subjects {
                    let _span = tracing::debug_span!("output", of = &*subject.name, event = %event.id, %output).entered();
                    subject.on_output(event, output, topic, self.has_faults);
                }
            }
            EventKind::Machine(MachineEvent::Started { .. }) => {
                self.subjects.iter_mut().for_each(|it| it.ledger.on_restart(&event.node));
            }
            EventKind::Trial(TrialEvent::Step { .. }) => self.has_faults = true,
            other => self.has_faults |= other.is_error(NO_RESPONSE),
        }
        self.subjects.iter_mut().flat_map(|it| it.derived.drain(..)).collect()
    }

    /// True if a number or a final value is still short of its baseline, so that the trial should wait.
    pub fn is_short(&self, logs: &dyn FinalLogs) -> bool {
        let mut findings = self.subjects.iter().flat_map(|it| it.totals(logs));
        findings.any(|(_, it)| it.deviation == Some(Deviation::Shortfall))
    }

    /// Returns what follows once all inputs and outputs are known.
    pub fn finish(&mut self, logs: &dyn FinalLogs) -> Vec<Derived> {
        for subject in &mut self.subjects {
            subject.review();
            for (output, Finding { deviation, what, write }) in subject.totals(logs) {
                tracing::debug!(
                    of = &*subject.name,
                    output = &*output,
                    ?deviation,
                    what,
                    "differs from the baseline"
                );
                match deviation {
                    Some(how) => subject.emit(
                        None,
                        write,
                        ProgramEvent::Deviated { output, how, what: what.into() },
                    ),
                    None => subject.doubt(&format!("{output}: {what}")),
                }
            }
        }
        self.subjects.iter_mut().flat_map(|it| it.derived.drain(..)).collect()
    }
}

impl Subject {
    fn new(
        plan: &Arc<Plan>,
        name: &str,
        role: Role,
        via: &[EffectPlan],
        effects: &[EffectPlan],
    ) -> Self {
        let has_own_ids = matches!(role, Role::Answered(_) | Role::Input(..));
        Subject {
            plan: Arc::clone(plan),
            name: name.into(),
            machines: Vec::new(),
            role,
            declared: via.iter().chain(effects).map(|it| Declared::new(it, has_own_ids)).collect(),
            via: via.len(),
            baseline: None,
            ledger: Ledger::default(),
            reads: BTreeSet::new(),
            copies: HashMap::default(),
            near_misses: BTreeMap::new(),
            is_uncertain: false,
            derived: Vec::new(),
        }
    }

    fn is_group(&self) -> bool {
        matches!(self.role, Role::Group(_))
    }

    /// True if an id may become known only after its effects.
    fn has_late_ids(&self) -> bool {
        matches!(self.role, Role::Answered(_) | Role::Input(..))
    }

    fn reader(&self) -> Option<Reader<'_>> {
        let (plan, baseline) = (&*self.plan, self.baseline.as_deref()?);
        Some(Reader { plan, group: &plan.groups[&*self.name], baseline, ledger: &self.ledger })
    }

    fn emit(&mut self, member: Option<NodeName>, cause: Option<EventId>, event: ProgramEvent) {
        let first = self.machines.first().filter(|_| self.is_group());
        let node = member.unwrap_or_else(|| first.unwrap_or(&self.name).clone());
        self.derived.push(Derived { node, cause, event });
    }

    /// Makes the verdicts unknown, for the first reason that is given.
    fn doubt(&mut self, reason: &str) {
        tracing::debug!(reason, "uncertain");
        if !std::mem::replace(&mut self.is_uncertain, true) {
            self.emit(
                None,
                None,
                ProgramEvent::Uncertain { about: Uncertainty::Effects, reason: reason.into() },
            );
        }
    }

    /// Emits an event about a record on the machine that has received it; nothing for other inputs.
    fn emit_about(
        &mut self,
        credit: Credit,
        cause: EventId,
        event: impl FnOnce(Delivery) -> ProgramEvent,
    ) {
        if let Some(receipt) =
            credit.receipt.map(|it| &self.ledger.inputs[credit.work].receipts[it])
        {
            self.emit(Some(receipt.machine.clone()), Some(cause), event(receipt.delivery.clone()));
        }
    }

    /// Returns the delivery of an input that a machine is working on.
    fn in_hand(&self, work: Work, machine: &str) -> Credit {
        Credit { work, effect: 0, receipt: self.ledger.inputs[work].receipt(machine, None) }
    }

    fn on_input(&mut self, event: &Event, Input { source, content }: &Input) {
        // Callers with a common hop see each other's requests there.
        let shares_hop = self.plan.callers.get(&*event.node).is_some_and(|caller| {
            caller
                .hops()
                .any(|hop| self.declared.iter().any(|it| *it.name == hop.observable.to_string()))
        });
        match (source, &self.role) {
            (Source::Record(delivery), Role::Group(topics))
                if self.machines.contains(&event.node) =>
            {
                let is_input = topics.contains(&delivery.partition.topic.0);
                if !self.on_copy(&event.node, delivery) && is_input {
                    self.on_record(event, delivery, content);
                }
            }
            (Source::Request(number), Role::Caller) if shares_hop => {
                self.ledger.add_input(Origin::Numbered(event.node.clone(), *number), content);
            }
            (Source::Response(number), Role::Answered(field)) if shares_hop => {
                let (field, id) = (field.clone(), &content.fields[0].value);
                if !self.declare(Origin::Numbered(event.node.clone(), *number), &field, id) {
                    self.doubt(&format!(
                        "the response to request {number} of {} has the id {id}, like an earlier one. Either the service has \
                         forgotten that request, or `response-id` is wrong",
                        event.node
                    ));
                }
            }
            _ => {}
        }
    }

    fn on_record(&mut self, event: &Event, delivery: &Delivery, content: &Content) {
        let work = self.ledger.add_input(Origin::of(delivery), content);
        self.ledger.add_receipt(work, &event.node, delivery);
        let is_new = self.reader().is_some_and(|it| {
            matches!(it.class(work), class @ Class::Other(_) if !it.baseline.reached.contains_key(&class))
        });
        if is_new {
            let topic = &delivery.partition.topic;
            self.doubt(&format!("the baseline had no such record in {topic}, so what it owes is unknown. Declare the `effect`"));
        }
        if self.owed(work).is_empty() {
            let receipt = Some(self.ledger.inputs[work].receipts.len() - 1);
            self.emit_about(Credit { work, effect: 0, receipt }, event.id, processed);
        }
    }

    /// Handles the receipt of a record that the group has sent itself. Returns false if it continues no known work.
    fn on_copy(&mut self, machine: &NodeName, delivery: &Delivery) -> bool {
        let Some((record, index)) =
            delivery.record.as_ref().and_then(|it| Some((it, *self.ledger.sent.get(it)?)))
        else {
            return false;
        };
        self.forward(index);
        let (originals, is_copy) = match self.copies.get(record) {
            Some(originals) => (originals.clone(), originals.len() == 1),
            None => (self.ledger.writes[index].credits.clone(), false),
        };
        self.reads.extend(is_copy.then(|| delivery.partition.topic.0.clone()));
        for Credit { work, receipt, .. } in &originals {
            let original = receipt
                .filter(|_| !is_copy)
                .map(|it| &self.ledger.inputs[*work].receipts[it].delivery);
            self.ledger.add_receipt(*work, machine, &original.unwrap_or(delivery).clone());
        }
        !originals.is_empty()
    }

    /// Notes that the work on some records continues with the one that this write has sent, as in a retry topic.
    fn forward(&mut self, index: usize) {
        let write = &self.ledger.writes[index];
        let (event, output) = (write.event, Arc::clone(&write.output));
        let is_final = self.declared.iter().any(|it| it.matched(&output, false).is_some())
            || output.change != Change::Append;
        let Some(copy) =
            output.record.as_ref().filter(|it| !is_final && !self.copies.contains_key(it))
        else {
            return;
        };
        let mut works = self.ledger.named_in(&output.content);
        works.extend(works.is_empty().then(|| self.ledger.copied_in(&output.content)).flatten());
        // A program with one topic may be producing its own input.
        if works.is_empty() && self.baseline.is_none() && self.reads.len() > 1 {
            self.doubt(&format!(
                "`{}`, which it sent to {} and reads itself, has no id of a record. Put {{uuid}} or {{id}} into the records",
                output.content, output.destination
            ));
        }
        let originals: Vec<_> =
            works.into_iter().map(|work| self.in_hand(work, &output.by)).collect();
        for original in &originals {
            tracing::debug!(work = original.work, "forwarded: the group reads this topic");
            self.emit_about(*original, event, |of| ProgramEvent::Forwarded {
                of,
                copy: copy.clone(),
            });
            original
                .receipt
                .inspect(|it| self.ledger.inputs[original.work].receipts[*it].is_open = false);
        }
        self.copies.insert(copy.clone(), originals);
    }

    /// Adds an input that is known only by its id, and attributes the earlier writes that have it. Returns false if the id
    /// is not new.
    fn declare(&mut self, origin: Origin, field: &str, id: &str) -> bool {
        if self.ledger.columns.values().any(|it| it.contains_key(id)) {
            return false;
        }
        let work = self.ledger.add_input(origin, &Content::of([(field, id)]));
        let start = crate::ids::words(id)
            .flat_map(|it| it.split('-'))
            .max_by_key(|it| (crate::ids::has_digit(it), it.len()));
        let start = start.unwrap_or(id).to_ascii_lowercase();
        let mut due = BTreeSet::new();
        for index in 0..self.ledger.writes.len() {
            let write = &self.ledger.writes[index];
            let has_it = write
                .output
                .content
                .fields
                .iter()
                .flat_map(|it| [&it.name, &it.value])
                .any(|it| it.to_ascii_lowercase().contains(&start));
            if due.remove(&index) || has_it {
                due.extend(write.next);
                let mut effects = self.read_declared(index);
                effects.retain(|it| it.0 == work);
                self.settle(index, effects, |it| it.work == work);
            }
        }
        true
    }

    fn on_declaration(&mut self, event: &Event, output: &Arc<Output>) {
        let Role::Input(accepted, all) = &mut self.role else { return };
        if !self.machines.contains(&output.by) && output.purpose != Purpose::View {
            return;
        }
        if accepted.matched(output, true).is_some() {
            self.near_misses.insert(accepted.name.clone(), Arc::clone(output));
        }
        let ids = match &output.change {
            _ if accepted.matched(output, false).is_none() || is_removal(output) => return,
            Change::Rejected(_) => return,
            Change::Unknown(why) => Err(why.to_string()),
            _ => accepted.declarations(output),
        };
        all.push(Arc::clone(output));
        for id in ids.inspect_err(|why| self.doubt(why)).unwrap_or_default() {
            let (request, at) = (self.ledger.inputs.len() as u64, self.derived.len());
            if self.declare(Origin::Numbered(self.name.clone(), request), "id", &id) {
                let accepted = ProgramEvent::Accepted { request, id, by: output.by.clone() };
                self.derived.insert(
                    at,
                    Derived { node: self.name.clone(), cause: Some(event.id), event: accepted },
                );
            }
        }
    }

    fn on_output(
        &mut self,
        event: &Event,
        output: &Arc<Output>,
        topic: Option<&Arc<str>>,
        has_faults: bool,
    ) {
        self.on_declaration(event, output);
        let is_member = self.is_group() && self.machines.contains(&output.by);
        let is_shared_view =
            output.purpose == Purpose::View && self.plan.servers.contains_key(&*event.node);
        let is_visible = is_member || is_shared_view || !self.is_group();
        for effect in
            self.declared.iter().filter(|it| is_visible && it.matched(output, true).is_some())
        {
            self.near_misses.entry(effect.name.clone()).or_insert_with(|| Arc::clone(output));
        }
        let matched =
            self.declared.iter().rposition(|it| is_visible && it.matched(output, false).is_some());
        let is_own = match &self.baseline {
            Some(_) => {
                output.purpose != Purpose::View
                    && (is_member || self.ledger.is_recovery(event, output))
            }
            None => matched.is_some() || (is_member && output.record.is_some()),
        };
        match &output.change {
            Change::Unknown(why) => {
                let is_judged = (is_own || self.plan.has_sink_at(&output.by))
                    && self.reader().is_some_and(|it| it.may_hide_work(output));
                if is_judged || matched.is_some_and(|it| it >= self.via) {
                    self.doubt(&if is_judged { output.to_string() } else { why.to_string() });
                }
            }
            Change::Rejected(error) if is_own => self.on_rejection(event, output, matched, error),
            _ if is_own => {
                let index = self.ledger.add_write(event, output);
                let is_read = topic.is_some_and(|it| self.reads.contains(it));
                let effects = match self.baseline {
                    Some(_) => self.read_against_baseline(index, has_faults, is_read),
                    None => self.read_declared(index),
                };
                self.settle(index, effects, |_| true);
                if is_read {
                    self.forward(index);
                }
            }
            _ => tracing::debug!(
                "not attributed: it is another program's, or matches no declared effect"
            ),
        }
    }

    fn on_rejection(
        &mut self,
        event: &Event,
        output: &Output,
        matched: Option<usize>,
        error: &Arc<str>,
    ) {
        let declared = matched.and_then(|it| self.declared[it].inputs(&self.ledger, output).ok());
        for work in declared.or_else(|| Some(self.reader()?.failed(output))).unwrap_or_default() {
            self.emit_about(
                self.in_hand(work, &output.by),
                event.id,
                |Delivery { partition, offset, .. }| ProgramEvent::ProcessingFailed {
                    partition,
                    offset,
                    error: error.clone(),
                },
            );
        }
    }

    fn read_declared(&mut self, index: usize) -> Vec<(Work, usize)> {
        let output = Arc::clone(&self.ledger.writes[index].output);
        let mut effects = Vec::new();
        for effect in 0..self.declared.len() {
            let declared = &self.declared[effect];
            if declared.matched(&output, false).is_none() || is_removal(&output) {
                continue;
            }
            match declared.inputs(&self.ledger, &output) {
                Ok(works) => effects.extend(works.into_iter().map(|work| (work, effect))),
                Err(problem)
                    if effect < self.via
                        || (problem == Problem::NoId && self.has_late_ids())
                        || self.may_be_unowed(&output, problem) =>
                {
                    tracing::debug!(?problem, "not attributed");
                }
                Err(problem) => self.doubt(&declared.explain(&output, problem)),
            }
        }
        effects
    }

    /// True if an output without an id can be that of a record which is not owed, such as a malformed one.
    fn may_be_unowed(&self, output: &Output, problem: Problem) -> bool {
        let unowed = self.ledger.inputs.iter().filter(|input| {
            matches!(&input.origin, Origin::Numbered(name, _) if self.plan.producers.get(&**name).is_some_and(|it| it.is_unacknowledged()))
        });
        let unexplained = self
            .ledger
            .writes_to(&output.destination)
            .filter(|it| it.credits.is_empty() && it.next.is_none());
        problem == Problem::NoId && unexplained.count() <= unowed.map(|it| it.receipts.len()).sum()
    }

    fn read_against_baseline(
        &mut self,
        index: usize,
        has_faults: bool,
        is_read: bool,
    ) -> Vec<(Work, usize)> {
        let (reader, write) =
            (self.reader().expect("it has a baseline"), &self.ledger.writes[index]);
        let (event, output) = (write.event, Arc::clone(&write.output));
        let reading = reader.read(write, has_faults && !is_read);
        if output.content.is_truncated && reader.may_hide_work(&output) {
            self.doubt(&format!(
                "an output to {} is too large to be read whole. Send smaller records",
                output.destination
            ));
        }
        for (work, how) in reading.differing {
            tracing::debug!(work, how, "not what the record owes");
            self.emit_about(self.in_hand(work, &output.by), event, |of| ProgramEvent::Differed {
                of,
                how: how.into(),
            });
        }
        for work in reading.diverted {
            let to = output.destination.clone();
            self.ledger.inputs[work].diverted_to.get_or_insert_with(|| to.clone());
            self.emit_about(self.in_hand(work, &output.by), event, |of| ProgramEvent::Diverted {
                of,
                to,
            });
        }
        // A fault may send any record to a retry topic.
        self.ledger.writes[index].strays =
            reading.strays.into_iter().filter(|it| !is_read || it.named.is_empty()).collect();
        reading.effects
    }

    /// Makes a write these effects. Those that its entry had already are no repetition, and those that it no longer has are
    /// retracted, as far as they are `wanted`.
    fn settle(
        &mut self,
        index: usize,
        mut effects: Vec<(Work, usize)>,
        wanted: impl Fn(&Credit) -> bool,
    ) {
        let write = &self.ledger.writes[index];
        // A declared call has happened, whatever overwrites it.
        let is_state = self.baseline.is_some() || write.output.purpose == Purpose::View;
        if let Some(previous) = write.previous.filter(|_| write.output.record.is_none()) {
            let held: Vec<_> =
                self.ledger.writes[previous].credits.extract_if(.., |it| wanted(it)).collect();
            for credit in held {
                match effects.iter().position(|it| *it == (credit.work, credit.effect)) {
                    Some(at) => {
                        tracing::debug!(
                            work = credit.work,
                            "no new effect: the entry had it already"
                        );
                        effects.remove(at);
                        self.ledger.writes[index].credits.push(credit);
                    }
                    None if is_state => self.retract(index, credit),
                    None => self.ledger.writes[previous].credits.push(credit),
                }
            }
        }
        effects.into_iter().for_each(|(work, effect)| self.credit(index, work, effect));
    }

    /// Returns the effects that complete a record.
    fn owed(&self, work: Work) -> Vec<usize> {
        match self.reader() {
            Some(reader) => reader.baseline.owed(&reader.class(work)),
            None => {
                (0..self.declared.len()).filter(|it| !self.declared[*it].is_alternative).collect()
            }
        }
    }

    /// Returns the number of an input if it is a request of this caller, or an item.
    fn request(&self, work: Work) -> Option<u64> {
        let Origin::Numbered(of, number) = &self.ledger.inputs[work].origin else { return None };
        (*of == self.name && !self.is_group()).then_some(*number)
    }

    fn credit(&mut self, index: usize, work: Work, effect: usize) {
        let owed = self.owed(work);
        let (write, input) = (&mut self.ledger.writes[index], &mut self.ledger.inputs[work]);
        let (cause, by, output) =
            (write.event, write.output.by.clone(), write.output.record.clone());
        let credit = Credit { work, effect, receipt: input.receipt(&by, Some(effect)) };
        tracing::debug!(work, input = ?input.origin, effect, "attributed");
        write.credits.push(credit);
        credit.receipt.inspect(|it| _ = input.receipts[*it].effects.insert(effect));
        *input.counts.entry(effect).or_default() += 1;
        let completes = !owed.contains(&effect)
            || owed.iter().all(|it| input.count(*it) >= input.count(effect));
        if let Some(request) = self.request(work) {
            return self.emit(
                None,
                Some(cause),
                ProgramEvent::Reached { request, hop: effect, by, output },
            );
        }
        self.emit_about(credit, cause, |Delivery { partition, offset, record }| {
            ProgramEvent::Processing { partition, offset, record }
        });
        self.emit_about(credit, cause, |of| ProgramEvent::Observed { effect, of, output });
        if completes && !owed.is_empty() {
            self.emit_about(credit, cause, processed);
        }
    }

    fn retract(&mut self, index: usize, credit @ Credit { work, effect, .. }: Credit) {
        let write = &self.ledger.writes[index];
        let (cause, is_lost) = (write.event, matches!(write.output.change, Change::Lost(_)));
        tracing::debug!(work, effect, "retracted: the entry no longer has it");
        *self.ledger.inputs[work].counts.get_mut(&effect).expect("it was credited") -= 1;
        match self.request(work) {
            Some(request) => self.emit(
                None,
                Some(cause),
                ProgramEvent::Withdrawn { request, hop: effect, is_lost },
            ),
            None => self.emit_about(credit, cause, |of| ProgramEvent::Retracted { effect, of }),
        }
    }

    fn totals(&self, logs: &dyn FinalLogs) -> Vec<(Arc<str>, Finding)> {
        let Some(reader) = &self.reader() else { return Vec::new() };
        let all = reader.baseline.destinations.values().flat_map(|destination| {
            let findings = Totals { reader, name: &self.name, destination, logs }.compare();
            findings.into_iter().map(|it| (destination.name.clone(), it))
        });
        all.collect()
    }

    /// Reports what is in doubt about the declared effects at the end.
    fn review(&mut self) {
        let (ledger, finals) = (&self.ledger, &self.declared[self.via..]);
        let near_miss = |effect: &Declared| {
            let output = self
                .near_misses
                .get(&effect.name)
                .filter(|it| !matches!(it.change, Change::Unknown(_)))?;
            Some(format!("`{}` matches in part: write {{*}} for the rest of it", output.content))
        };
        let of_effects = (self.via..).zip(finals).find_map(|(index, effect)| {
            let is_unmatched =
                ledger.writes.iter().all(|it| effect.matched(&it.output, false).is_none());
            let unmatched = near_miss(effect).filter(|_| is_unmatched);
            unmatched
                .map(|it| format!("nothing matches the effect {} whole, and {it}", effect.name))
                .or_else(|| effect.review(ledger, index))
        });
        let undeclared = ledger.writes.iter().map(|it| &it.output).find(|output| {
            let is_unknown = |it: &Declared| {
                it.matched(output, false).is_some() && it.inputs(ledger, output).is_err()
            };
            self.has_late_ids() && !is_removal(output) && finals.iter().any(is_unknown)
        });
        let of_ids = match &self.role {
            Role::Input(accepted, _) if ledger.inputs.is_empty() => {
                let remedy = near_miss(accepted).unwrap_or(
                    "Compare it with `--logs`, and let the program flush each line".into(),
                );
                Some(format!("no item was declared with the {}. {remedy}", accepted.name))
            }
            Role::Input(accepted, all) => {
                match (undeclared, self.near_misses.get(&accepted.name).map(|it| &it.change)) {
                    (Some(output), Some(Change::Unknown(why))) => {
                        Some(format!("`{}` is of no declared item, and {why}", output.content))
                    }
                    _ => accepted.review_declarations(all),
                }
            }
            Role::Answered(_) => self.declared.iter().find_map(|it| it.reused_id(ledger)),
            Role::Group(_) | Role::Caller => None,
        };
        if let Some(reason) = of_ids.or(of_effects) {
            self.doubt(&reason);
        } else if let (Some(output), Role::Answered(_)) = (undeclared, &self.role) {
            let reason = format!(
                "no response gave the id in `{}`, so it may be a second effect of a request. To find out, let the request \
                 carry an id, and remove `response-id`",
                output.content
            );
            self.emit(
                None,
                None,
                ProgramEvent::Uncertain { about: Uncertainty::Repeats, reason: reason.into() },
            );
        }
    }
}

fn processed(Delivery { partition, offset, record }: Delivery) -> ProgramEvent {
    ProgramEvent::Processed { partition, offset, record }
}

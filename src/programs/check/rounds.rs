//! Packs rounds into trials.
//!
//! A *round* waits until the trial is quiescent, sends some input, and injects its fault while the programs work on that. Once
//! the fault is over, it sends fresh input to every partition. The rounds of a trial share the start of its programs.

use std::{ops::Range, time::Duration};

use retrial_plan::{
    Action, End, EventName, GIVES_UP_WITHIN, Irregularity, Plan, Span, SpanRange, Step, Trigger,
};

use crate::faults::{HANDED_OVER, Injection, TAKES_EFFECT, statuses, step, when};
use crate::space::{Dimension, Fault, Length, Load, Sample, condition};
use crate::stage::{MAX_LOAD, Members, RECORDS, Stage, capacity};

/// The restart delay of a program that may be in a crash loop. A shorter one would only cost more starts.
const CRASH_LOOP_RESTART: Span = Span::from_millis(50_000);
/// The idle timeout of a trial that only has to recognise a known failure, beyond a session timeout.
const HURRIED_TIMEOUT: Duration = Duration::from_secs(70);
/// The records that follow a burst one by one, so that input also arrives during the fault.
const STRAGGLERS: u64 = 2;
/// The time by which a lagging topic is behind. The programs work on a burst of the others within it.
const LAG: Span = Span::from_millis(5_000);
/// The time between the records of an interleaved story. It outlasts the usual interval of auto-commit, and a restart.
const STORY_GAP: Span = Span::from_millis(13_000);
/// How long a round without faults observes its last record at least. It outlasts the usual interval of auto-commit.
const OBSERVED: Span = Span::from_millis(7_000);
/// The most rounds of many minutes in a trial, so that several threads can share them.
const MAX_LONG: usize = 3;
/// The rounds of one job if each needs a trial of its own.
const UNPACKED: usize = 8;

/// The rounds of the trial without faults.
pub(crate) const WITHOUT_FAULTS: [Load; 2] = [Load::Trickle, Load::Burst];

/// Some input, and the faults that are injected into its work: none, one or two.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Round {
    pub faults: Vec<Injection>,
    pub load: Load,
}

/// What the rounds of one trial must agree on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Setting {
    Regular,
    /// Its input has records that no serial run has, or that may cause a crash loop.
    Irregular,
    /// Its input topics change, or have gaps.
    Gaps,
    /// An operator breaks what programs usually rely on. That must not affect the verdicts of other rounds.
    Operator,
}

impl Round {
    /// Returns a round with one fault, at this occurrence of its point.
    pub fn of(fault: &Injection, count: u64, load: Load) -> Round {
        Round { faults: vec![Injection { count, ..fault.clone() }], load }
    }

    pub fn fault(&self) -> Option<Fault> {
        self.faults.first().map(|it| it.fault)
    }

    /// Returns its faults without their points.
    pub fn kinds(&self) -> Vec<Fault> {
        self.faults.iter().map(|injection| injection.fault).collect()
    }

    /// True if it has this fault at the same point, for any length and at any occurrence.
    pub fn has(&self, injection: &Injection) -> bool {
        self.faults.iter().any(|own| (own.fault, &own.point) == (injection.fault, &injection.point))
    }

    /// Returns the same round without one of its faults.
    pub fn without(&self, index: usize) -> Round {
        let mut faults = self.faults.clone();
        faults.remove(index);
        // That load is itself the backlog.
        Round { faults, load: if self.load == Load::Whole { Load::Burst } else { self.load } }
    }

    /// Returns its faults with their points, in order.
    pub fn describe(&self) -> String {
        if self.faults.is_empty() {
            return condition(&[]);
        }
        Vec::from_iter(self.faults.iter().map(ToString::to_string)).join(", and then ")
    }

    pub fn is_long(&self) -> bool {
        self.faults.iter().any(|it| it.length.is_long() || it.fault == Fault::HandoverInOutage)
    }

    pub fn setting(&self) -> Setting {
        match self.fault() {
            // After a fault of a broker, leaders move back within minutes, and a client would notice new partitions by that.
            Some(
                Fault::Transactions | Fault::Compaction | Fault::Retention | Fault::AddPartitions,
            ) => Setting::Gaps,
            Some(Fault::Rewind | Fault::RecreateTopic) => Setting::Operator,
            Some(it) if it == Fault::Reject || it.entry().dimension == Dimension::Input => {
                Setting::Irregular
            }
            _ => Setting::Regular,
        }
    }

    /// True unless its faults are about how one member handles a record, a peer or a leader. A second one would
    /// only repeat the first one's start and its idling, unless they lead to further writes (`planning::with_new_writes`).
    fn needs_all_members(&self, stage: &Stage) -> bool {
        use Fault::*;
        if stage.members == Members::First {
            return false;
        }
        let [Injection { fault, .. }] = self.faults[..] else { return true };
        // The two copies of a record without a key may reach two members at once.
        let mut producers = stage.plan.producers.values();
        let may_race = fault == Duplicate && producers.any(|producer| producer.key.is_none());
        may_race
            || !matches!(
                fault,
                Error
                    | Unavailable
                    | Refuse
                    | Flaky
                    | Throttle
                    | BulkItem
                    | Reject
                    | Malformed
                    | Unusual
                    | Rewind
                    | RecreateTopic
                    | Duplicate
                    | LargeRecord
                    | HotKey
                    | Backlog
                    | Lag
                    | MissingKey
                    | Tombstone
                    | Offline
                    | RejectRecords
                    | LeaderMove
                    | LeaderStop
                    | LeaderCrash
                    | LeaderIsolated
                    | FollowersPaused
                    | FollowersStop
                    | BrokerDisk
            )
    }

    /// True if a trial with only such rounds has spare members.
    pub fn is_alone(&self, stage: &Stage) -> bool {
        !self.needs_all_members(stage)
            && stage.plan.groups.keys().any(|name| stage.works_alone(name))
    }

    /// True if nothing shows what its input adds to the totals. Those of another round in its trial could not be judged either.
    pub fn obscures_totals(&self, stage: &Stage) -> bool {
        self.fault() == Some(Fault::Unusual) && stage.has_totals()
    }

    /// True if it changes the trial for good.
    fn is_last(&self) -> bool {
        self.load == Load::Whole
            || matches!(
                self.fault(),
                Some(
                    Fault::Reject
                        | Fault::AddPartitions
                        | Fault::RecreateTopic
                        | Fault::HandoverInOutage
                )
            )
    }

    /// True if an operator acts in the middle of a story, so that its key is updated before and after that.
    fn interrupts_story(&self, stage: &Stage) -> bool {
        self.setting() == Setting::Operator && stage.splits_stories()
    }

    /// Returns the most records of each source, and the longest interval between them in milliseconds.
    fn input(&self, stage: &Stage) -> Vec<(u64, u64)> {
        match self.load {
            // The fresh input has the rest of the story.
            _ if self.interrupts_story(stage) => vec![(stage.pass / 2, 100)],
            // It could be deleted too. The fresh input follows anyway.
            _ if self.fault() == Some(Fault::Retention) || self.setting() == Setting::Operator => {
                Vec::new()
            }
            // Its steps send the input.
            _ if self.fault() == Some(Fault::Handover) => Vec::new(),
            Load::Burst => vec![(stage.burst(), 0), (STRAGGLERS, 1_000)],
            Load::Trickle => vec![(stage.burst(), 500)],
            Load::Steady => vec![(MAX_LOAD, 300)],
            Load::Until(last) => vec![(stage.samples_of(last.source), 100)],
            Load::Batch => {
                let has_statuses = self.faults.iter().any(|it| it.length == Length::EachStatus);
                let least = if has_statuses { statuses(stage).len() as u64 } else { 2 };
                let samples = stage.samples().into_iter().map(|sample| sample.index + 1);
                vec![(samples.fold(least, u64::max), 0)]
            }
            Load::Interleaved => vec![(stage.burst() + STRAGGLERS, 0)],
            Load::Whole => vec![(RECORDS - 2 * stage.probe - stage.closing(), 0)],
        }
    }

    /// Returns the further input that follows each fault: after which fault, how long after it, and as in [`Self::input`].
    fn late_input(&self, stage: &Stage) -> Vec<(usize, Span, (u64, u64))> {
        use Fault::*;
        let mut all = Vec::new();
        let faults = self.faults.iter().enumerate().filter(|_| !self.load.ends_at_fault());
        for (index, Injection { fault, length, .. }) in faults {
            // Sends to each partition of the topic should fail, and not only the one at the point.
            let is_of_topic = matches!(fault, Offline | RejectRecords);
            all.extend(is_of_topic.then(|| (index, TAKES_EFFECT, (stage.burst(), 100))));
            // Input that arrives just after an outage can overtake the retries. But it would overwrite a lost value.
            let outage = length
                .time()
                .filter(|_| matches!(fault, Unavailable | Refuse | Offline | ClusterOutage));
            all.extend(
                outage.filter(|_| !stage.has_totals()).map(|it| (index, it, (stage.probe, 500))),
            );
        }
        all
    }

    /// True if its fault meets only records that even a brief serial run has.
    pub fn is_small(&self, stage: &Stage) -> bool {
        let input = self.input(stage).into_iter().map(|(records, _)| records).sum::<u64>();
        stage.probe + input <= retrial_host::TRAINING_RECORDS
            && !matches!(self.fault(), Some(Fault::Backlog | Fault::HotKey))
    }

    /// Returns the records of each source that precede its fresh input.
    fn before_fresh(&self, stage: &Stage) -> u64 {
        let late = self.late_input(stage).into_iter().map(|it| it.2);
        let late = late.chain((self.fault() == Some(Fault::Handover)).then_some((HANDED_OVER, 0)));
        self.input(stage).into_iter().chain(late).map(|it| it.0).sum()
    }

    /// Returns when a send begins, in a round whose fault waits for no action. Positions count from 1.
    fn delay(&self, stage: &Stage, position: u64, send: &Action) -> Span {
        let Injection { fault, point, .. } = &self.faults[0];
        let lags = |actor| stage.lagging(&point.kind.what).contains(&actor);
        match send {
            Action::Send { actor, .. } if *fault == Fault::Lag && lags(actor) => LAG,
            _ if stage.plan.has_followers() => Span::default(),
            // Each send comes in a segment of its own, which compaction needs.
            _ => Span::from_millis(position * 1_500),
        }
    }

    /// Returns the steps of its faults. The point of the first is counted from the step `previous`.
    fn fault_steps(&self, stage: &Stage, number: usize, mut previous: Option<String>) -> Vec<Step> {
        let each = self.faults.iter().enumerate().flat_map(|(index, fault)| {
            let id = fault_id(number, index);
            let after = previous.replace(id.clone());
            fault
                .steps(stage, self.load, &id, after.as_deref())
                .expect("only faults that apply are planned")
        });
        each.collect()
    }

    /// Returns the steps of a round that sends the records with these numbers from each source, and begins at `begins`.
    fn steps(
        &self,
        stage: &Stage,
        number: usize,
        records: Range<u64>,
        begins: Trigger,
    ) -> Vec<Step> {
        if let Load::Until(last) = self.load {
            return self.steps_until(last, stage, number, records, begins);
        }
        let (round, records) = (round_id(number), records.end - records.start);
        let is_interleaved = self.load == Load::Interleaved;
        let middle = if is_interleaved {
            let wait = Span(STORY_GAP.0 - Duration::from_secs(1));
            Some(Trigger::After { step: round.clone(), wait })
        } else {
            self.interrupts_story(stage).then(|| caught_up(&round))
        };
        let middle_id = format!("middle-{number}");
        let middle = middle.map(|trigger| step(Some(&middle_id), trigger, Action::Note));
        let counted_from = if middle.is_some() { &middle_id } else { &round };
        let mut faults = self.fault_steps(stage, number, Some(counted_from.clone()));
        for (index, wait, input) in self.late_input(stage) {
            let trigger = Trigger::After { step: fault_id(number, index), wait };
            faults
                .extend(sends(stage, input).into_iter().map(|it| step(None, trigger.clone(), it)));
        }
        let fresh = sends(stage, (records - self.before_fresh(stage), 100));
        let mut sends: Vec<_> =
            self.input(stage).into_iter().flat_map(|it| sends(stage, it)).collect();
        // Irregular records take the place of the burst, so that all producers stay at the same record.
        if let Some(Action::Send { actor: own, records, .. }) =
            faults.first().map(|it| &it.action).filter(|_| self.setting() == Setting::Irregular)
        {
            sends.retain(|it| !matches!(it, Action::Send { actor, records: burst, .. } if (actor, burst) == (own, records)));
        }
        let input = match faults.first().map(|it| &it.trigger) {
            _ if middle.is_some() => {
                for send in sends.iter_mut().filter(|_| is_interleaved) {
                    let Action::Send { every, with, .. } = send else { continue };
                    *every =
                        Some(SpanRange { min: STORY_GAP, max: STORY_GAP, ..SpanRange::default() });
                    *with = Some(Irregularity::Interleaved);
                }
                together(&round, begins, sends).into_iter().chain(middle).collect()
            }
            Some(Trigger::After { .. }) => {
                let later = (1..).zip(sends).map(|(position, send)| {
                    let wait = self.delay(stage, position, &send);
                    step(None, Trigger::After { step: round.clone(), wait }, send)
                });
                [step(Some(&round), begins, Action::Note)].into_iter().chain(later).collect()
            }
            _ => together(&round, begins, sends),
        };
        [input, faults, together(&fresh_id(number), caught_up(counted_from), fresh)].concat()
    }

    /// Like [`Self::steps`]. The `last` sample follows once the work of those before it is done, so that the fault meets its own
    /// calls. The fresh input lets the sources catch up with each other.
    fn steps_until(
        &self,
        last: Sample,
        stage: &Stage,
        number: usize,
        records: Range<u64>,
        begins: Trigger,
    ) -> Vec<Step> {
        let (round, samples) = (round_id(number), stage.samples_of(last.source));
        let turns = (last.index + samples - records.start % samples) % samples;
        let (mut earlier, mut fresh) = (Vec::new(), Vec::new());
        for (index, source) in stage.sources().enumerate() {
            let before = turns + u64::from(index < last.source);
            earlier.extend((before > 0).then(|| send(source, (before, 100))));
            let sent = before + u64::from(index == last.source);
            fresh.push(send(source, (records.end - records.start - sent, 100)));
        }
        let after = |step: &str, wait| Trigger::After { step: step.to_owned(), wait };
        let (mut steps, trigger) = match earlier[..] {
            [] => (together(&round, begins, vec![Action::Note]), after(&round, Span::default())),
            _ => (together(&round, begins, earlier), caught_up(&round)),
        };
        let id = last_id(number);
        steps.extend(match self.fault() {
            None => vec![step(None, after(&id, OBSERVED), Action::Note)],
            Some(_) => self.fault_steps(stage, number, Some(id.clone())),
        });
        let source = stage.sources().nth(last.source).expect("a sample has a source");
        steps.push(step(Some(&id), trigger, send(source, (1, 0))));
        [steps, together(&fresh_id(number), caught_up(&id), fresh)].concat()
    }
}

/// Returns the id of the step with which a round begins. Rounds count from 1.
pub(crate) fn round_id(number: usize) -> String {
    format!("round-{number}")
}

/// Returns the id of the step that injects a round's first or second fault.
pub(crate) fn fault_id(number: usize, index: usize) -> String {
    format!("{}-{number}", ["fault", "second"][index])
}

/// Returns the id of the step that sends the last record of a round that ends at its fault.
pub(crate) fn last_id(number: usize) -> String {
    format!("last-{number}")
}

/// Returns the id of the step that sends a round's fresh input.
pub(crate) fn fresh_id(number: usize) -> String {
    format!("fresh-{number}")
}

/// The id of the step that sends the first input.
pub(crate) const WARM_UP: &str = "warm-up";

/// The id of the step that fires if nothing is left after the last round.
pub(crate) const END: &str = "end";

fn send(source: &str, (records, interval): (u64, u64)) -> Action {
    let every = Some(SpanRange { max: Span::from_millis(interval), ..SpanRange::default() });
    Action::Send { actor: source.to_owned(), records, every, with: None, value: None }
}

fn sends(stage: &Stage, input: (u64, u64)) -> Vec<Action> {
    stage.sources().map(|source| send(source, input)).collect()
}

fn caught_up(after: &str) -> Trigger {
    when(EventName::CaughtUp, Some(after))
}

/// Returns the records of each source in a trial: in its warm-up, in each round, and after the last.
///
/// A round ends no later if it begins earlier, so any part of a pack fits into a trial too.
pub(crate) fn sizes(stage: &Stage, rounds: &[Round]) -> Vec<u64> {
    // Other rounds send further records, or change the partitions.
    let is_regular = rounds.iter().all(|round| round.setting() == Setting::Regular);
    let mut sent = 0;
    let mut with_probe = |before: u64, unit: u64| {
        let probe = stage.probes.get((sent + before) as usize).filter(|_| is_regular);
        let size = (sent + before + probe.unwrap_or(&stage.probe)).next_multiple_of(unit) - sent;
        sent += size;
        size
    };
    let is_cold = rounds.iter().any(|round| round.fault() == Some(Fault::FirstKill));
    let mut sizes = vec![if is_cold { 0 } else { with_probe(0, stage.pass) }];
    for round in rounds {
        let unit = if round.load == Load::Whole { 1 } else { stage.pass };
        sizes.push(with_probe(round.before_fresh(stage), unit));
    }
    sizes.push(if stage.closing() > 0 { with_probe(0, stage.pass) } else { 0 });
    sizes
}

fn together(id: &str, trigger: Trigger, actions: Vec<Action>) -> Vec<Step> {
    let steps = actions.into_iter().enumerate().map(|(index, action)| match index {
        0 => step(Some(id), trigger.clone(), action),
        _ => step(None, Trigger::After { step: id.to_owned(), wait: Span::default() }, action),
    });
    steps.collect()
}

/// Returns the plan of a trial with these rounds. Without paced input there can be only one. If it `is_hurried`, it may take
/// a slow recovery for a failure.
pub(crate) fn plan_of(stage: &Stage, rounds: &[Round], is_hurried: bool) -> Plan {
    let mut plan = stage.plan.clone();
    let has = |fault| rounds.iter().any(|it| it.fault() == Some(fault));
    let (sizes, mut last) = (sizes(stage, rounds), None);
    let probe = |id: &str, after: Option<&str>, records| {
        together(id, when(EventName::Quiescent, after), sends(stage, (records, 100)))
    };
    if plan.run.paced && sizes[0] > 0 {
        plan.steps.extend(probe(last.insert(WARM_UP.to_owned()), None, sizes[0]));
    }
    for (number, round) in (1..).zip(rounds) {
        if !plan.run.paced {
            plan.steps.extend(round.fault_steps(stage, number, None));
            continue;
        }
        let first = sizes[..number].iter().sum();
        let begins = when(EventName::Quiescent, last.replace(fresh_id(number)).as_deref());
        plan.steps.extend(round.steps(stage, number, first..first + sizes[number], begins));
    }
    if stage.closing() > 0 {
        plan.steps.extend(probe("closing", last.as_deref(), sizes[rounds.len() + 1]));
        last = Some("closing".to_owned());
    }
    if plan.run.end == End::Quiescent {
        plan.steps.push(step(Some(END), when(EventName::Quiescent, last.as_deref()), Action::Note));
    }
    for (name, group) in &mut plan.groups {
        if stage.works_alone(name) && !rounds.iter().any(|round| round.needs_all_members(stage)) {
            group.spare_members = group.members.len() - 1;
        }
    }
    if rounds.iter().any(|it| it.setting() == Setting::Irregular) {
        plan.groups
            .values_mut()
            .filter_map(|it| it.app.restart_after.as_mut())
            .for_each(|it| *it = CRASH_LOOP_RESTART);
    }
    for (name, producer) in
        plan.producers.iter_mut().filter(|(_, it)| has(Fault::Transactions) && !it.is_program())
    {
        producer.config = [("transactional.id".to_owned(), format!("retrial-{name}"))].into();
        // A total is not known for a part of the records.
        (producer.app.records_per_transaction, producer.app.abort_every) =
            (2, (!stage.has_totals()).then_some(3));
    }
    // Otherwise no record with a key would go to a new partition for five minutes.
    for producer in
        plan.producers.values_mut().filter(|it| has(Fault::AddPartitions) && !it.is_program())
    {
        producer.config.insert("metadata.max.age.ms".to_owned(), "500".to_owned());
    }
    // Clients find new partitions only after five minutes, and a backoff may have grown as long as the outage.
    let is_slow = has(Fault::AddPartitions)
        || rounds.iter().flat_map(|it| &it.faults).any(|it| it.length == Length::Patience);
    if is_hurried && !has(Fault::AddPartitions) {
        plan.run.ignores_sleeps = true;
        plan.run.idle_timeout =
            Some(Span(plan.idle_timeout().min(HURRIED_TIMEOUT + stage.session)));
    } else if is_slow {
        plan.run.idle_timeout =
            Some(Span(plan.idle_timeout().max(GIVES_UP_WITHIN + HURRIED_TIMEOUT)));
    }
    plan
}

/// Returns the plan of a trial in which further input follows the warm-up, whether or not that has settled.
pub(crate) fn continued_warm_up(stage: &Stage, rounds: &[Round]) -> Plan {
    const REST: &str = "rest";
    let warm_up = sizes(stage, rounds)[0];
    let later = Trigger::After { step: WARM_UP.to_owned(), wait: STORY_GAP };
    let steps = [
        together(WARM_UP, when(EventName::Quiescent, None), sends(stage, (warm_up, 100))),
        together(REST, later, sends(stage, (RECORDS - warm_up, 100))),
        vec![step(Some(END), when(EventName::Quiescent, Some(REST)), Action::Note)],
    ];
    Plan { steps: steps.concat(), ..plan_of(stage, rounds, false) }
}

/// Divides rounds into packs that fit into one trial each, keeping their order as far as possible. `is_first` says
/// that no others have been run.
pub(crate) fn packs(stage: &Stage, rounds: Vec<Round>, is_first: bool) -> Vec<Vec<Round>> {
    if !stage.plan.run.paced {
        return rounds.chunks(UNPACKED).map(<[_]>::to_vec).collect();
    }
    let mut packs: Vec<Vec<Round>> = Vec::new();
    let most = capacity(&stage.plan);
    // Only regular rounds are so many that it pays to divide them further.
    let is_alone = |round: &Round| round.setting() == Setting::Regular && round.is_alone(stage);
    for round in rounds {
        let has_room = |(index, pack): &(usize, &mut Vec<Round>)| {
            // Results come at the end of a trial, and the first should come early.
            let most = if *index == 0 && is_first { most.min(RECORDS) } else { most };
            let all = || pack.iter().chain([&round]);
            let is_alike = |other: &Round| {
                other.setting() == round.setting() && is_alone(other) == is_alone(&round)
            };
            // Most programs stop at a rejection, and the finding would have to be repeated alone.
            pack.iter().all(|other| is_alike(other) && !other.is_last())
                && !matches!(
                    round.fault(),
                    Some(Fault::FirstKill | Fault::Reject | Fault::Transactions)
                )
                && !all().any(|it| it.obscures_totals(stage))
                && all().filter(|it| it.is_long()).count() <= MAX_LONG
                && sizes(stage, &Vec::from_iter(all().cloned())).iter().sum::<u64>() <= most
        };
        match packs.iter_mut().enumerate().find(has_room) {
            Some((_, pack)) => pack.push(round),
            None => packs.push(vec![round]),
        }
    }
    packs
}

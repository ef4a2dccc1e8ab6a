//! Generates rounds from the space: each fault at each of its points, then pairs, and then random ones.

use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;
use retrial_history::Treatment;
use retrial_plan::{EventName, Span};
use retrial_trial::ActKind;
use retrial_types::SortedSet;

use crate::attempt::{Attempt, Tried};
use crate::faults::Injection;
use crate::occurrences::MAX_OCCURRENCES;
use crate::options::Options;
use crate::points::{Point, select};
use crate::rounds::{Round, Setting};
use crate::space::{Aim, Fault, Length, Load};
use crate::stage::Stage;

/// The faults that may follow another, the likeliest to matter first.
const SECOND: [Fault; 9] = {
    use Fault::*;
    [
        Kill,
        Unavailable,
        RejectRecords,
        Reset,
        Refuse,
        Offline,
        CoordinatorCrash,
        Terminate,
        LeaderIsolated,
    ]
};
/// How much likelier a round is to be varied if it has led to new behaviour.
const NOVELTY: u32 = 8;
/// The most rounds that are kept to be varied.
const MAX_CORPUS: usize = 2_000;

/// True if an output is judged by its final state.
fn has_state(stage: &Stage) -> bool {
    stage.outputs().any(|output| matches!(output, Treatment::Judged { is_state: true, .. }))
}

/// Returns a fault at each of its points at which it applies.
fn injections(stage: &Stage, fault: Fault, points: &[Point]) -> Vec<Injection> {
    let mut all = Vec::new();
    let aims = fault.entry().aims.iter();
    for &(length, aim) in aims.filter(|(_, aim)| *aim != Aim::Read || has_state(stage)) {
        for point in select(aim, points, &stage.plan) {
            let count = match stage.plan.run.paced {
                _ if matches!(fault, Fault::FirstKill | Fault::Flaky) || aim == Aim::Topic => 1,
                // Later records follow the first.
                true if aim == Aim::Read => 1,
                // Within the burst, and so early that the point occurs whatever the timing.
                true => {
                    if point.fits(Aim::Fetch) || point.fits(Aim::Commit) {
                        1
                    } else {
                        point.times.div_ceil(6).min(3)
                    }
                }
                // At the median, a program is neither starting nor finishing.
                false => point.times.div_ceil(2),
            };
            let injection = Injection { fault, length, point, count };
            if !all.contains(&injection) && injection.applies(stage) {
                all.push(injection);
            }
        }
    }
    all
}

/// Returns a round for each fault at each of its points, the likeliest faults first.
pub(crate) fn singles(stage: &Stage, points: &[Point]) -> Vec<Round> {
    let all = Fault::all().flat_map(|fault| injections(stage, fault, points));
    let rounds = all.chain(kills_at_last_input(stage, points)).map(|it| {
        let has_extras =
            || stage.source_of(&it.point.kind.what).is_some_and(|it| stage.judges_extras(it));
        let load = match it.fault {
            Fault::Backlog if !has_extras() => Load::Whole,
            // A key then has records in its old partition and in its new one.
            Fault::AddPartitions if stage.splits_stories() => Load::Interleaved,
            _ if it.point == Point::early_commit(&it.point.kind.actor) => Load::Steady,
            // A partition takes a moment to go offline, and a burst would be over by then.
            Fault::KillInOutage
            | Fault::TerminateInOutage
            | Fault::RebalanceInOutage
            | Fault::HandoverInOutage
                if it.point.fits(Aim::Send) =>
            {
                Load::Steady
            }
            fault => fault.entry().load,
        };
        Round { faults: vec![it], load }
    });
    let mut rounds: Vec<_> = rounds.collect();
    let at_last_record = at_last_record(stage, &rounds);
    // Unpaced input has no round with a batch, which otherwise has the statuses.
    for round in rounds.iter_mut().filter(|_| !stage.plan.run.paced) {
        round.faults[0] = round.faults[0].with_each_status(stage);
    }
    rounds.extend(at_last_record);
    rounds.extend(interleaved(stage, &rounds));
    rounds.extend(within_stories(stage, points));
    // Most public applications fail at an error of a peer (benches/applications/README.md), and those rounds restart no program.
    let is_fruitful = |round: &Round| {
        matches!(round.fault(), Some(Fault::Error | Fault::Unavailable | Fault::Refuse))
    };
    rounds.sort_by_key(|round| (!is_fruitful(round), round.fault()));
    rounds
}

/// Returns SIGKILL at the last fetch and commit of unpaced input, since later input overwrites the total that an earlier one has lost.
fn kills_at_last_input(stage: &Stage, points: &[Point]) -> Vec<Injection> {
    if stage.plan.run.paced || !stage.has_totals() {
        return Vec::new();
    }
    let last = points.iter().filter(|point| point.fits(Aim::Fetch) || point.fits(Aim::Commit));
    let kill = |point: &Point| Injection {
        fault: Fault::Kill,
        length: Length::Own,
        count: point.times,
        point: point.clone(),
    };
    last.map(kill).collect()
}

/// Returns those of these rounds once more in which a later record may overwrite what the fault has lost, remove what that has left, or
/// resume the failed work. The fault then meets the last record.
fn at_last_record(stage: &Stage, rounds: &[Round]) -> Vec<Round> {
    let has_entries = stage.setup.contracts.values().any(|contract| contract.has_pending_entries)
        || has_state(stage);
    let repeated = rounds.iter().map(|round| &round.faults[0]).filter(|injection| {
        use Fault::*;
        match injection.fault {
            // Only what is stored outlasts a restart.
            Kill | Terminate | PowerLoss | LeaderIsolated => has_entries,
            Unavailable | Refuse | Offline | RejectRecords if injection.length.is_long() => true,
            _ if injection.length.is_long() => false,
            Error | Reset | BulkItem | RejectRecords | Offline => true,
            Unavailable | Refuse | Throttle | Hang => injection.point.peer.is_some(),
            _ => false,
        }
    });
    match stage.samples().last() {
        // `Occurrences::aimed` replaces this sample with the first that reaches the point.
        Some(&last) if stage.plan.run.paced => {
            repeated.map(|fault| Round::of(fault, 1, Load::Until(last))).collect()
        }
        // Each needs a trial of its own, so only writes get one, and only errors meet all that follow the last fetch.
        _ if stage.plan.has_programs() => {
            let writes =
                repeated.filter(|fault| fault.point.is_write || fault.point.fits(Aim::Send));
            let last = writes.flat_map(|fault| {
                let Point { times, final_times, .. } = fault.point;
                let is_error = matches!(fault.fault, Fault::Error | Fault::Unavailable);
                let calls = if is_error { final_times.clamp(1, MAX_OCCURRENCES as u64) } else { 1 };
                let later = (times + 1 - calls..=times).filter(|count| *count > fault.count);
                later.map(|count| Round::of(fault, count, Load::Trickle))
            });
            last.collect()
        }
        _ => Vec::new(),
    }
}

/// Returns rounds that inject a fault in the middle of a story: SIGKILL after a commit, and a pause after each kind of read. A
/// burst brings a whole story in one poll, so the records come one by one.
fn within_stories(stage: &Stage, points: &[Point]) -> Vec<Round> {
    if !stage.has_stories() {
        return Vec::new();
    }
    let steps = stage.pass.clamp(3, 4) - 1;
    // The usual round has the first read.
    let all = [(Fault::Kill, Aim::Commit, 1), (Fault::Pause, Aim::Read, 2)];
    let rounds = all.into_iter().flat_map(|(fault, aim, first)| {
        let aimed = injections(stage, fault, points).into_iter();
        let aimed =
            aimed.filter(move |own| own.point.fits(aim) && (aim != Aim::Read || has_state(stage)));
        aimed.flat_map(move |own| {
            (first..=steps).map(move |count| Round::of(&own, count, Load::Trickle))
        })
    });
    rounds.collect()
}

/// Returns the first brief round of each fault once more, with entities that get records before it, during it and after it.
fn interleaved(stage: &Stage, rounds: &[Round]) -> Vec<Round> {
    if !stage.splits_stories() {
        return Vec::new();
    }
    let brief =
        rounds.iter().filter(|round| round.setting() == Setting::Regular && !round.is_long());
    let (skipped, mut seen) =
        ([Fault::FirstKill, Fault::Handover, Fault::HandoverInOutage], SortedSet::new());
    // A story of requests ends at a failure. So only a fault after the response can let the next request overtake this one.
    let faults =
        brief.map(|round| &round.faults[0]).filter(|Injection { fault, point, .. }| {
            !skipped.contains(fault)
                && seen.insert((*fault, point.kind.name == EventName::Accepted))
        });
    let rounds = faults.map(|fault| {
        let count = match fault.point.kind.name {
            _ if stage.plan.callers.is_empty() => 1,
            // The work of this request waits behind that of the one before.
            EventName::Accepted => 3,
            // One story gets past the fault first.
            _ => 2,
        };
        Round::of(fault, count, Load::Interleaved)
    });
    rounds.collect()
}

/// Returns the rounds in which one member alone has sent or written what no trial without faults does, such as a dead letter.
/// Members may get in each other's way there, for example by sharing a transactional id.
pub(crate) fn with_new_writes(stage: &Stage, known: &[Point], singles: &[Tried]) -> Vec<Round> {
    let mut seen = SortedSet::new();
    let mut is_worth = |tried: &Tried| {
        let writes = tried.points.iter().filter(|point| point.is_write || point.fits(Aim::Send));
        let new = writes.filter(|point| known.iter().all(|other| other.kind != point.kind));
        // A long round is repeated only for what no other has shown.
        new.filter(|point| seen.insert(point.kind.clone()) || !tried.round().is_long()).count() > 0
    };
    let passed = singles.iter().filter(|tried| tried.has_fired && !tried.fails());
    let alone = passed.filter(|tried| tried.round().is_alone(stage) && is_worth(tried));
    alone.map(|tried| tried.round().clone()).collect()
}

/// Returns the rounds that have killed a member which writes to its own disk. Another member has taken over its partitions
/// without those files, so only a member that is alone shows how it resumes from them.
pub(crate) fn with_local_state(stage: &Stage, known: &[Point], singles: &[Tried]) -> Vec<Round> {
    let has_files = |group: &String| {
        let mut own = known.iter().filter(|point| point.kind.actor == *group);
        stage.plan.groups.contains_key(group)
            && stage.works_alone(group)
            && own.any(|point| point.is_write && point.peer.is_none())
    };
    let is_worth = |round: &&Round| {
        matches!(round.fault(), Some(Fault::Kill | Fault::KillInOutage | Fault::PowerLoss))
            && has_files(&round.faults[0].point.kind.actor)
    };
    let passed = singles.iter().filter(|tried| tried.has_fired && !tried.fails());
    passed.map(Tried::round).filter(is_worth).cloned().collect()
}

/// True if a second fault can follow the round's.
fn is_first_of_pair(round: &Round) -> bool {
    round.faults.len() == 1
        && round.fault() != Some(Fault::FirstKill)
        && round.setting() == Setting::Regular
}

fn seconds(stage: &Stage, point: &Point, options: &Options) -> Vec<Injection> {
    let all = SECOND
        .into_iter()
        .filter(|it| options.allows(*it))
        .filter_map(|it| injections(stage, it, std::slice::from_ref(point)).into_iter().next());
    all.map(|it| Injection { count: 1, ..it }).collect()
}

fn followed_by(round: &Round, second: Injection) -> Round {
    Round { faults: vec![round.faults[0].clone(), second], load: round.load }
}

/// Returns the pairs whose second fault is in code that only the first reaches, the likeliest first.
pub(crate) fn pairs(
    stage: &Stage,
    known: &[Point],
    singles: &[Tried],
    options: &Options,
) -> Vec<Round> {
    let mut seen: SortedSet<&ActKind> = known.iter().map(|it| &it.kind).collect();
    let mut firsts: Vec<_> = singles
        .iter()
        .filter(|it| {
            it.has_fired && !it.is_unsettled && !it.fails() && is_first_of_pair(it.round())
        })
        .collect();
    // A graceful restart is the cheapest way to a program's start, and a failing peer diverts more than one record.
    firsts.sort_by_key(|it| {
        let round = it.round();
        (round.is_long(), !matches!(round.fault(), Some(Fault::Terminate | Fault::Unavailable)))
    });
    let mut ranked = Vec::new();
    for tried in &firsts {
        for point in tried.points.iter().filter(|it| seen.insert(&it.kind)) {
            // The program's own error handling is less tested than that of its client library.
            let (stride, most) = if point.fits(Aim::Recovery) { (3, 2) } else { (1, SECOND.len()) };
            let all = (1..=most).zip(seconds(stage, point, options));
            ranked.extend(
                all.map(|(rank, second)| (rank * stride, followed_by(tried.round(), second))),
            );
        }
    }
    // A rejected record is diverted by a process that goes on. The first fault above may be one that ends it before its commit.
    for tried in firsts.iter().filter(|tried| tried.round().fault() == Some(Fault::RejectRecords)) {
        let new =
            tried.points.iter().filter(|point| known.iter().all(|old| old.kind != point.kind));
        let all = new.flat_map(|point| seconds(stage, point, options));
        for second in all.filter(|second| second.fault == Fault::RejectRecords) {
            let is_planned = ranked.iter().any(|(_, pair)| {
                pair.fault() == Some(Fault::RejectRecords)
                    && pair.faults[1].fault == second.fault
                    && pair.faults[1].point.kind == second.point.kind
            });
            ranked.extend((!is_planned).then(|| (1, followed_by(tried.round(), second))));
        }
    }
    ranked.sort_by_key(|it| it.0);
    ranked.into_iter().map(|it| it.1).collect()
}

/// Returns a trial with a crash at each group's first early commit. It has the same past, so that commit occurs again.
pub(crate) fn early_commits(tried: &[Tried]) -> Vec<Attempt> {
    let (mut seen, mut all) = (SortedSet::new(), Vec::new());
    for tried in tried
        .iter()
        .filter(|it| it.has_fired && !it.fails() && !it.is_unsettled && it.round().faults.len() < 2)
    {
        // A crash that was aimed there has done no harm.
        let is_spent = tried
            .round()
            .faults
            .iter()
            .any(|it| it.fault == Fault::Kill && it.point.fits(Aim::Commit));
        for group in tried.early.iter().filter(|it| {
            !is_spent
                && seen.insert((*it, tried.round().fault().map(|it| it.entry().dimension as u8)))
        }) {
            let mut attempt = tried.attempt.clone();
            let kill = Injection {
                fault: Fault::Kill,
                length: Length::Own,
                point: Point::early_commit(group),
                count: 1,
            };
            attempt.rounds.last_mut().expect("an attempt has a round").faults.push(kill);
            all.push(attempt);
        }
    }
    all
}

/// The rounds that random ones are variations of.
pub(crate) struct Corpus {
    /// Each with the points that followed its fault, and its weight.
    rounds: Vec<(Round, Vec<Point>, u32)>,
    seen: SortedSet<[ActKind; 2]>,
    rng: ChaCha8Rng,
}

impl Corpus {
    pub fn new(seed: u64) -> Self {
        Corpus { rounds: Vec::new(), seen: SortedSet::new(), rng: ChaCha8Rng::seed_from_u64(seed) }
    }

    /// Keeps a round if it `is_planned`, or if it has led to new behaviour.
    pub fn add(&mut self, tried: &Tried, is_planned: bool) {
        let is_new =
            tried.successions.iter().filter(|it| self.seen.insert((*it).clone())).count() > 0;
        let is_useful = tried.has_fired && !tried.round().faults.is_empty() && !tried.fails();
        if is_useful && (is_new || is_planned) && self.rounds.len() < MAX_CORPUS {
            self.rounds.push((
                tried.round().clone(),
                tried.points.clone(),
                if is_new { NOVELTY } else { 1 },
            ));
        }
    }

    /// Returns one of them with another load, occurrence, duration or second fault; `None` if there is none.
    pub fn vary(&mut self, stage: &Stage, options: &Options) -> Option<Round> {
        let rng = &mut self.rng;
        let (mut round, points, _) = self.rounds.choose_weighted(rng, |it| it.2).ok()?.clone();
        if round.setting() == Setting::Regular && !round.load.ends_at_fault() {
            round.load = *[Load::Burst, Load::Trickle, Load::Steady].choose(rng)?;
        }
        if is_first_of_pair(&round)
            && rng.random_bool(0.6)
            && let Some(point) = points.choose(rng)
        {
            let second = seconds(stage, point, options).choose(rng).cloned();
            round.faults.extend(second);
        }
        let ends_at_fault = round.load.ends_at_fault();
        for fault in round.faults.iter_mut().filter(|it| it.fault != Fault::FirstKill) {
            let most = if ends_at_fault {
                fault.count
            } else if stage.plan.run.paced {
                fault.point.times.div_ceil(2).min(stage.burst())
            } else {
                fault.point.times
            };
            fault.count = rng.random_range(1..=most);
            if matches!(fault.length, Length::Seconds | Length::Timeouts | Length::Of(_)) {
                fault.length = Length::Of(Span::from_millis(
                    rng.random_range(10..20) << rng.random_range(0..13),
                ));
            }
        }
        Some(round)
    }
}

//! Lists the kinds of action that the programs of a trial take. Each is a point at which a fault can be injected.

use std::fmt;

use retrial_history::{Change, EventId, NodeName, Output, Treatment};
use retrial_plan::{EARLY_OR_LAST, EventName::*, Plan};
use retrial_propose::looks_like_work;
use retrial_trial::{ActKind, Acts};
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::Trial;

use crate::{claims::is_under_test, space::Aim};

/// One kind of action.
#[derive(Clone, PartialEq, Debug)]
pub struct Point {
    /// Who does what.
    pub kind: ActKind,
    /// The service or server of an exchange.
    pub peer: Option<NodeName>,
    /// True if an action of this kind has changed something at its peer, or on the program's own disk.
    pub is_write: bool,
    /// How often it occurred.
    pub times: u64,
    /// How many of those times followed the last fetch.
    pub final_times: u64,
}

/// One action of a program under test.
pub struct Activity {
    /// The event that shows it.
    pub event: EventId,
    machine: NodeName,
    /// What kind of action it is.
    pub point: Point,
}

/// Returns the actions of the programs under test, in order.
pub fn activities(trial: &Trial) -> Vec<Activity> {
    let (plan, history) = (&*trial.plan, &trial.history);
    let (mut acts, mut all) = (Acts::default(), Vec::<Activity>::new());
    let mut has_written = SortedSet::new();
    // This only chooses where faults are aimed. The faults at other points can show the loss of any output.
    let is_work = |output: &Output| {
        let mut known =
            history.setup.contracts.values().flat_map(|it| it.select(Some(&output.destination)));
        looks_like_work(output)
            || (output.is_stored()
                && known.any(|it| matches!(it.treatment, Treatment::Judged { .. })))
    };
    for event in &history.events {
        if let Some(output) = event.kind.output()
            && is_work(output)
            && !matches!(output.change, Change::Rejected(_))
        {
            has_written.insert((output.by.clone(), event.node.clone()));
        }
        let Some(act) = acts.read(plan, event).filter(|it| is_under_test(plan, &it.kind.actor))
        else {
            continue;
        };
        let local = || {
            let write =
                if act.kind.name == Stored { event } else { history.causes(event.id).next()? };
            write.kind.output().filter(|it| it.by == write.node && it.record.is_none())
        };
        let is_on_disk =
            matches!(act.kind.name, Stored | Processed) && local().is_some_and(is_work);
        let is_own_point = match act.kind.name {
            // A write to a peer is an exchange, and an effect is a point only if it is no other action.
            Stored => act.peer.is_none() && is_on_disk,
            Processed if plan.runs_program(&act.machine) => {
                local().is_some_and(|it| !it.is_stored())
            }
            _ => true,
        };
        let peer = act.peer.filter(|_| matches!(act.kind.name, Requested | Responded));
        let is_write = act.kind.name == Responded
            && peer.as_ref().is_some_and(|it| {
                has_written.remove(&(act.machine.clone(), it.clone())) || is_under_test(plan, it)
            });
        let point = Point {
            kind: act.kind,
            peer,
            is_write: is_write || is_on_disk,
            times: 1,
            final_times: 1,
        };
        all.extend(is_own_point.then_some(Activity {
            event: event.id,
            machine: act.machine,
            point,
        }));
    }
    all
}

/// Returns the kinds of these actions, in the order in which they first occur.
pub(crate) fn points(activities: &[Activity]) -> Vec<Point> {
    let mut all: Vec<Point> = Vec::new();
    for Activity { point, .. } in activities {
        if point.fits(Aim::Fetch) {
            all.iter_mut().for_each(|known| known.final_times = 0);
        }
        match all.iter_mut().find(|it| it.kind == point.kind) {
            Some(known) => {
                (known.times, known.final_times) = (known.times + 1, known.final_times + 1);
                known.is_write |= point.is_write;
            }
            None => all.push(point.clone()),
        }
    }
    let writes: Vec<_> = all
        .iter()
        .filter(|it| it.is_write)
        .map(|it| ActKind { name: Requested, ..it.kind.clone() })
        .collect();
    all.iter_mut().for_each(|it| it.is_write |= writes.contains(&it.kind));
    all
}

/// Returns which kinds of action followed each other on one machine. A new pair shows that new code has run.
pub(crate) fn successions(activities: &[Activity]) -> SortedSet<[ActKind; 2]> {
    let mut last = SortedMap::new();
    let pairs = activities
        .iter()
        .filter_map(|it| Some([last.insert(&it.machine, &it.point.kind)?, &it.point.kind]));
    pairs.collect::<SortedSet<_>>().into_iter().map(|it| it.map(ActKind::clone)).collect()
}

/// Returns the points that an aim selects.
pub(crate) fn select(aim: Aim, points: &[Point], plan: &Plan) -> Vec<Point> {
    let mut all: Vec<&Point> = points.iter().filter(|it| it.fits(aim)).collect();
    // Of several equivalent points, the first write has most at stake.
    all.sort_by_key(|it| (it.kind.name == Polled, !it.is_write && it.peer.is_some()));
    let is_additional = |ActKind { actor, what, .. }: &ActKind| {
        let groups = plan.groups.get(actor).into_iter();
        groups.flat_map(|group| group.additional_groups.values()).any(|topics| topics[0] == **what)
    };
    let mut seen = SortedSet::new();
    all.retain(|&Point { kind, peer, .. }| match aim {
        Aim::Topic => seen.insert((&*kind.what, &None)),
        Aim::Fetch if is_additional(kind) => true,
        Aim::Fetch | Aim::Work => seen.insert((&kind.actor, &None)),
        Aim::Route if peer.as_ref().is_some_and(|it| plan.is_simulated_service(it)) => true,
        Aim::Route | Aim::Peer => seen.insert((&kind.actor, peer)),
        _ => true,
    });
    all.into_iter()
        .map(
            |it| {
                if aim == Aim::EarlyCommit {
                    Point::early_commit(&it.kind.actor)
                } else {
                    it.clone()
                }
            },
        )
        .collect()
}

impl Point {
    pub fn early_commit(group: &str) -> Point {
        let kind =
            ActKind { actor: group.to_owned(), name: OffsetsAccepted, what: EARLY_OR_LAST.into() };
        Point { kind, peer: None, is_write: false, times: 1, final_times: 1 }
    }

    pub(crate) fn fits(&self, aim: Aim) -> bool {
        let name = self.kind.name;
        match aim {
            Aim::Topic | Aim::Fetch => name == Polled,
            Aim::Request | Aim::Route | Aim::Bulk | Aim::Peer => name == Requested,
            Aim::Response => name == Responded && self.is_write,
            Aim::Read => name == Responded && !self.is_write,
            Aim::Write => matches!(name, Stored | Processed | Accepted),
            Aim::Send => name == Sent,
            Aim::Append => name == Appended,
            Aim::CommitRequest => matches!(name, Committing | TransactionEnding),
            Aim::Commit => matches!(name, OffsetsAccepted | TransactionDecided),
            Aim::EarlyCommit => name == OffsetsAccepted,
            Aim::Failure => matches!(name, Failed | TransactionAborted),
            Aim::Transaction => name == OffsetsSent,
            Aim::Recovery => matches!(
                name,
                Joined | Revoked | Retried | Failed | CommitFailed | TransactionAborted
            ),
            Aim::Work => matches!(name, Responded | Stored | Processed | Sent | Polled),
        }
    }
}

/// Writes `billing before POST payments/charges`.
impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ActKind { actor, name, what } = &self.kind;
        let when = match name {
            OffsetsAccepted if !what.is_empty() => {
                return write!(f, "{actor} after an early commit");
            }
            Polled => "after a fetch from ",
            Requested => "before ",
            Responded => "after ",
            Stored => "after a write to ",
            Processed => "after a record's effect",
            Accepted => "after accepting a request",
            Sent => "at a send to ",
            Appended => "after an append to ",
            Retried => "at a retried batch",
            Failed => "after a failed send",
            Committing => "at a commit request",
            OffsetsAccepted => "after a commit",
            CommitFailed => "after a failed commit",
            OffsetsSent => "after adding offsets to a transaction",
            TransactionEnding => "at a request to end a transaction",
            TransactionDecided => "after the end of a transaction",
            TransactionAborted => "after an aborted transaction",
            Joined => "after a join",
            Revoked => "at a revocation",
            _ => "after an acknowledgement",
        };
        write!(f, "{actor} {when}{what}")
    }
}

//! Lists the visible actions of the programs in a trial, and the points around them at which a fault can be injected.

use retrial_checker::{Trial, Verdict};
use retrial_history::{EventId, EventKind, ProgramEvent, Purpose, Setup, Standing};
use retrial_model::machine_of;
use retrial_plan::{
    EventName, Expectation, Guarantee, Observable, Plan, ServiceCall, Span, Subject, Trigger,
};
use retrial_trial::{Occurrence, occurrences};
use retrial_types::{SortedMap, TopicPartition};

use crate::claims::is_under_test;

/// What all actions of one kind have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Kind {
    /// The group, producer or server whose program acts.
    pub actor: String,
    pub name: EventName,
    /// A noun phrase: `a call to payments`.
    pub text: String,
}

/// One visible action of a program, or its arrival at a broker.
#[derive(Clone, Debug)]
pub(crate) struct Activity {
    pub kind: Kind,
    pub event: EventId,
    /// Its virtual time, in nanoseconds.
    pub at: u64,
    /// The program's machine.
    pub machine: String,
    /// The service, server or broker that has done the work and not responded yet.
    pub peer: Option<String>,
    pub partition: Option<TopicPartition>,
    /// Fires at this action, in any trial with the same history up to it.
    pub trigger: Trigger,
}

/// A moment at which a fault can be injected.
#[derive(Clone, Debug)]
pub(crate) struct Point {
    /// The last action before it.
    pub after: Activity,
    /// The time since that action.
    pub wait: Span,
    /// The next action, if the point is just before that one.
    pub before: Option<Kind>,
    /// `billing: after a call to payments`. Equal points of different trials have equal labels.
    pub label: String,
    /// True if it is at the last action of its kind.
    pub is_last: bool,
}

/// Returns the actions of the programs under test, in order.
pub(crate) fn activities(trial: &Trial) -> Vec<Activity> {
    let mut reader = Reader { trial, counts: SortedMap::new(), requests: SortedMap::new() };
    occurrences(&trial.history).iter().filter_map(|it| reader.read(it)).collect()
}

/// Returns the points after each kind of action, and then those before the second of each kind of pair of successive
/// actions. Each is at the median occurrence, where a program is neither starting nor finishing.
pub(crate) fn points(activities: &[Activity]) -> Vec<Point> {
    let mut kinds: SortedMap<&Kind, Vec<&Activity>> = SortedMap::new();
    let mut successions: SortedMap<(&Kind, &Kind), Vec<(&Activity, u64)>> = SortedMap::new();
    let mut last = SortedMap::new();
    for activity in activities {
        kinds.entry(&activity.kind).or_default().push(activity);
        if let Some(previous) = last.insert(&activity.machine, activity) {
            let all = successions.entry((&previous.kind, &activity.kind)).or_default();
            all.push((previous, activity.at));
        }
    }
    let after = kinds.values().map(|all| {
        let activity = all[all.len() / 2];
        Point::at(activity, &format!("after {}", activity.kind.text))
    });
    let before = successions.iter().map(|((first, second), all)| {
        let (previous, next_at) = all[all.len() / 2];
        Point {
            wait: Span::from_millis((next_at - previous.at).saturating_sub(1) / 1_000_000),
            before: Some(Kind::clone(second)),
            ..Point::at(previous, &format!("after {} and before {}", first.text, second.text))
        }
    });
    after.chain(before).collect()
}

/// Returns the points after the last fetch and the commit that follows it, for each group with a keyed store. An earlier loss
/// would be overwritten.
pub(crate) fn last_points(setup: &Setup, activities: &[Activity]) -> Vec<Point> {
    let groups = setup.groups.iter().filter(|(_, group)| {
        group
            .baseline
            .iter()
            .flat_map(|it| &it.outputs)
            .any(|it| matches!(it.standing, Standing::Judged { is_state: true, .. }))
    });
    let points = groups.filter_map(|(name, _)| {
        let at = activities
            .iter()
            .rposition(|it| *it.kind.actor == **name && it.kind.name == EventName::Polled)?;
        let fetch = &activities[at];
        let commit = activities[at..]
            .iter()
            .find(|it| it.machine == fetch.machine && it.kind.name == EventName::OffsetsAccepted);
        Some([fetch].into_iter().chain(commit))
    });
    points
        .flatten()
        .map(|it| Point {
            is_last: true,
            ..Point::at(it, &format!("after {} at the end of the input", it.kind.text))
        })
        .collect()
}

/// Returns the point after each group's first commit that passes unfinished work, where a crash would lose that work.
pub(crate) fn early_commits(trial: &Trial, activities: &[Activity]) -> Vec<Point> {
    let results = trial.plan.expectations.iter().zip(&trial.expectation_results);
    let points = results.filter_map(|(expectation, result)| {
        let Expectation::Guarantee { guarantee: Guarantee::NoCommitPassesUnprocessed, .. } =
            expectation
        else {
            return None;
        };
        let Some(Verdict::Violated { violations }) = &result.verdict else { return None };
        let is_evidence =
            |event| violations.iter().flat_map(|it| &it.why).any(|it| it.event == event);
        let commit = activities.iter().find(|it| {
            matches!(it.kind.name, EventName::OffsetsAccepted | EventName::Committed)
                && is_evidence(it.event)
        })?;
        Some(Point::at(commit, "after a commit that passes unfinished work"))
    });
    points.collect()
}

impl Point {
    fn at(activity: &Activity, when: &str) -> Point {
        let label = format!("{} {when}", activity.kind.actor);
        Point {
            after: activity.clone(),
            wait: Span::default(),
            before: None,
            label,
            is_last: false,
        }
    }
}

/// Turns the events of a trial into actions.
struct Reader<'t> {
    trial: &'t Trial,
    /// How often each event has occurred, by the `of` of its trigger.
    counts: SortedMap<(EventName, Option<String>), u64>,
    /// The machine whose request will cause this event at a broker, by the same key.
    requests: SortedMap<(EventName, Option<String>), String>,
}

impl Reader<'_> {
    fn read(&mut self, occurrence: &Occurrence) -> Option<Activity> {
        use EventName::*;
        let Occurrence { name, event, at, node, .. } = occurrence;
        let (plan, kind) = (&*self.trial.plan, &self.trial.history.event(*event).kind);
        let of_topic = |topic: &str| Some(plan.reference(topic, &[Subject::Topic]));
        let of_group = |group: &str| Some(plan.reference(group, &[Subject::Group]));
        let of = match (name, kind) {
            (Appended, _) => of_topic(occurrence.topic.as_ref()?.as_str()),
            (OffsetsAccepted, EventKind::Group { group, .. }) => of_group(group),
            (TransactionDecided, _) => None,
            _ if actor_of(node) != &**node => of_group(actor_of(node)),
            _ => Some(plan.reference(node, Subject::MACHINES)),
        };
        let key = (*name, of.clone());
        let count = self.counts.entry(key.clone()).or_default();
        *count += 1;
        let trigger = Trigger::When {
            event: *name,
            of: of.clone(),
            record: None,
            count: *count,
            after: None,
        };
        let (machine, peer) = match (name, kind.program()) {
            (Appended | OffsetsAccepted | TransactionDecided, _) => {
                (self.requests.remove(&key)?, Some(node.to_string()))
            }
            (_, Some(ProgramEvent::Called { caller, .. })) => {
                (caller.to_string(), Some(node.to_string()))
            }
            // A write to a service is a call.
            (Stored, _) if plan.services.contains_key(&**node) => return None,
            (_, Some(ProgramEvent::Output(output))) => {
                (output.by.to_string(), (*node != output.by).then(|| node.to_string()))
            }
            (_, Some(ProgramEvent::Accepted { by, .. })) => (by.to_string(), None),
            (_, Some(ProgramEvent::Reached { by, hop, .. })) => {
                (by.to_string(), database_of_hop(plan, node, *hop))
            }
            (Accepted, _) => {
                let call: ServiceCall = plan.callers.get(&**node)?.call.0.parse().ok()?;
                ((*plan.programs_at(&call.service).first()?).to_owned(), None)
            }
            (Processed, _) => {
                (machine_of(node).to_owned(), database_of_group(plan, actor_of(node)))
            }
            _ => (machine_of(node).to_owned(), None),
        };
        let actor = actor_of(&machine).to_owned();
        // No trigger counts the events of a producer's further clients.
        if !is_under_test(plan, &actor) || of.as_ref().is_some_and(|of| of.contains('+')) {
            return None;
        }
        let text = text(self.trial, occurrence, kind, peer.as_deref())?;
        let request = match (name, kind.program()) {
            (_, Some(ProgramEvent::Sent { topic, .. })) => Some((Appended, of_topic(topic))),
            (Committing, _) => Some((OffsetsAccepted, of_group(&actor))),
            (TransactionEnding, _) => Some((TransactionDecided, None)),
            _ => None,
        };
        self.requests.extend(request.map(|key| (key, machine.clone())));
        let partition = kind.partition().or(kind.polled().first().map(|it| &it.partition)).cloned();
        let kind = Kind { actor, name: *name, text };
        Some(Activity { kind, event: *event, at: *at, machine, peer, partition, trigger })
    }
}

/// Returns the group of a member, or else the machine itself.
fn actor_of(node: &str) -> &str {
    node.split('/').next().unwrap_or(node)
}

/// Returns the phrase for an action; `None` if the event is none.
fn text(
    trial: &Trial,
    occurrence: &Occurrence,
    kind: &EventKind,
    peer: Option<&str>,
) -> Option<String> {
    use EventName::*;
    if let Some(ProgramEvent::Sent { topic, .. }) = kind.program() {
        return Some(format!("a send to {topic}"));
    }
    let (plan, history) = (&*trial.plan, &trial.history);
    let has_baseline = |machine: &str| {
        history.setup.groups.get(actor_of(machine)).is_some_and(|it| it.baseline.is_some())
    };
    let cause = history.causes(occurrence.event).next().and_then(|it| it.kind.output());
    Some(match (occurrence.name, peer) {
        (Stored, _) => format!("a write to {}", kind.output()?.destination),
        (Called, _) if cause.is_some_and(|it| has_baseline(&it.by)) => {
            format!("a call to {}", cause?.destination.rsplit(' ').next()?)
        }
        // Any other output is an action of its own.
        (Processed, _) if has_baseline(&occurrence.node) && cause?.purpose != Purpose::Log => {
            return None;
        }
        (Called, Some(service)) => format!("a call to {service}"),
        (Processed | Reached, Some(server)) => format!("a row in {server}"),
        // A topic that is not in the plan cannot be named in a trigger.
        (Appended, _) => {
            let topic =
                occurrence.topic.as_ref().filter(|it| plan.topics.contains_key(it.as_str()))?;
            format!("an append to {topic}")
        }
        (name, _) => match name {
            Polled if !kind.polled().is_empty() => "a fetch",
            Processed if !ends_with_request(plan, actor_of(&occurrence.node)) => {
                "a record's effect"
            }
            Accepted => "accepting a request",
            Reached => "a request's effect",
            Acked => "an acknowledgement",
            Committing => "a commit request",
            OffsetsAccepted => "a commit",
            Committed => "a commit response",
            Joined => "a join",
            Revoked => "a revocation",
            TransactionBegun => "the start of a transaction",
            OffsetsSent => "adding offsets to a transaction",
            TransactionEnding => "a request to end a transaction",
            TransactionDecided => "the end of a transaction",
            TransactionCommitted => "a committed transaction",
            TransactionAborted => "an aborted transaction",
            Retried => "a retried batch",
            Failed => "a failed send",
            CommitFailed => "a failed commit",
            _ => return None,
        }
        .to_owned(),
    })
}

/// True if each effect of a group is a call or a send, which is an action of its own.
fn ends_with_request(plan: &Plan, group: &str) -> bool {
    plan.groups.get(group).is_some_and(|group| {
        let mut effects = group.effect.iter().map(|effect| &effect.observable);
        group.is_program()
            && effects.all(|it| matches!(it, Observable::Call(_) | Observable::Topic(_)))
    })
}

fn database_of_group(plan: &Plan, group: &str) -> Option<String> {
    plan.groups.get(group)?.effect.iter().find_map(|effect| server_of(plan, &effect.observable))
}

fn database_of_hop(plan: &Plan, source: &str, hop: usize) -> Option<String> {
    let effect = match plan.callers.get(source) {
        Some(caller) => caller.hops().nth(hop),
        None => plan.inputs.get(source)?.hops().nth(hop),
    };
    server_of(plan, &effect?.observable)
}

fn server_of(plan: &Plan, observable: &Observable) -> Option<String> {
    let Observable::Rows { database, .. } = observable else { return None };
    plan.servers.contains_key(database).then(|| database.clone())
}

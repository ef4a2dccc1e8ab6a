//! Writes a scenario for a command line, by running the program and supplying what it asks for.
//!
//! 1. The program runs without records, until it finds its brokers and topics, and joins a group or sends records.
//! 2. It gets records, until it finds the services that it calls and the topics that it writes.
//! 3. Each of its services fails, and then is down, for a while, until it finds its dead-letter topics and fallbacks.
//! 4. It runs twice, to see whether it can have several members.
//!
//! What counts as its work is not discovered: the baseline shows that.

mod draft;
mod value;

use std::sync::Arc;

use retrial_checker::{Trial, TrialEnd};
use retrial_history::{ClientEvent, EventKind, PROGRAM_FAILED, ProgramEvent, Standing};
use retrial_hunt::Find;
use retrial_plan::Plan;
use retrial_scenario::Scenario;
use retrial_trial::{run_observed, setup_of};

pub use self::draft::Program;
use self::draft::{Draft, Group, Purpose};
use crate::outputs::is_internal;
use crate::stage::{base_plan, economise, paced};

/// The most trials in which a program may keep asking for something new.
const MAX_ROUNDS: usize = 12;

/// The time from a member's first assignment to the first record, in seconds. A consumer that starts at the end of its
/// partitions must have done so by then.
const HEAD_START: u64 = 3;

/// Returns the name and the text of a scenario for the program. `progress` is told what is being looked for.
///
/// # Errors
/// Returns a message with the remedy if the program fails, or if something about it cannot be inferred.
pub fn discover(
    program: &Program,
    mut progress: impl FnMut(&str),
) -> Result<(String, String), String> {
    let mut draft = Draft::new(program, value::template(program.value.as_deref())?);
    progress("looking for its brokers, group and topics");
    let trial = settle(&mut draft, Purpose::Start)?;
    draft.group = group_of(&trial, program.topic.as_deref())?;
    if draft.group.is_none() {
        require_producer(&trial)?;
        return Ok((draft.name(), draft.text(Purpose::Check)));
    }
    progress("looking for the services and topics that it writes");
    let trial = settle(&mut draft, Purpose::Work)?;
    if let Some(failure) = failure(&trial) {
        return Err(format!(
            "the program failed on records like {}: {failure}\n  = help: pass a sample of its input with --value",
            draft.value
        ));
    }
    // One at a time, because the first failure hides what the program does about a later one.
    for service in draft.service_names() {
        progress("looking for a dead-letter topic");
        draft.failing = Some(service);
        settle(&mut draft, Purpose::Failure)?;
    }
    progress("trying a second member");
    draft.members = 2;
    let trial = run(&draft, Purpose::Work)?.0;
    progress("running its baseline");
    if failure(&trial).is_some() || trial.end != TrialEnd::Finished || has_local_state(&draft)? {
        draft.members = 1;
    }
    Ok((draft.name(), draft.text(Purpose::Check)))
}

/// True if the program keeps an aggregate on its own disk, which a second member would split.
fn has_local_state(draft: &Draft) -> Result<bool, String> {
    let plan = load(draft, Purpose::Check)?;
    // The check needs this very baseline.
    let setup = setup_of(&base_plan(paced(&plan).as_ref().unwrap_or(&plan), &[]));
    let mut outputs = setup.groups.values().flat_map(|it| &it.baseline).flat_map(|it| &it.outputs);
    Ok(outputs
        .any(|it| matches!(it.standing, Standing::Judged { is_state: true, is_local: true, .. })))
}

fn load(draft: &Draft, purpose: Purpose) -> Result<Arc<Plan>, String> {
    let name = draft.name();
    let scenario =
        Scenario::load(&name, &format!("{name}.scenario.toml"), &draft.text(purpose), &[]);
    Ok(scenario.map_err(|problems| format!("its scenario is not valid\n{problems}"))?.plan)
}

fn run(draft: &Draft, purpose: Purpose) -> Result<(Trial, retrial_trial::Observations), String> {
    let mut plan = load(draft, purpose)?;
    economise(Arc::make_mut(&mut plan));
    Ok(run_observed(&plan, plan.run.seed))
}

/// Runs the program until it asks for nothing new, and returns the last trial.
fn settle(draft: &mut Draft, purpose: Purpose) -> Result<Trial, String> {
    for _ in 0..MAX_ROUNDS {
        let (trial, observations) = run(draft, purpose)?;
        if draft.supply(&observations, &trial)? {
            continue;
        }
        return match (&trial.end, Find::of_end(&trial)) {
            (TrialEnd::Finished | TrialEnd::NoProgress { .. }, _) | (_, None) => Ok(trial),
            (_, Some(find)) => Err(find.to_string()),
        };
    }
    Err(format!(
        "the program still asked for new hosts or topics after {MAX_ROUNDS} runs, so it needs a scenario file"
    ))
}

/// Returns the error with which the program first exited.
fn failure(trial: &Trial) -> Option<&str> {
    trial.history.events.iter().find_map(|event| match &event.kind {
        EventKind::Client(ClientEvent::Error { name, message }) if **name == *PROGRAM_FAILED => {
            Some(&**message)
        }
        _ => None,
    })
}

/// Returns the group that the program has joined, and the topic that is its input; `None` if it has joined none.
fn group_of(trial: &Trial, wanted: Option<&str>) -> Result<Option<Group>, String> {
    let groups = &trial.history.setup.groups;
    let all: Vec<&str> = groups.values().flat_map(|group| &group.topics).map(|it| &**it).collect();
    let is_input = |topic: &&str| match wanted {
        Some(wanted) => *topic == wanted,
        None => {
            all.len() == 1
                || !(topic.contains("retry") || topic.ends_with("-dlt") || is_internal(topic))
        }
    };
    let mut inputs: Vec<&str> = all.iter().copied().filter(is_input).collect();
    inputs.dedup();
    let input = match inputs[..] {
        _ if all.is_empty() => return Ok(None),
        [input, ..] => input,
        [] if wanted.is_some() => {
            return Err(format!(
                "--topic {}: the program reads only {}",
                wanted.unwrap_or_default(),
                all.join(", ")
            ));
        }
        _ => {
            return Err(format!(
                "the program reads {}\n  = help: name the one that is its input with --topic",
                all.join(", ")
            ));
        }
    };
    let (name, group) = groups
        .iter()
        .find(|(_, it)| it.topics.iter().any(|it| **it == *input))
        .expect("a group reads it");
    let joined = trial.history.events.iter().find(|event| {
        matches!(&event.kind, EventKind::Client(ClientEvent::Joined { partitions, .. }) if !partitions.is_empty())
    });
    let topics = group.topics.iter().filter(|topic| !is_internal(topic));
    Ok(Some(Group {
        name: name.to_string(),
        topics: topics.map(ToString::to_string).collect(),
        inputs: group
            .topics
            .iter()
            .filter(|it| inputs.contains(&&***it))
            .map(ToString::to_string)
            .collect(),
        first_record: joined.map_or(0, |event| event.at.div_ceil(1_000_000_000)) + HEAD_START,
    }))
}

/// Fails unless the program has sent records and exited.
fn require_producer(trial: &Trial) -> Result<(), String> {
    let events = || trial.history.events.iter().filter_map(|event| event.kind.program());
    let has_sent = events().any(|event| matches!(event, ProgramEvent::Sent { .. }));
    let is_done = events().any(|event| matches!(event, ProgramEvent::ProducerDone { .. }));
    let problem = match failure(trial) {
        Some(failure) => return Err(format!("the program failed: {failure}")),
        None if !has_sent => "neither joined a consumer group nor sent a record",
        None if !is_done => "sent records and did not exit",
        None => return Ok(()),
    };
    Err(format!(
        "the program {problem} within {} s of virtual time\n  = help: a program that takes requests or reads its input \
         elsewhere needs a scenario file with [callers] or [inputs]",
        draft::START_SECONDS
    ))
}

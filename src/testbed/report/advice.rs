//! Attributes a violation to a piece of software, if it is a bug, and suggests a fix.

use retrial_history::ProgramEvent;
use retrial_model::machine_of;
use retrial_plan::{BugIn, Plan};
use retrial_types::SortedSet;
use retrial_verdicts::{Evidence, Trial, Violation};

use crate::timeline::fired_action;

/// Returns the evidence of a violation with its context. Only the plan knows what a step does.
pub fn evidence(trial: &Trial, violation: &Violation) -> Vec<Evidence> {
    let mut all = violation.evidence();
    for link in all.iter_mut().filter(|it| violation.context.contains(it)) {
        if let Some(action) = fired_action(trial, trial.history.event(link.event)) {
            link.says = format!("{}: {action}", link.says).into();
        }
    }
    all
}

/// Returns the sentences that follow the evidence of a violation, or `None` if it is not known what would help.
pub fn advice(trial: &Trial, violation: &Violation) -> Option<String> {
    let sentences: Vec<_> =
        bug(trial, violation).into_iter().chain(violation.advice().remedy).collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// Like [`advice`], for someone who runs a program and has none of its code. It has a remedy only if that is a setting, and
/// lists the client settings that the program's requests have shown.
pub fn advice_for_operator(trial: &Trial, violation: &Violation) -> Option<String> {
    let remedy = violation.advice().remedy.filter(|remedy| remedy.contains('='));
    let settings = client_settings(trial);
    let settings =
        (!settings.is_empty()).then(|| format!("Client settings that were seen: {settings}."));
    let sentences = bug(trial, violation).into_iter().chain(remedy).chain(settings.as_deref());
    Some(Vec::from_iter(sentences).join(" ")).filter(|text| !text.is_empty())
}

fn client_settings(Trial { plan, history, .. }: &Trial) -> String {
    let mut all = SortedSet::new();
    let producers = history.setup.producers.iter();
    for (_, producer) in producers.filter(|(name, _)| plan.runs_program(machine_of(name))) {
        all.insert(format!("acks={}", producer.acks));
        all.insert(format!("enable.idempotence={}", producer.idempotent));
    }
    for group in history.setup.groups.values().filter(|group| group.program) {
        let level = if group.read_committed { "read_committed" } else { "read_uncommitted" };
        all.insert(format!("isolation.level={level}"));
        all.extend(group.instance_ids.values().take(1).map(|id| format!("group.instance.id={id}")));
    }
    let mut ids = history.events.iter().filter_map(|event| match event.kind.program()? {
        ProgramEvent::TransactionsInitialised { transactional_id, .. }
            if plan.runs_program(machine_of(&event.node)) =>
        {
            Some(format!("transactional.id={transactional_id}"))
        }
        _ => None,
    });
    all.extend(ids.next());
    all.extend(history.setup.seen_settings.iter().map(|(name, value)| format!("{name}={value}")));
    Vec::from_iter(all).join(", ")
}

/// Returns a sentence that names the faulty software, or `None` if Kafka and its clients worked as designed.
pub(super) fn bug(trial: &Trial, violation: &Violation) -> Option<&'static str> {
    let component = violation.advice().bug?;
    let setup = &trial.history.setup;
    Some(match (component, involves_program(trial, violation)) {
        (BugIn::Client, true) => "This is a bug in your client library.",
        (BugIn::Either, true) => "This is a bug in your client library or in the broker.",
        (BugIn::Broker, _) if setup.apache_kafka => "This is a bug in Apache Kafka.",
        (BugIn::Either, _) if setup.apache_kafka => {
            "This is a bug in Apache Kafka or in Retrial's simulated client."
        }
        _ if trial.plan.historical_bugs.changed().next().is_some() => {
            "This is a bug in the release that [historical-bugs] selects, or else in Retrial."
        }
        _ => "This is a bug in Retrial, not in your program.",
    })
}

/// True if the evidence involves a real program. Evidence that names no client may concern any of them.
fn involves_program(trial: &Trial, violation: &Violation) -> bool {
    let nodes = violation.why.iter().map(|link| &trial.history.event(link.event).node);
    let clients: Vec<bool> = nodes.filter_map(|node| is_program(&trial.plan, node)).collect();
    if clients.is_empty() { trial.plan.has_programs() } else { clients.contains(&true) }
}

/// Returns whether a client is a real program, or `None` if the node is not a client.
fn is_program(plan: &Plan, node: &str) -> Option<bool> {
    let machine = retrial_model::machine_of(node);
    let group = plan.groups.values().find(|group| group.members.iter().any(|it| it == machine));
    let producer = plan.producers.get(machine).map(|producer| producer.program.is_some());
    let reader = plan.readers.contains_key(machine).then_some(false);
    group.map(|group| group.is_program()).or(producer).or(reader)
}

//! Describes anomalies of commits, ownership and rebalances.

use retrial_guarantees::{
    AssignedTwice, CommitLost, ForeignCommit, Hung, Lagging, NeedlessRevocation, OwnedTwice,
    RevokedLate, StaticRebalance, Unsettled, ZombieCommit,
};
use retrial_history::{ClientEvent, GroupChange};
use retrial_invariants::{Evidence, GroupedViolations, Violation, at};
use retrial_plan::Cause;

use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{
    describe_instance, evidence_of, why_commit_lost, why_hung, why_stalled, why_unsettled,
};

pub(super) fn foreign_commit(group: &str, anomaly: &ForeignCommit<'_>) -> Violation {
    let event = anomaly.write.event;
    let client = anomaly.write.client;
    let what = format!("{group} accepted a commit of {client}, which is not a member");
    Violation::new("foreign-commit", what, Cause::UnfencedCommit)
        .because(event.id, format!("{} accepted it", event.node))
}

pub(super) fn commit_lost(case: &Case<'_>, anomaly: &CommitLost<'_>) -> Violation {
    let CommitLost { group, commit: (partition, last), accepted, found: (offset, event) } =
        *anomaly;
    let node = &event.node;
    let now = offset.map_or_else(|| "nothing".into(), |offset| offset.to_string());
    let (instead, says) = match event.kind.client() {
        Some(ClientEvent::PositionSet { why, .. }) => (
            format!("{node} started at {now}"),
            format!("{node} started {partition} at offset {now} ({why})"),
        ),
        _ => (format!("{now} is left"), format!("the coordinator returns {now}")),
    };
    let what = format!("{group} committed offset {last} of {partition}, but {instead}");
    Violation::new("lost-commit", what, why_commit_lost(case, group, partition, accepted, event.id))
        .of([at(partition, last)])
        .because(accepted, format!("{group}'s commit of offset {last} was accepted"))
        .because(event.id, says)
}

pub(super) fn lagging(case: &Case<'_>, group: &str, anomaly: &Lagging<'_>) -> Violation {
    let Lagging { next: next @ (partition, _), reached } = *anomaly;
    let log = &case.logs[&partition];
    let what =
        format!("{group} committed up to {reached} of {partition}, which ends at {}", log.end);
    Violation::new("lag", what, why_stalled(case, group, next))
        .because(log.event, format!("{partition} ends at {}", log.end))
        .of([at(partition, reached)])
}

pub(super) fn hung(case: &Case<'_>, of: &str, &Hung { event, how }: &Hung<'_>) -> Violation {
    Violation::new("hang", format!("{} {how}", event.node), why_hung(case, of, event))
        .because(event.id, format!("the trial stopped waiting for {}", event.node))
}

pub(super) fn unsettled(case: &Case<'_>, group: &str, anomaly: &Unsettled<'_>) -> Violation {
    let Unsettled { state, event } = *anomaly;
    Violation::new(
        "unsettled-group",
        format!("{group} ended as {state}"),
        why_unsettled(case, group),
    )
    .because(event, format!("{group} is {state}"))
}

pub(super) fn assigned_twice(anomaly: &AssignedTwice<'_>) -> Violation {
    let AssignedTwice { decision, partition, owners: [one, other] } = *anomaly;
    let says = match decision.kind.group() {
        Some((_, GroupChange::Reconciling { epoch, .. })) => format!("epoch {epoch}"),
        Some((_, GroupChange::Generation { generation, .. })) => format!("generation {generation}"),
        _ => unreachable!("only these assign partitions"),
    };
    let what = format!("{one} and {other} were both given {partition}");
    Violation::new("two-owners", what, Cause::NotRevoked).because(decision.id, says)
}

pub(super) fn owned_twice(case: &Case<'_>, group: &str, anomaly: &OwnedTwice<'_>) -> Violation {
    let OwnedTwice { partition, joins } = *anomaly;
    let [one, other] = joins.map(|join| &*join.event.node);
    let shared = describe_instance(case, group, [one, other]);
    let cause = shared.as_ref().map_or(Cause::Unexplained, |_| Cause::Fenced);
    let owns = joins.map(|join| {
        let says = format!("{} owns {partition} in {}", join.event.node, join.generation);
        Evidence::new(join.event.id, says)
    });
    Violation::new("two-owners", format!("{one} and {other} both own {partition}"), cause)
        .with(owns)
        .with(shared.map(|says| Evidence::new(joins[1].event.id, says)))
}

pub(super) fn revoked_late(all: &[RevokedLate<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &RevokedLate { partition, assigned, generation, owner, revoked } in all {
        let node = &revoked.node;
        grouped.add(revoked.id, None, || {
            let what = format!("{owner} was given {partition} while {node} had it");
            Violation::new("two-owners", what, Cause::NotRevoked)
                .because(assigned, format!("generation {generation} gave it to {owner}"))
                .because(revoked.id, format!("{node} revoked it only then"))
        });
    }
    grouped.into_violations()
}

pub(super) fn zombie_commit(anomaly: &ZombieCommit<'_>) -> Violation {
    let ZombieCommit { partition, winner, sent, accepted } = *anomaly;
    let loser = &accepted.node;
    let what = format!("{loser} committed for {partition}, which {} had", winner.node);
    Violation::new("zombie-commit", what, Cause::Unexplained)
        .because(winner.id, format!("{} got {partition}", winner.node))
        .because(sent, format!("{loser} sent its commit"))
        .because(accepted.id, "the commit was accepted")
}

pub(super) fn needless_revocations(
    case: &Case<'_>,
    group: &str,
    all: &[NeedlessRevocation<'_>],
) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &NeedlessRevocation { partition, revoked, next } in all {
        let member = &revoked.node;
        let mut ownerships = case.group(group).ownerships.values().flatten();
        let keeps_any = ownerships.any(|it| it.began.node == *member && it.includes(revoked.id));
        let cause = if keeps_any { Cause::Unexplained } else { Cause::EagerRebalance };
        grouped.add((member, cause), None, || {
            let time = (next.began.at - revoked.at) / 1_000_000;
            let what = format!("{member} stopped {partition} for {time}ms although it kept it");
            Violation::new("needless-revocation", what, cause)
                .with([evidence_of(case, revoked)])
                .because(next.began.id, format!("{member} got {partition} back"))
        });
    }
    grouped.into_violations()
}

pub(super) fn static_rebalance(case: &Case<'_>, anomaly: &StaticRebalance<'_>) -> Violation {
    let StaticRebalance { before, stop, after } = *anomaly;
    let what = format!("{} did not get its assignment back after its restart", stop.node);
    Violation::new("static-rebalance", what, Cause::Unexplained)
        .with([before, stop, after].map(|event| evidence_of(case, event)))
}

//! The verdicts of a scenario that expects nothing: those that its author wants to know.

use retrial_checker::{Finding, Trial, Verdict};
use retrial_plan::{EffectKind, Guarantee, Plan, RecordAt};

/// Returns the verdict of each guarantee that is about something in the file.
///
/// Kafka's own promises about a thing that the scenario does not have, such as a second member, hold without saying.
pub(super) fn survey(trial: &Trial) -> Vec<Finding> {
    let findings = retrial_checker::survey(&trial.plan, &trial.history);
    let mut shown = Vec::new();
    for finding in &findings {
        if is_unpromised(finding.guarantee) || repeats(finding, &findings) {
            continue;
        }
        let is_violated = matches!(finding.verdict, Verdict::Violated { .. });
        if is_violated || is_in_file(&trial.plan, finding) {
            shown.push(finding.clone());
        }
    }
    shown
}

/// True for what Kafka does not promise: its breach is no fault, and a scenario may expect it.
fn is_unpromised(guarantee: Guarantee) -> bool {
    matches!(
        guarantee,
        Guarantee::TopicOrder
            | Guarantee::NoWriteCycle
            | Guarantee::OnlyMovedPartitionsStop
            | Guarantee::ProcessedInOrder
    )
}

/// True if the scenario has what the guarantee is about.
fn is_in_file(plan: &Plan, finding: &Finding) -> bool {
    let group = plan.groups.get(&finding.of);
    match finding.guarantee {
        Guarantee::OneOwner | Guarantee::LosersCannotCommit => {
            group.is_some_and(|group| group.members.len() > 1)
        }
        Guarantee::QuorumAgrees => plan.cluster.controllers.ids().count() > 1,
        Guarantee::ProtocolKept => false,
        Guarantee::ClusterHeals => plan.cluster.brokers > 1,
        Guarantee::EffectAtMostOnce | Guarantee::EffectAtLeastOnce => {
            group.is_some_and(|group| group.app.effect != EffectKind::Append)
        }
        _ => true,
    }
}

/// True if an effect has the same verdict as the processing of its record, or if the same is unknown for the same reason as
/// something before it.
fn repeats(finding: &Finding, all: &[Finding]) -> bool {
    if matches!(finding.verdict, Verdict::Unknown { .. }) {
        let mut same =
            all.iter().filter(|one| one.of == finding.of && one.verdict == finding.verdict);
        return same.next().is_some_and(|first| first.guarantee != finding.guarantee);
    }
    let processed = match finding.guarantee {
        Guarantee::EffectAtMostOnce => Guarantee::ProcessedAtMostOnce,
        Guarantee::EffectAtLeastOnce => Guarantee::ProcessedAtLeastOnce,
        _ => return false,
    };
    let other = all.iter().find(|one| one.guarantee == processed && one.of == finding.of);
    other.is_some_and(|other| records(&other.verdict) == records(&finding.verdict))
}

/// Returns the records of a violated guarantee.
fn records(verdict: &Verdict) -> Option<Vec<&RecordAt>> {
    match verdict {
        Verdict::Violated { violations } => {
            Some(violations.iter().flat_map(|violation| &violation.records).collect())
        }
        _ => None,
    }
}

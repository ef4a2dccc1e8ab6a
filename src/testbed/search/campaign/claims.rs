//! Derives claims from generated settings: the guarantees that must hold on every seed.

use retrial_plan::{EffectKind, Exemption, Expectation, Guarantee, LoopStep, Plan, ProducerPlan};

pub(super) fn has(producer: &ProducerPlan, setting: &str, value: &str) -> bool {
    producer.config.get(setting).is_some_and(|given| given == value)
}

/// True if the producer's records are acknowledged with an offset.
pub(super) fn awaits_acks(producer: &ProducerPlan) -> bool {
    !has(producer, "acks", "0")
}

/// True if a send results in at most one record, because the producer is idempotent or never retries.
pub(super) fn never_duplicates(producer: &ProducerPlan) -> bool {
    !has(producer, "enable.idempotence", "false") || has(producer, "retries", "0")
}

/// True if no retry can come after records that were sent later.
pub(super) fn keeps_order(producer: &ProducerPlan) -> bool {
    never_duplicates(producer) || has(producer, "max.in.flight.requests.per.connection", "1")
}

/// Returns the producers that write to the topic.
pub(super) fn writers<'a>(
    plan: &'a Plan,
    topic: &'a str,
) -> impl Iterator<Item = &'a ProducerPlan> {
    plan.producers.values().filter(move |producer| producer.topic == topic)
}

/// Returns the guarantees that the generated settings provide to clients and topics, except for the topics in `deleted`.
pub(super) fn claims(plan: &Plan, deleted: &[&str]) -> Vec<Expectation> {
    let mut claims = Vec::new();
    for topic in plan.topics.keys().filter(|topic| !deleted.contains(&topic.as_str())) {
        if writers(plan, topic).count() == 0 {
            continue;
        }
        claims.push((Guarantee::OffsetsAgree, topic));
        if writers(plan, topic).all(never_duplicates) {
            claims.push((Guarantee::NoDuplicateAppend, topic));
        }
        if writers(plan, topic).all(keeps_order) {
            claims.push((Guarantee::PartitionOrder, topic));
        }
    }
    for name in plan.producers.keys() {
        claims.push((Guarantee::AckedRecordsSurvive, name));
    }
    for (name, group) in &plan.groups {
        claims.push((Guarantee::GroupSettles, name));
        let topics = plan.topics_of(group);
        if topics.iter().all(|topic| writers(plan, topic).count() == 0) {
            continue;
        }
        let commits_first = group.app.steps.get(1) == Some(&LoopStep::Commit);
        if commits_first {
            claims.push((Guarantee::ProcessedAtMostOnce, name));
        } else {
            claims.push((Guarantee::ProcessedAtLeastOnce, name));
            claims.push((Guarantee::NoCommitPassesUnprocessed, name));
            // A failed asynchronous commit is not retried, even if it is the last one.
            if !group.app.steps.contains(&LoopStep::CommitAsync) {
                claims.push((Guarantee::LagDrains, name));
            }
            // A retry that is not recognised gets another offset, so that an upsert does not replace its effect.
            let single = topics.iter().all(|topic| writers(plan, topic).all(never_duplicates));
            match group.app.effect {
                EffectKind::Upsert if single => claims.push((Guarantee::EffectExactlyOnce, name)),
                EffectKind::Upsert => claims.push((Guarantee::EffectAtLeastOnce, name)),
                _ => {}
            }
        }
        for guarantee in
            [Guarantee::MonotonicPolls, Guarantee::OneOwner, Guarantee::PositionsFollowCommits]
        {
            claims.push((guarantee, name));
        }
    }
    claims.into_iter().map(|(guarantee, of)| Expectation::holds(guarantee, of)).collect()
}

/// Drops the claims of all other guarantees.
pub(super) fn keep_claims(plan: &mut Plan, is_kept: impl Fn(Guarantee) -> bool) {
    plan.expectations
        .retain(|it| matches!(it, Expectation::Guarantee { guarantee, .. } if is_kept(*guarantee)));
}

/// Adds exemptions for known Kafka behaviour to the claims of these guarantees.
pub(super) fn except(claims: &mut [Expectation], guarantees: &[Guarantee], known: &[Exemption]) {
    for claim in claims {
        if let Expectation::Guarantee { guarantee, except, .. } = claim
            && guarantees.contains(guarantee)
        {
            except.extend(known);
            except.sort_unstable();
            except.dedup();
        }
    }
}

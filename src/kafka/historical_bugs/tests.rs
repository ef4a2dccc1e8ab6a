//! Tests that the table of switches matches the policy types.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::{HistoricalBugError, HistoricalBugs, bugs::Choice, find, switches};

/// Returns the keys and default values that a policy type serialises to.
fn written(policy: impl Serialize) -> BTreeMap<String, String> {
    let table = toml::Table::try_from(policy).unwrap();
    let text = |value: toml::Value| value.as_str().unwrap().to_owned();
    table.into_iter().map(|(key, value)| (key, text(value))).collect()
}

#[test]
fn the_list_has_every_policy_and_its_default_first() {
    let HistoricalBugs {
        replica,
        quorum,
        controller,
        log,
        transactions,
        producer,
        groups,
        consumer,
    } = HistoricalBugs::default();
    let parts = [
        written(replica),
        written(quorum),
        written(controller),
        written(log),
        written(transactions),
        written(producer),
        written(groups),
        written(consumer),
    ];
    let count: usize = parts.iter().map(BTreeMap::len).sum();
    let all: BTreeMap<_, _> = parts.into_iter().flatten().collect();
    assert_eq!(all.len(), count, "no two policies share a key");
    let listed = switches().iter().map(|it| (it.key.into(), it.default().name.into()));
    assert_eq!(listed.collect::<BTreeMap<String, String>>(), all);
    assert_eq!(switches().len(), count, "no key is listed twice");
}

/// Returns a policy's valid values, parsed from serde's error for an invalid one.
fn known_values<T: serde::de::DeserializeOwned>(_: T) -> BTreeSet<String> {
    let error = toml::Value::String("?".into()).try_into::<T>().err().unwrap().to_string();
    error.split('`').skip(3).step_by(2).map(str::to_owned).collect()
}

#[test]
fn the_list_has_every_value_of_every_policy() {
    let HistoricalBugs {
        replica,
        quorum,
        controller,
        log,
        transactions,
        producer,
        groups,
        consumer,
    } = HistoricalBugs::default();
    let check = |key: &str, known: BTreeSet<String>| {
        let listed = find(key).unwrap().choices.iter().map(|choice| choice.name.to_owned());
        assert!(!known.is_empty());
        assert_eq!(listed.collect::<BTreeSet<_>>(), known, "{key}");
    };
    check("truncation", known_values(replica.truncation));
    check("fetch-epoch-check", known_values(replica.fetch_epoch_check));
    check("isr-join-gate", known_values(replica.isr_join_gate));
    check("high-watermark-over", known_values(replica.high_watermark_over));
    check("alter-response-match", known_values(replica.alter_response_match));
    check("diverging-fetch", known_values(replica.diverging_fetch));
    check("fetch-broker-epoch", known_values(replica.fetch_broker_epoch));
    check("follower-applies", known_values(replica.follower_applies));
    check("under-min-isr", known_values(replica.under_min_isr));
    check("missed-epochs", known_values(replica.missed_epochs));
    check("quorum-flush", known_values(quorum.quorum_flush));
    check("commit-rule", known_values(quorum.commit_rule));
    check("pre-vote", known_values(quorum.pre_vote));
    check("eligible-leaders", known_values(controller.eligible_leaders));
    check("alter-partition-broker-epoch", known_values(controller.alter_partition_broker_epoch));
    check("directory-check", known_values(controller.directory_check));
    check("broker-epoch-check", known_values(controller.broker_epoch_check));
    check("stale-broker-epoch", known_values(controller.stale_broker_epoch));
    check("epoch-checkpoint-fsync", known_values(log.epoch_checkpoint_fsync));
    check("segment-dir-fsync", known_values(log.segment_dir_fsync));
    check("truncation-fsync", known_values(log.truncation_fsync));
    check("first-sequence-on-empty-state", known_values(log.first_sequence_on_empty_state));
    check("high-watermark-checkpoint", known_values(log.high_watermark_checkpoint));
    check("duplicate-window", known_values(log.duplicate_window));
    check("producer-state-retention", known_values(log.producer_state_retention));
    check("transaction-verification", known_values(log.transaction_verification));
    check("transaction-version", known_values(transactions.transaction_version));
    check("transaction-timeout-abort", known_values(transactions.transaction_timeout_abort));
    check("offset-fetch", known_values(transactions.offset_fetch));
    check("in-flight-limit", known_values(producer.in_flight_limit));
    check("renumbered-batches", known_values(producer.renumbered_batches));
    check("transaction-protocol", known_values(producer.transaction_protocol));
    check("offset-fencing", known_values(producer.offset_fencing));
    check("commit-fencing", known_values(groups.commit_fencing));
    check("first-session", known_values(groups.first_session));
    check("sync-timer", known_values(groups.sync_timer));
    check("offset-expiry", known_values(groups.offset_expiry));
    check("owned-partitions", known_values(consumer.owned_partitions));
    check("late-stored-offsets", known_values(consumer.late_stored_offsets));
    check("truncation-detection", known_values(consumer.truncation_detection));
}

#[test]
fn every_choice_is_set_read_and_written_alone() {
    for switch in switches() {
        for choice in switch.choices {
            let mut bugs = HistoricalBugs::default();
            bugs.set(switch.key, choice.name).unwrap();
            assert_eq!(switch.chosen(&bugs), choice);
            let former: Vec<_> = bugs.changed().map(|(at, to)| (at.key, to.name)).collect();
            let expected = (choice != switch.default()).then_some((switch.key, choice.name));
            assert_eq!(former, Vec::from_iter(expected));
            let text = toml::to_string(&bugs).unwrap();
            assert_eq!(toml::from_str(&text), Ok(bugs), "{text}");
        }
    }
}

#[test]
fn an_unknown_name_is_rejected_with_the_known_ones() {
    let mut bugs = HistoricalBugs::default();
    let key = bugs.set("truncate", "on-fetch").unwrap_err();
    assert_eq!(key, HistoricalBugError::UnknownKey("truncate".into()));
    let value = bugs.set("commit-rule", "any").unwrap_err();
    assert_eq!(
        value.to_string(),
        "`commit-rule` cannot be `any`, allowed: own-epoch-record, epoch-start, any-epoch"
    );
    assert!(toml::from_str::<HistoricalBugs>("truncate = \"off\"").is_err());
}

#[test]
fn every_text_is_made_of_sentences() {
    for switch in switches() {
        assert!(switch.description.ends_with('.'), "{}", switch.key);
        assert!(switch.choices.len() > 1, "{}", switch.key);
        for Choice { name, versions, effect } in switch.choices {
            assert!(effect.ends_with('.'), "{name}");
            assert!(!versions.is_empty() && !versions.ends_with('.'), "{name}");
        }
    }
}

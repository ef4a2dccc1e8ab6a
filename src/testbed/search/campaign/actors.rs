//! Generates the producers and groups of a plan.

use indexmap::IndexMap;
use proptest::{collection::vec, prelude::*, sample::select};
use retrial_plan::{
    App, AwaitSend, ConfigMap, EffectKind, GroupPlan, LoopStep, OnError, ProducerApp, ProducerPlan,
    Span, SpanRange, SpanShape, Start, TextTemplate,
};
use retrial_types::TopicPartition;

use super::steps::span;

/// Returns a producer that sends one record after the other from the start, and waits only for the last flush.
pub(super) fn writer(topic: String, records: u64, every: u64, config: ConfigMap) -> ProducerPlan {
    ProducerPlan { topic, records, every: Some(up_to(every)), config, ..ProducerPlan::default() }
}

prop_compose! {
    /// Generates a producer with one of these settings.
    pub(super) fn producer(topics: usize, settings: Vec<ConfigMap>)(
        topic in 0..topics,
        records in 1..=300u64,
        every in 0..=60u64,
        key in select(vec![None, Some("k{i%7}"), Some("k{i%100}")]),
        await_send in select(vec![AwaitSend::None, AwaitSend::None, AwaitSend::Each]),
        config in select(settings),
        start in span(0..=2_000),
    ) -> ProducerPlan {
        let plan = writer(topic_name(topic), records, every, config);
        let key = key.map(|key| TextTemplate(key.into()));
        let app = ProducerApp { await_send, ..plan.app };
        ProducerPlan { key, start: Start::At(start), app, ..plan }
    }
}

/// Returns consumer loops that provide a delivery guarantee, and whether each needs auto-commit.
fn loops() -> Vec<(Vec<LoopStep>, bool)> {
    use LoopStep::{Commit, CommitAsync, Poll, Process, ProcessThenCommitRecord};
    vec![
        (vec![Poll, Process, Commit], false),
        (vec![Poll, Process, CommitAsync], false),
        (vec![Poll, ProcessThenCommitRecord], false),
        (vec![Poll, Commit, Process], false),
        (vec![Poll, Process], true),
    ]
}

prop_compose! {
    pub(super) fn group(topics: usize)(
        topics in vec(0..topics, 1..=topics),
        members in 1..=4usize,
        (steps, auto_commit) in select(loops()),
        process in (0..=8u64).prop_map(up_to),
        effect in select(vec![EffectKind::Append, EffectKind::Upsert]),
        batch in select(vec!["1", "5", "500"]),
        poll_interval in select(vec!["3000", "60000"]),
        start in span(0..=3_000),
    ) -> GroupPlan {
        let mut topics: Vec<_> = topics.into_iter().map(topic_name).collect();
        topics.sort_unstable();
        topics.dedup();
        GroupPlan {
            topics,
            members: (1..=members).map(|member| member.to_string()).collect(),
            start: Start::At(start),
            app: App { steps, process, effect, on_error: OnError::PollAgain, ..App::default() },
            config: config(&[
                ("enable.auto.commit", &auto_commit.to_string()),
                ("auto.commit.interval.ms", "1000"),
                ("auto.offset.reset", "earliest"),
                ("max.poll.records", batch),
                ("max.poll.interval.ms", poll_interval),
                ("session.timeout.ms", "6000"),
                ("heartbeat.interval.ms", "1000"),
            ]),
            ..GroupPlan::default()
        }
    }
}

pub(super) fn topic_name(index: usize) -> String {
    ["orders", "payments"][index].into()
}

pub(super) fn first_partition() -> TopicPartition {
    TopicPartition::new(topic_name(0).as_str(), 0)
}

pub(super) fn up_to(millis: u64) -> SpanRange {
    SpanRange { min: Span::default(), max: Span::from_millis(millis), shape: SpanShape::Uniform }
}

pub(super) fn config(pairs: &[(&str, &str)]) -> ConfigMap {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// Returns the plan's groups by name, with members named after them.
pub(super) fn named_groups(groups: Vec<GroupPlan>) -> IndexMap<String, GroupPlan> {
    let named = (1..).zip(groups).map(|(number, group)| {
        let name = format!("group{number}");
        let members = group.members.iter().map(|member| format!("{name}/{member}")).collect();
        (name, GroupPlan { members, ..group })
    });
    named.collect()
}

pub(super) fn named_producers(producers: Vec<ProducerPlan>) -> IndexMap<String, ProducerPlan> {
    (1..).zip(producers).map(|(number, producer)| (format!("producer{number}"), producer)).collect()
}

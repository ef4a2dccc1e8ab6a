//! A client's settings mean what they mean in its library, and an error says truly who rejects them.

use std::{sync::Arc, time::Duration};

use retrial_config::{
    Acks, ConsumerConfig, GroupProtocol, IsolationLevel, OffsetReset, Partitioner, ProducerConfig,
};

use super::load;

fn with_producer(client: &str, lines: &str) -> String {
    format!(
        "topics.t = {{}}\n[producers.p]\ntopic = 't'\nrecords = 1\nclient = '{client}'\n[producers.p.config]\n{lines}"
    )
}

fn with_group(client: &str, lines: &str) -> String {
    format!(
        "topics.t = {{}}\n[groups.g]\ntopics = ['t']\nclient = '{client}'\n[groups.g.config]\n{lines}"
    )
}

fn plan(text: &str) -> Arc<retrial_plan::Plan> {
    load(&format!("scenario = 1\n{text}")).unwrap_or_else(|problems| panic!("{problems}")).plan
}

fn producer(client: &str, lines: &str) -> ProducerConfig {
    plan(&with_producer(client, lines)).producers["p"].client_config("p").unwrap()
}

fn consumer(client: &str, lines: &str) -> ConsumerConfig {
    plan(&with_group(client, lines)).groups["g"].client_config("g", "g/1").unwrap()
}

#[test]
fn librdkafka_has_its_own_spellings() {
    assert_eq!(producer("librdkafka", "acks = 'ALL'").acks, Acks::All);
    assert_eq!(producer("librdkafka", "topic.request.required.acks = '0x1'").acks, Acks::Leader);
    assert_eq!(producer("librdkafka", "compression.codec = 'LZ4'").compression, "lz4");
    assert!(producer("librdkafka", "enable.idempotence = 'T'").enable_idempotence);
    assert_eq!(producer("librdkafka", "partitioner = 'fnv1a'").partitioner, Partitioner::Fnv1a);
    assert_eq!(producer("librdkafka", "queue.buffering.max.kbytes = 2").buffer_memory, 2048);
    for (value, reset) in [("EARLIEST", OffsetReset::Earliest), ("Error", OffsetReset::None)] {
        let config = consumer("librdkafka", &format!("auto.offset.reset = '{value}'"));
        assert_eq!(config.auto_offset_reset, reset);
    }
    assert!(!consumer("librdkafka", "enable.auto.commit = 0").enable_auto_commit);
    assert!(
        plan(&with_group("librdkafka", "enable.auto.commit = 1")).groups["g"].auto_commits("g/1")
    );
}

#[test]
fn librdkafka_has_special_numbers() {
    assert_eq!(producer("librdkafka", "message.timeout.ms = 0").delivery_timeout, Duration::MAX);
    let transactional =
        producer("librdkafka", "transactional.id = 'a'\ntransaction.timeout.ms = 400000");
    assert_eq!(transactional.delivery_timeout, Duration::from_secs(400));
    let brief = producer("librdkafka", "linger.ms = 0.5");
    assert_eq!((brief.linger.as_micros(), brief.sticky_linger.as_millis()), (500, 1));
    assert_eq!(producer("librdkafka", "message.timeout.ms = 3").linger.as_micros(), 2900);
    assert_eq!(
        consumer("librdkafka", "auto.commit.interval.ms = 0").auto_commit_interval,
        Duration::MAX
    );
    assert_eq!(
        consumer("java", "auto.commit.interval.ms = 0").auto_commit_interval,
        Duration::ZERO
    );
    for (lines, seconds) in [
        ("", 300),
        ("topic.metadata.refresh.interval.ms = -1", 900),
        ("topic.metadata.refresh.interval.ms = 0\nmetadata.max.age.ms = 2000000", 2000),
        ("topic.metadata.refresh.interval.ms = 1000000", 1000),
        ("metadata.max.age.ms = 5000", 5),
    ] {
        assert_eq!(
            consumer("librdkafka", lines).common.metadata_max_age.as_secs(),
            seconds,
            "{lines}"
        );
    }
    assert_eq!(producer("librdkafka", "").common.connection_setup_timeout.as_secs(), 30);
}

#[test]
fn java_trims_values_and_ignores_the_case_of_some() {
    assert_eq!(producer("java", "acks = ' 1 '").acks, Acks::Leader);
    assert!(!producer("java", "metadata.recovery.strategy = 'NONE'").common.rebootstraps);
    assert_eq!(
        consumer("java", "group.protocol = 'CONSUMER'").group_protocol,
        GroupProtocol::Consumer
    );
    let committed = consumer("java", "isolation.level = 'read_committed '");
    assert_eq!(committed.isolation_level, IsolationLevel::ReadCommitted);
    let recent = consumer("java", "auto.offset.reset = 'by_duration:PT1H'");
    assert_eq!(recent.auto_offset_reset, OffsetReset::ByDuration(Duration::from_secs(3600)));
}

#[test]
fn kafkas_names_take_effect_in_librdkafka_and_its_own_can_be_ignored() {
    assert_eq!(producer("librdkafka", "max.request.size = 500").max_request_size, 500);
    assert_eq!(
        consumer("librdkafka", "default.api.timeout.ms = 2000").default_api_timeout.as_secs(),
        2
    );
    let lines = "socket.keepalive.enable = 1\nmax.in.flight = 1";
    let text = format!(
        "ignored = ['socket.keepalive.enable', 'max.in.flight']\n{}",
        with_group("librdkafka", lines)
    );
    assert_eq!(
        plan(&text).groups["g"].client_config("g", "g/1").unwrap(),
        consumer("librdkafka", "")
    );
}

#[test]
fn an_error_says_who_rejects_the_setting() {
    let topic = |_: &str, lines: &str| format!("[topics.t.config]\n{lines}");
    let [p, g]: [fn(&str, &str) -> String; 2] = [with_producer, with_group];
    let mut all = String::new();
    for (file, client, line) in [
        (p, "java", "acks = 'ALL'"),
        (p, "java", "transactional.id = ''"),
        (p, "java", "partitioner = 'murmur2'"),
        (p, "java", "message.timeout.ms = 0"),
        (g, "java", "auto.offset.reset = 'by_duration:1h'"),
        (g, "java", "partition.assignment.strategy = 'com.example.Assignor'"),
        (g, "java", "enable.auto.offset.store = false"),
        (p, "librdkafka", "acks = 2"),
        (p, "librdkafka", "linger.ms = '5s'"),
        (p, "librdkafka", "message.max.bytes = 500"),
        (p, "librdkafka", "partitioner = 'MURMUR2'"),
        (p, "librdkafka", "batch.num.messages = 10"),
        (p, "librdkafka", "batch.num.mesages = 10"),
        (p, "librdkafka", "session.timeout.ms = 6000"),
        (p, "librdkafka", "max.block.ms = -1"),
        (g, "librdkafka", "auto.offset.reset = 'by_duration:PT1H'"),
        (g, "librdkafka", "partition.assignment.strategy = 'cooperative-sticky,range'"),
        (g, "librdkafka", "fetch.max.bytes = 500"),
        (g, "kafkajs", "group.protocol = 'consumer'"),
        (g, "kafka-python", "auto.offset.reset = 'by_duration:PT1H'"),
        (topic, "topic", "retention.ms = -2"),
        (topic, "topic", "retention.bytes = -2"),
    ] {
        let problems = load(&format!("scenario = 1\n{}", file(client, line))).expect_err(line);
        let [problem] = &problems.problems[..] else { panic!("{problems}") };
        let help = problem.help.as_ref().map(|help| format!(" ({help})")).unwrap_or_default();
        all += &format!("{client}: {line}\n    {}: {}{help}\n", problem.label, problem.message);
    }
    insta::assert_snapshot!(all);
}

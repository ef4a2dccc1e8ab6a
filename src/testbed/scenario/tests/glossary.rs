//! Tests that `explain` knows the words of the lessons and of introductory tutorials.

#![allow(clippy::disallowed_methods, reason = "the files are the project's own")]

use std::path::Path;

use toml::{Table, Value};

use crate::explain::{explain, explanations, meanings};

/// Tables whose keys are names that the author chooses.
const OF_NAMES: [&str; 8] =
    ["topics", "producers", "groups", "readers", "services", "env", "seek", "step-say"];

/// Returns the settings, calls and exceptions that a text mentions.
fn terms(text: &str) -> Vec<String> {
    let is_call = |word: &str| word.ends_with("()") || word.ends_with("Exception");
    let is_lower = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_lowercase());
    let is_setting = |word: &str| {
        let name = word.split('=').next().unwrap_or_default();
        name.contains('.') && name.split(['.', '_']).all(is_lower)
    };
    let is_file = |word: &str| {
        [".toml", ".md", ".properties", ".json", ".example", ".py", ".jar"]
            .iter()
            .any(|end| word.ends_with(end))
    };
    let words = text.split(|c: char| c.is_whitespace() || "`\"',;:".contains(c));
    let words = words.map(|word| word.trim_end_matches('.').trim_start_matches('(').to_owned());
    words.filter(|word| !is_file(word) && (is_call(word) || is_setting(word))).collect()
}

/// Collects a file's dotted keys, except those that end in a user-chosen name, and the terms in its strings.
fn collect(value: &Value, path: &[&str], queries: &mut Vec<String>) {
    match value {
        Value::Table(table) => {
            for (key, value) in table {
                let path = [path, &[key]].concat();
                let is_name = path.len() > 1 && OF_NAMES.contains(&path[path.len() - 2]);
                // TOML turns each word of a dotted setting name into a table.
                let is_part = value.is_table()
                    && path[..path.len() - 1].iter().any(|it| matches!(*it, "config" | "share"));
                if !is_name && !is_part {
                    queries.push(path.join("."));
                }
                collect(value, &path, queries);
            }
        }
        Value::Array(list) => list.iter().for_each(|item| collect(item, path, queries)),
        Value::String(text) => queries.extend(terms(text)),
        _ => {}
    }
}

#[test]
fn every_word_of_the_lessons_is_explained() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let mut queries = Vec::new();
    let mut files = Vec::new();
    for entry in std::fs::read_dir(root.join("scenarios/lessons")).unwrap() {
        let path = entry.unwrap().path();
        if path.to_string_lossy().ends_with(".scenario.toml") {
            files.push(std::fs::read_to_string(path).unwrap());
        }
    }
    for file in files {
        let mut file: Table = file.parse().unwrap();
        let taught = file.get("teaches").and_then(Value::as_array).cloned().unwrap_or_default();
        queries.extend(taught.iter().filter_map(Value::as_str).map(str::to_owned));
        // A variant repeats the scenario's tables.
        let variants = file.remove("variant");
        for variant in variants.iter().flat_map(|all| all.as_array().unwrap()) {
            for (key, value) in variant.as_table().unwrap() {
                queries.push(format!("variant.{key}"));
                let inside = if ["set", "add"].contains(&key.as_str()) {
                    vec![]
                } else {
                    vec![key.as_str()]
                };
                collect(value, &inside, &mut queries);
            }
        }
        collect(&Value::Table(file), &[], &mut queries);
    }
    queries.sort();
    queries.dedup();
    assert!(queries.len() > 200, "{queries:?}");
    let all = explanations();
    let is_unknown = |word: &&String| meanings(all, word).next().is_none();
    let unknown: Vec<_> = queries.iter().filter(is_unknown).collect();
    assert_eq!(unknown, [""; 0], "explain them in words/");
}

/// Terms of introductory tutorials on Kafka and kafka-python, spelled as a reader would type them.
const TUTORIAL_TERMS: &str = "\
    Kafka, Apache Kafka, ZooKeeper, zookeeper.connect, broker, cluster, topic, partition, segment, index, log, \
    offset, replica, replication, leader, follower, Leader Broker, Follower Broker, Min-in-sync-replica, Producer, \
    Consumer, Client, Group, Consumer Group, message, Message Queue, MQ, Point-to-point, Publish-subscribe, \
    streaming, At most once, at-most-once, At least once, Exactly once, commit, earliest, latest, Range, \
    RoundRobin, read before, write behind, Bootstrap Server, key, value, headers, timestamp, timestamp_type, \
    checksum, serialized_key_size, serialized_value_size, serialized_header_size, serialization, gzip, snappy, \
    lz4, msgpack, pykafka, confluent-kafka-python, KafkaProducer, KafkaConsumer, TopicPartition, ConsumerRecord, \
    record_metadata, future, KafkaError, kafka_errors, bootstrap_servers, group_id, auto_offset_reset, \
    enable_auto_commit, auto_commit_interval_ms, consumer_timeout_ms, compression_type, key_serializer, \
    value_serializer, key_deserializer, value_deserializer, timeout_ms, server.properties, listeners, \
    advertised.listeners, PLAINTEXT, broker.id, log.dirs, num.partitions, default.replication.factor, \
    min.insync.replicas, send(), produce(), flush(), future.get(), poll(), commit(), close(), assign(), \
    assignment(), subscribe(), subscription(), seek(), seek_to_beginning(), seek_to_end(), position(), \
    partitions_for_topic(), beginning_offsets(), ISR, HW, LEO, AR, lag, request.required.acks, KRaft, compaction, \
    tombstone, retention, idempotence";

#[test]
fn every_term_of_the_tutorials_is_explained() {
    // A key of scenario files with the same name does not tell the reader what the term means in Kafka.
    let kinds = [": a term of Kafka", ": a call of Kafka", " setting of ", ": an error, "];
    let is_explained =
        |term: &str| explain(term).is_ok_and(|text| kinds.iter().any(|kind| text.contains(kind)));
    let unknown: Vec<_> = TUTORIAL_TERMS.split(", ").filter(|term| !is_explained(term)).collect();
    assert_eq!(unknown, [""; 0]);
}

#[test]
fn another_name_finds_the_same_entry() {
    for (other, name) in [
        ("follower", "partition-leadership"),
        ("group_id", "group.id"),
        ("seek_to_end()", "seekToEnd"),
        ("KafkaError", "KafkaException"),
    ] {
        assert_eq!(explain(other).unwrap(), explain(name).unwrap());
    }
    assert!(explain("request.required.acks").unwrap().contains("Kafka's `acks`"));
}

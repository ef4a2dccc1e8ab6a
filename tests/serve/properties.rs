//! `serve --properties`, with files that were written for Apache Kafka.

use std::fs;

use super::client::{admin, produce, run};
use super::process::{Served, guarded, startup_error};

const STOCK: &str = include_str!("../fixtures/server.properties");

/// Serves with this file. Returns the number of partitions of a new topic, and the warnings.
fn served_with(file: impl Into<Vec<u8>>) -> (usize, String) {
    let file = file.into();
    guarded(move || {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("f"), file).unwrap();
        let (served, warnings) = Served::start_from(directory.path(), &["--properties", "f"]);
        assert_eq!(served.addresses[0].host, "127.0.0.1");
        let partitions = run(async |env| {
            produce(&env, &served.addresses, 0..1).await;
            admin(&env, &served.addresses).describe_topics().await.unwrap().len()
        });
        served.stop();
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1, "`log.dirs` was created");
        let warnings = warnings.lines().filter_map(|line| line.strip_prefix("warning: "));
        (partitions, Vec::from_iter(warnings).join("\n"))
    })
}

/// Returns the error with which this file is refused, in which its name is `f`.
fn refused(file: impl Into<Vec<u8>>) -> String {
    let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    fs::write(&path, file.into()).unwrap();
    let name = path.to_str().unwrap().to_owned();
    guarded(move || startup_error(&["--properties", &name]).replace(&name, "f"))
}

#[test]
fn the_file_of_a_kafka_release_starts_and_its_keys_without_effect_are_named() {
    let (partitions, warnings) = served_with(STOCK);
    assert_eq!(partitions, 3);
    insta::assert_snapshot!(warnings, @r"
    f:2: `process.roles` has no effect
    f:3: `node.id` has no effect: brokers are numbered from 1; use --brokers to set their number
    f:4: `controller.quorum.bootstrap.servers` has no effect
    f:5: `listeners` has no effect: use --listen
    f:6: `inter.broker.listener.name` has no effect
    f:7: `advertised.listeners` has no effect: use --advertise
    f:8: `controller.listener.names` has no effect
    f:10: `num.network.threads` has no effect
    f:11: `num.io.threads` has no effect
    f:12: `socket.send.buffer.bytes` has no effect
    f:13: `socket.receive.buffer.bytes` has no effect
    f:15: `log.dirs` has no effect: use --data
    f:17: `num.recovery.threads.per.data.dir` has no effect
    ");
}

#[test]
fn a_file_is_latin_1_unless_it_has_a_byte_order_mark() {
    let text = "# Größe\nnum.partitions : 2 \ngröße=1\n";
    let marked = format!("\u{feff}{text}");
    for file in [
        text.chars().map(|letter| u8::try_from(letter).unwrap()).collect(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.into_bytes(),
    ] {
        let warning = "f:3: `größe` has no effect: Kafka has no such broker setting";
        assert_eq!(served_with(file), (2, warning.to_owned()));
    }
    assert!(
        refused(b"\xef\xbb\xbfa=\xff").contains("f: the file has the byte-order mark of UTF-8")
    );
    let unmarked = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    assert!(refused(unmarked).contains("f:2: a name has a control character"));
}

#[test]
fn the_keys_of_other_listeners_and_of_other_releases_are_named() {
    let file = "listeners=PLAINTEXT://:9092,SSL://:9094\nssl.keystore.location=none.jks\n\
                listener.name.ssl.ssl.client.auth=required\nzookeeper.connect=zk:2181\nnum.partition=2";
    let (partitions, warnings) = served_with(file);
    assert_eq!(partitions, 1);
    insta::assert_snapshot!(warnings, @r"
    f:1: `listeners` has no effect: use --listen
    f:2: `ssl.keystore.location` has no effect on the listener PLAINTEXT
    f:3: `listener.name.ssl.ssl.client.auth` has no effect: the only listener is PLAINTEXT
    f:4: `zookeeper.connect` has no effect: Kafka has no such broker setting
    f:5: `num.partition` has no effect: Kafka has no such broker setting; did you mean `num.partitions`?
    ");
}

#[test]
fn a_key_whose_loss_would_weaken_security_is_an_error() {
    for (file, error) in [
        (
            "controller.listener.names=C\nlisteners=SASL_SSL://:9092,C://:9093",
            "error: f:2: `listeners` has SASL_SSL, but --listen has PLAINTEXT\n  = help: name one of them, as in --listen SASL_SSL://127.0.0.1:0",
        ),
        (
            "listeners=client://:9092\nlistener.security.protocol.map=CLIENT:SSL,PLAINTEXT:PLAINTEXT",
            "error: f:1: `listeners` has CLIENT, but --listen has PLAINTEXT",
        ),
        ("advertised.listeners=SSL://kafka:9092", "error: f:1: `advertised.listeners` has SSL"),
        (
            "ssl.client.auth=required",
            "error: `ssl.client.auth` has no effect on the listener PLAINTEXT",
        ),
        (
            "listener.name.ssl.ssl.client.auth=required",
            "error: f:1: `listener.name.ssl.ssl.client.auth`: the only",
        ),
        ("\nprincipal.builder.class=Own", "error: f:2: `principal.builder.class` is not supported"),
        ("config.providers=file", "error: f:1: `config.providers` is not supported"),
        (
            "authorizer.class.name=Own",
            "error: f:1: Retrial does not simulate `authorizer.class.name` = `Own`",
        ),
    ] {
        let stderr = refused(file);
        assert!(stderr.contains(error), "{file}\n{stderr}");
    }
}

#[test]
fn a_value_that_kafka_rejects_is_an_error_with_its_line() {
    let stderr = refused("num.partitions=many\nnum.io.threads=few\nlisteners=9092");
    for error in [
        "f:1: `num.partitions` cannot be",
        "f:2: `num.io.threads` cannot be",
        "f:3: Error creating",
    ] {
        assert!(stderr.contains(error), "{stderr}");
    }
}

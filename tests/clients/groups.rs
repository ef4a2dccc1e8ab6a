//! Groups with members of both protocols (KIP-848): Java's client beside librdkafka, and Kafka's tools.

use super::environment::{self, sources};
use super::{broker::Broker, program};

/// Starts a broker with short sessions, so that it soon notices a member that was killed.
fn broker() -> Broker {
    let settings = [
        "group.min.session.timeout.ms=3000",
        "group.consumer.min.session.timeout.ms=3000",
        "group.consumer.session.timeout.ms=3000",
        "group.consumer.min.heartbeat.interval.ms=200",
        "group.consumer.heartbeat.interval.ms=200",
    ];
    Broker::start_with(&settings.map(|setting| ["--set", setting]).concat())
}

#[test]
#[ignore = "needs Python, Java and Maven"]
fn a_group_rolls_to_the_new_protocol_and_back_and_misses_nothing() {
    let python = environment::python();
    let java = environment::java_client();
    let broker = broker();
    let member = program::java(&java, "Member");
    let mut rolling = program::python(&python, &sources().join("groups/rolling.py"));
    rolling.arg(&broker.listening).arg(member.get_program()).args(member.get_args());
    insta::assert_snapshot!(program::run(&mut rolling).unwrap());
}

#[test]
#[ignore = "needs Java and Maven"]
fn the_tools_for_groups_print_what_they_do_with_kafka() {
    let java = environment::java_client();
    let broker = broker();
    insta::assert_snapshot!(
        program::run(program::java(&java, "GroupTools").arg(&broker.listening)).unwrap()
    );
}

#[test]
#[ignore = "needs Python"]
fn a_trial_judges_real_members_of_the_new_protocol() {
    run_fixture("member.scenario.toml", "1..=2");
}

#[test]
#[ignore = "needs Python"]
fn a_trial_follows_several_effects_and_a_retry_topic() {
    run_fixture("effects.scenario.toml", "1..=1");
}

/// Runs a scenario whose program needs librdkafka, and checks its expectations.
fn run_fixture(file: &str, seeds: &str) {
    let python = environment::python();
    let path = format!("{}:{}", python.parent().unwrap().display(), std::env::var("PATH").unwrap());
    let mut trial = std::process::Command::new(env!("CARGO_BIN_EXE_retrial"));
    trial.args(["run", file, "--seeds", seeds]).env("PATH", path);
    program::run(trial.current_dir(sources().join("../fixtures/programs"))).unwrap();
}

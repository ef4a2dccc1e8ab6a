//! TLS, SASL and ACLs, tested with third-party clients.

use std::path::{Path, PathBuf};

use super::environment::{self, sources};
use super::{broker::Broker, program};

/// Returns a file of the test CA, which signed the certificates of the broker and of alice.
fn certificate(name: &str) -> String {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/tls");
    let path: PathBuf = fixtures.join(name);
    path.to_str().expect("a path in UTF-8").to_owned()
}

/// Starts a broker with that listener and further settings, whose certificate is for localhost.
fn start(listener: &'static str, settings: &[&str]) -> Broker {
    let key_store = format!("ssl.keystore.location={}", certificate("server.pem"));
    let settings = [&["ssl.keystore.type=PEM", &key_store], settings].concat();
    let arguments: Vec<_> = settings.into_iter().flat_map(|setting| ["--set", setting]).collect();
    Broker::start_secured(listener, &arguments)
}

const PLAIN_USERS: &str = "listener.name.sasl_ssl.plain.sasl.jaas.config=\
    org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"admin-secret\";";
const MECHANISMS: &str = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";

/// The snapshot is what the program prints with Kafka 4.4.
#[test]
#[ignore = "needs Java and Maven"]
fn acls_of_javas_client_are_as_with_kafka() {
    let java = environment::java_client();
    let authorizer =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let settings = [MECHANISMS, PLAIN_USERS, authorizer, "super.users=User:admin"];
    let broker = start("SASL_SSL", &settings);
    let mut judge = program::java(&java, "Security");
    judge.args([&broker.listening, &certificate("ca.pem")]);
    insta::assert_snapshot!(program::run(&mut judge).unwrap());
}

#[test]
#[ignore = "needs Python"]
fn clients_in_python_log_in_with_password_or_certificate() {
    let python = environment::python();
    let log_in = sources().join("security/log_in.py");
    let with_passwords = start("SASL_SSL", &[MECHANISMS, PLAIN_USERS]);
    let trusted = format!("ssl.truststore.location={}", certificate("ca.pem"));
    let settings = ["ssl.truststore.type=PEM", &trusted, "ssl.client.auth=required"];
    let with_certificates = start("SSL", &settings);
    let mut command = program::python(&python, &log_in);
    command.args([&with_passwords.listening, &with_certificates.listening]);
    command.args([certificate("ca.pem"), certificate("alice.pem")]);
    insta::assert_snapshot!(program::run(&mut command).unwrap());
}

//! The brokers that are compared: `retrial serve`, and Apache Kafka to record transcripts.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::apache_kafka;
use crate::{clients::program, serve::process::Served};

/// A broker setup: its listener, and settings that both implementations support.
pub struct Setup {
    pub listener: &'static str,
    pub settings: &'static [(&'static str, &'static str)],
    /// A super user's name and password.
    pub login: Option<(&'static str, &'static str)>,
}

/// A running broker. Dropping it stops the process.
pub struct Server {
    pub address: String,
    pub data: PathBuf,
    pub login: Option<(&'static str, &'static str)>,
    _process: Process,
}

#[expect(dead_code, reason = "held until the broker may stop")]
enum Process {
    Retrial(Served, TempDir),
    Kafka(program::Process, TempDir),
}

impl Server {
    pub fn retrial(setup: &Setup) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let settings: Vec<_> =
            setup.settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let listen = format!("{}://127.0.0.1:0", setup.listener);
        let mut arguments = vec!["--listen", &listen];
        for setting in &settings {
            arguments.extend(["--set", setting]);
        }
        let served = Served::start_in(directory.path(), 1, &arguments);
        let (address, data) = (served.addresses[0].to_string(), served.data[0].clone());
        let _process = Process::Retrial(served, directory);
        Server { address, data, login: setup.login, _process }
    }

    /// Starts Apache Kafka, whose jars are in `jars`.
    pub fn kafka(setup: &Setup, jars: &Path) -> Self {
        let (kafka, directory, address) = apache_kafka::start(jars, setup.listener, setup.settings);
        let data = directory.path().join("data");
        let _process = Process::Kafka(program::Process(kafka), directory);
        Server { address, data, login: setup.login, _process }
    }
}

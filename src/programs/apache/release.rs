//! Prepares a release of Apache Kafka once and caches it: its jars, a formatted log directory, and a class data sharing
//! (CDS) archive, which more than halves a JVM's start-up time.
#![allow(
    clippy::disallowed_methods,
    reason = "a release consists of real files, and is prepared in real time"
)]

use std::{
    fs, io,
    net::TcpListener,
    path::{Path, PathBuf},
};

use retrial_kernel::host_command;
use retrial_plan::Obstacle;
use retrial_processes::{
    CacheError, cached_across_builds, java::JARS, java::compile, java::download, java::run,
};

use super::settings::{CLUSTER_ID, LOG_DIRECTORY, META_PROPERTIES, of_warm_up, to_text};

/// The latest metadata version that Retrial can read. Newer releases can still write it.
const NEWEST_METADATA: [u32; 2] = [4, 0];
/// The CDS archive.
const CLASSES: &str = "rehearsed.jsa";
const PROPERTIES: &str = "server.properties";

/// Options that reduce a JVM's CPU and memory use. None of them changes Kafka's behaviour.
const JVM_OPTIONS: &[&str] = &[
    // Small heaps and a serial collector, since many JVMs may run at once.
    "-Xms96m",
    "-Xmn64m",
    "-Xmx256m",
    "-Xss512k",
    "-XX:MetaspaceSize=128m",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    // One C1 compiler thread. Only one thread runs at a time, so compiled code would come too late unless callers wait
    // for it.
    "-XX:TieredStopAtLevel=1",
    "-XX:CICompilerCount=1",
    "-XX:-UseDynamicNumberOfCompilerThreads",
    "-Xbatch",
    // A trial is too short to gain from compiling a method that has run only 200 times.
    "-XX:Tier3InvocationThreshold=1000",
    "-XX:Tier3MinInvocationThreshold=500",
    "-XX:Tier3CompileThreshold=5000",
    "-XX:Tier3BackEdgeThreshold=10000",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
];

/// Why a release cannot run a plan.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ReleaseError {
    #[error("{0} is neither a version such as 4.4.0 nor a directory")]
    Unknown(String),
    #[error("Apache Kafka {name}: {error}")]
    Prepare { name: String, error: CacheError },
    #[error("{0}")]
    Unsupported(Obstacle),
}

/// A release that is ready to run.
#[derive(Clone, Debug)]
pub struct Release {
    directory: PathBuf,
    class_path: String,
}

impl Release {
    /// Prepares a release, given by version or as the directory of an unpacked distribution. `report` receives a progress
    /// message before each slow step.
    ///
    /// # Errors
    /// Fails if the release cannot be downloaded, formatted or started.
    pub fn prepare(name: &str, report: &dyn Fn(&str)) -> Result<Release, ReleaseError> {
        let given = Path::new(name);
        let is_directory = given.is_dir();
        if !is_directory && !name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(ReleaseError::Unknown(name.to_owned()));
        }
        let about = |what: &str, error: io::Error| CacheError::Failed(format!("{what}: {error}"));
        let open = |directory: &Path| {
            let jars = if is_directory { given } else { directory }.join(JARS);
            let class_path =
                class_path(&jars).map_err(|error| about("cannot list its jars", error));
            class_path.map(|class_path| Release { directory: directory.to_owned(), class_path })
        };
        let make = |directory: &Path| {
            if !is_directory {
                report(&format!("downloading Apache Kafka {name} with Maven"));
                let artifacts = [
                    ["org.apache.kafka", "kafka_2.13", name],
                    ["org.apache.kafka", "kafka-tools", name],
                    // Logs the broker's errors to stderr.
                    ["org.slf4j", "slf4j-simple", "1.7.36"],
                ];
                download(&artifacts, directory)
                    .map_err(|error| about("Maven could not download it", error))?;
            }
            let release = open(directory)?;
            report(&format!("preparing Apache Kafka {name} for its first use"));
            release.format().map_err(|error| about("cannot format a log directory", error))?;
            release.archive_classes().map_err(|error| about("it did not start", error))
        };
        cached_across_builds("kafka", name, make)
            .and_then(|directory| open(&directory))
            .map_err(|error| ReleaseError::Prepare { name: name.to_owned(), error })
    }

    /// Returns the `java` arguments that run a broker with this properties file. If debug logging is enabled, the
    /// broker logs at INFO level.
    pub fn arguments(&self, properties: &str) -> Vec<String> {
        let archive = format!("-XX:SharedArchiveFile={}", self.directory.join(CLASSES).display());
        let level = if tracing::enabled!(tracing::Level::DEBUG) { "info" } else { "error" };
        let level = format!("-Dorg.slf4j.simpleLogger.defaultLogLevel={level}");
        // The codecs unpack native libraries to the temporary directory, and a node may write only to its own
        // directory.
        self.java(&[&archive, &level, "-Djava.io.tmpdir=."], &["kafka.Kafka", properties])
    }

    /// Returns the formatted log directory, of which each node gets a copy.
    pub fn formatted(&self) -> PathBuf {
        self.directory.join(LOG_DIRECTORY)
    }

    fn java(&self, options: &[&str], main: &[&str]) -> Vec<String> {
        let class_path = ["-cp", &self.class_path];
        let all = JVM_OPTIONS.iter().chain(&class_path).chain(options).chain(main);
        all.map(|argument| (*argument).to_owned()).collect()
    }

    /// Returns the major and minor version, parsed from a jar name such as `kafka_2.13-3.7.2.jar`.
    pub(super) fn version(&self) -> [u32; 2] {
        let version = self.class_path.split("/kafka_2.13-").nth(1).unwrap_or_default();
        let mut numbers = version.split('.').map_while(|number| number.parse().ok());
        [numbers.next().unwrap_or(u32::MAX), numbers.next().unwrap_or(0)]
    }

    fn format(&self) -> io::Result<()> {
        fs::write(self.directory.join(PROPERTIES), to_text(&of_warm_up(1, free_ports()?)))?;
        let own = self.version();
        let [major, minor] = own.min(NEWEST_METADATA);
        let metadata = format!("{major}.{minor}");
        let mut main = vec![
            "kafka.tools.StorageTool",
            "format",
            "-t",
            CLUSTER_ID,
            "-c",
            PROPERTIES,
            "--release-version",
            &metadata,
        ];
        if own > NEWEST_METADATA {
            // New clusters of these releases enable it by default.
            main.extend(["--feature", "eligible.leader.replicas.version=1"]);
        }
        run(host_command("java").args(self.java(&[], &main)).current_dir(&self.directory))
    }

    /// Runs two nodes under client load in one JVM, and builds a CDS archive of the classes that they loaded.
    fn archive_classes(&self) -> io::Result<()> {
        let stage = self.directory.join("rehearsal");
        let ports = free_ports()?;
        for node in [1, 2] {
            let logs = format!("{LOG_DIRECTORY}-{node}");
            copy_formatted(&self.formatted(), &stage.join(&logs), node, 1)?;
            let settings = to_text(&of_warm_up(node, ports)) + &to_text(&[("log.dirs", logs)]);
            fs::write(stage.join(format!("{node}.properties")), settings)?;
        }
        compile(&[("Rehearsal.java", include_str!("Rehearsal.java"))], &self.class_path, &stage)?;
        let options = [
            "-XX:DumpLoadedClassList=classes",
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
            "-cp",
            &format!("{}:.", self.class_path),
        ];
        let broker = format!("127.0.0.1:{}", ports[0]);
        let main = ["Rehearsal", &broker, "1.properties", "2.properties"];
        run(host_command("java").args(self.java(&options, &main)).current_dir(&stage))?;
        let archive = format!("-XX:SharedArchiveFile={CLASSES}");
        let dump = ["-Xshare:dump", "-XX:SharedClassListFile=classes", &archive];
        run(host_command("java").args(self.java(&dump, &[])).current_dir(&stage))?;
        fs::rename(stage.join(CLASSES), self.directory.join(CLASSES))?;
        fs::remove_dir_all(stage)
    }
}

/// Returns the jars in sorted order, because a CDS archive is valid for only one class path.
fn class_path(jars: &Path) -> io::Result<String> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(jars)? {
        let path = entry?.path();
        if path.extension().is_some_and(|kind| kind == "jar") {
            paths.push(path.canonicalize()?.display().to_string());
        }
    }
    paths.sort();
    Ok(paths.join(":"))
}

/// Returns four distinct free ports.
fn free_ports() -> io::Result<[u16; 4]> {
    let mut ports = [0; 4];
    let mut taken = Vec::new();
    for port in &mut ports {
        let listener = TcpListener::bind(("127.0.0.1", 0))?;
        *port = listener.local_addr()?.port();
        taken.push(listener);
    }
    Ok(ports)
}

/// Creates a node's log directory as a copy of the formatted one. `start` is the machine's start count.
pub(super) fn copy_formatted(formatted: &Path, to: &Path, node: i32, start: u32) -> io::Result<()> {
    copy_directory(formatted, to)?;
    // The directory id is a UUID that must be unique, even across the node's earlier disks (KIP-858).
    let directory = format!("cmV0cmlhbC1kaXJl{:03}{:02}A", start % 1000, node % 100);
    let properties =
        format!("version=1\ncluster.id={CLUSTER_ID}\nnode.id={node}\ndirectory.id={directory}\n");
    fs::write(to.join(META_PROPERTIES), properties)
}

/// Copies a directory recursively. The copies are writable.
fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &copy)?;
        } else {
            fs::write(copy, fs::read(entry.path())?)?;
        }
    }
    Ok(())
}

//! Finds a release of Apache Kafka and prepares it, once: its jars, a formatted log directory, and an archive of its
//! classes, with which a JVM starts in less than half the time.
#![allow(
    clippy::disallowed_methods,
    reason = "a release lies in real files, and is prepared in real time"
)]

use std::{
    fs, io,
    net::TcpListener,
    path::{Path, PathBuf},
    process::Command,
};

use super::settings::{CLUSTER_ID, LOG_DIRECTORY, META_PROPERTIES, of_rehearsal, to_text};
use crate::programs::java::{JARS, bring, cached_folder, compile, run};

/// The last release whose metadata this project reads. Newer ones can still write it.
const NEWEST_METADATA: [u32; 2] = [4, 0];
/// The archive of classes. It is the last thing that a release gets.
const CLASSES: &str = "rehearsed.jsa";
const PROPERTIES: &str = "server.properties";

/// The options that make a JVM cheap. None of them changes what Kafka does.
const CHEAP: &[&str] = &[
    // Small heaps, and one thread for the collector: there may be many JVMs.
    "-Xms96m",
    "-Xmn64m",
    "-Xmx256m",
    "-Xss512k",
    "-XX:MetaspaceSize=128m",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    // One thread with the quick compiler. Threads take turns, so it would come too late if no thread waited for it.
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

/// A release that is ready to run.
#[derive(Clone, Debug)]
pub struct Release {
    folder: PathBuf,
    class_path: String,
}

impl Release {
    /// Prepares a release, named by its version or by the folder of an unpacked one. `say` is told what takes long.
    ///
    /// # Errors
    /// Says what is missing.
    pub fn prepare(name: &str, say: &dyn Fn(&str)) -> Result<Release, String> {
        let given = Path::new(name);
        let is_folder = given.is_dir();
        if !is_folder && !name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(format!("{name} is no release like 4.4.0, and no folder"));
        }
        let about = |what: &str, error: io::Error| format!("Apache Kafka {name}: {what}: {error}");
        let cached = cached_folder(&format!("kafka-{}", name.trim_matches('/').replace('/', "-")));
        let (folder, _lock) = cached.map_err(|error| about("no folder for it", error))?;
        let jars = if is_folder { given } else { &folder }.join(JARS);
        if !is_folder && !jars.is_dir() {
            say(&format!("Maven brings Apache Kafka {name}"));
            let artifacts = [
                ["org.apache.kafka", "kafka_2.13", name],
                ["org.apache.kafka", "kafka-tools", name],
                // It writes the errors of a broker to its standard error.
                ["org.slf4j", "slf4j-simple", "1.7.36"],
            ];
            bring(&artifacts, &folder).map_err(|error| about("Maven did not bring it", error))?;
        }
        let class_path = class_path(&jars).map_err(|error| about("it has no jars", error))?;
        let release = Release { folder, class_path };
        if !release.folder.join(CLASSES).exists() {
            say(&format!("Apache Kafka {name} starts for the first time"));
            release.format().map_err(|error| about("it could not format a directory", error))?;
            release.archive_classes().map_err(|error| about("it did not start", error))?;
        }
        Ok(release)
    }

    /// Returns the arguments of `java` that run a broker with the settings in this file. With a log for debugging it
    /// tells all that it does.
    pub fn arguments(&self, properties: &str) -> Vec<String> {
        let archive = format!("-XX:SharedArchiveFile={}", self.folder.join(CLASSES).display());
        let level = if tracing::enabled!(tracing::Level::DEBUG) { "info" } else { "error" };
        let level = format!("-Dorg.slf4j.simpleLogger.defaultLogLevel={level}");
        // The codecs unpack their native libraries there, and a node may write only into its own folder.
        self.java(&[&archive, &level, "-Djava.io.tmpdir=."], &["kafka.Kafka", properties])
    }

    /// Returns the formatted log directory, which each node gets a copy of.
    pub fn formatted(&self) -> PathBuf {
        self.folder.join(LOG_DIRECTORY)
    }

    fn java(&self, options: &[&str], main: &[&str]) -> Vec<String> {
        let class_path = ["-cp", &self.class_path];
        let all = CHEAP.iter().chain(&class_path).chain(options).chain(main);
        all.map(|argument| (*argument).to_owned()).collect()
    }

    /// Returns the release's major and minor number, from a jar's name: kafka_2.13-3.7.2.jar
    pub(super) fn version(&self) -> [u32; 2] {
        let version = self.class_path.split("/kafka_2.13-").nth(1).unwrap_or_default();
        let mut numbers = version.split('.').map_while(|number| number.parse().ok());
        [numbers.next().unwrap_or(u32::MAX), numbers.next().unwrap_or(0)]
    }

    fn format(&self) -> io::Result<()> {
        fs::write(self.folder.join(PROPERTIES), to_text(&of_rehearsal(1, free_ports()?)))?;
        let formatted = self.formatted();
        if formatted.exists() {
            fs::remove_dir_all(formatted)?;
        }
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
            // New clusters of these releases have it.
            main.extend(["--feature", "eligible.leader.replicas.version=1"]);
        }
        run(Command::new("java").args(self.java(&[], &main)).current_dir(&self.folder))
    }

    /// Lets two nodes serve clients in one JVM, and makes an archive of the classes that they have loaded.
    fn archive_classes(&self) -> io::Result<()> {
        let stage = self.folder.join("rehearsal");
        let ports = free_ports()?;
        for node in [1, 2] {
            let logs = format!("{LOG_DIRECTORY}-{node}");
            copy_formatted(&self.formatted(), &stage.join(&logs), node, 1)?;
            let settings = to_text(&of_rehearsal(node, ports)) + &to_text(&[("log.dirs", logs)]);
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
        run(Command::new("java").args(self.java(&options, &main)).current_dir(&stage))?;
        let archive = format!("-XX:SharedArchiveFile={CLASSES}");
        let dump = ["-Xshare:dump", "-XX:SharedClassListFile=classes", &archive];
        run(Command::new("java").args(self.java(&dump, &[])).current_dir(&stage))?;
        fs::rename(stage.join(CLASSES), self.folder.join(CLASSES))?;
        fs::remove_dir_all(stage)
    }
}

/// Returns the jars in a fixed order, because the archive of classes is valid for one order only.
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

/// Returns ports that differ from each other.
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

/// Gives a node a copy of the formatted log directory, in place of what it had, for its start with this number.
pub(super) fn copy_formatted(formatted: &Path, to: &Path, node: i32, start: u32) -> io::Result<()> {
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    copy_folder(formatted, to)?;
    // The directory's id is a UUID. Any will do that no other has, also not the one on an earlier disk (KIP-858).
    let directory = format!("cmV0cmlhbC1kaXJl{:03}{:02}A", start % 1000, node % 100);
    let properties =
        format!("version=1\ncluster.id={CLUSTER_ID}\nnode.id={node}\ndirectory.id={directory}\n");
    fs::write(to.join(META_PROPERTIES), properties)
}

/// Copies a folder with everything in it. The copies can be written.
fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &copy)?;
        } else {
            fs::write(copy, fs::read(entry.path())?)?;
        }
    }
    Ok(())
}

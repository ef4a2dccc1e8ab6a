//! Makes the starts of a JVM cheaper, which are most of what its trials cost.
//!
//! A class data sharing (CDS) archive outlives a command, so a cached one must be the one that a new dump would make. That
//! holds because it is dumped in a simulation, at the machine's fixed paths.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::Read as _,
    path::{Path, PathBuf},
    sync::LazyLock,
    time::Duration,
};

use retrial_env::Lock;
use retrial_kernel::{MachineFiles, Program, backdate, remove_tree};
use retrial_plan::{Command, Plan};

use super::jars;
use crate::{
    cache::{CacheError, cached, hash_of_file, mark_as_used, version_of},
    command::simulate,
    directories::{OWN_FILES, own_files_of},
    jvm_options::add_jvm_option,
};

/// Options that do not change what a program computes. Its own override them.
const OPTIONS: [&str; 10] = [
    // Older versions lack some of these.
    "-XX:+IgnoreUnrecognizedVMOptions",
    "-XX:+UnlockDiagnosticVMOptions",
    // A trial is too short for the optimising compiler, and most methods of a start are not worth compiling.
    "-XX:TieredStopAtLevel=1",
    "-XX:CompileThresholdScaling=5",
    // One thread runs at a time, so compiling in the background gains nothing.
    "-Xbatch",
    // Its sampler would wake 20 times a second.
    "-XX:-UsePerfData",
    // Otherwise the growth of the class metadata causes several full collections.
    "-XX:MetaspaceSize=256m",
    // The thread that would enlarge this table gets no turn while the main thread is busy.
    "-XX:+UnlockExperimentalVMOptions",
    "-XX:SymbolTableSize=262144",
    // The JDK's own archive has to be patched if it is mapped at another address.
    "-XX:ArchiveRelocationMode=0",
];

/// The machine paths of an unpacked application, and of the directory with the archive.
const UNPACKED: &str = "/retrial/java/application";
const ARCHIVED: &str = "/retrial/java/archive";
const ARCHIVE: &str = "classes.jsa";

/// The files in [`OWN_FILES`] to which a JVM writes its classes, its system properties, and where each class is from.
const CLASS_LIST: &str = "classes";
const LOG: &str = "properties";
const SOURCES: &str = "sources";

/// The most bytes that are read of a script, and of each of those files.
const MAX_SCRIPT_BYTES: u64 = 64 << 10;
const MAX_LIST_BYTES: u64 = 64 << 20;

/// The limit in virtual time for dumping an archive.
const DUMP_LIMIT: Duration = Duration::from_secs(600);

/// A folder, a command, and whether set-up commands run before it.
type LayoutKey = (String, Command, bool);

/// The layouts of this process. Each costs a look into every jar.
static LAYOUTS: LazyLock<Lock<BTreeMap<LayoutKey, Layout>>> = LazyLock::new(Lock::default);

/// Where the classes of a command are.
#[derive(Clone, Default)]
pub(crate) struct Layout {
    /// The index of the argument with its jar or its class path, and what replaces that.
    argument: Option<(usize, String)>,
    /// If that jar is unpacked, its hash and its entry in the cache.
    unpacked: Option<(u128, PathBuf)>,
}

/// Returns the commands of a plan that name `java`, themselves or in a shell script.
fn java_commands(plan: &Plan) -> impl Iterator<Item = &Command> {
    let names_java = |text: &str| {
        text.split(|it: char| !it.is_alphanumeric() && !"._-".contains(it))
            .any(|word| word == "java")
    };
    let is_launcher = move |word: &String| {
        let script =
            read(&Path::new(&plan.folder).join(word), MAX_SCRIPT_BYTES).unwrap_or_default();
        let is_shell = word.ends_with(".sh")
            || script
                .lines()
                .next()
                .is_some_and(|first| first.starts_with("#!") && first.contains("sh"));
        (names_java(word) && (word.contains(' ') || word.ends_with("java")))
            || (is_shell && names_java(&script))
    };
    let groups = plan.groups.values().map(|group| &group.program);
    let producers = plan.producers.values().map(|producer| &producer.program);
    let servers =
        plan.servers.values().filter(|server| server.kind.is_none()).map(|server| &server.program);
    groups
        .chain(producers)
        .chain(servers)
        .flatten()
        .filter(move |command| command.iter().any(is_launcher))
}

/// Reads the beginning of a regular file.
fn read(file: &Path, limit: u64) -> Option<String> {
    let mut bytes = Vec::new();
    file.is_file()
        .then(|| fs::File::open(file).ok()?.take(limit).read_to_end(&mut bytes).ok())??;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the layout of each command of a plan that starts a JVM.
pub(crate) fn layouts(plan: &Plan) -> Result<BTreeMap<Command, Layout>, CacheError> {
    let (has_setup, mut layouts) = (!plan.setup.commands.is_empty(), BTreeMap::new());
    for command in java_commands(plan) {
        let (mut known, key) = (LAYOUTS.lock(), (plan.folder.clone(), command.clone(), has_setup));
        if !known.contains_key(&key) {
            known.insert(key.clone(), Layout::of(command, Path::new(&plan.folder), has_setup)?);
        }
        known[&key].unpacked.iter().try_for_each(|(_, entry)| mark_as_used(entry))?;
        layouts.insert(command.clone(), known[&key].clone());
    }
    Ok(layouts)
}

/// Adds [`OPTIONS`], before all others.
pub(crate) fn add_options(program: &mut Program) {
    add_all(program, &OPTIONS);
}

fn add_all(program: &mut Program, options: &[&str]) {
    options.iter().rev().for_each(|option| add_jvm_option(&mut program.environment, option));
}

/// Makes the JVMs of a program write what [`dump_archive`] needs.
pub(crate) fn list_classes(program: &mut Program) {
    let options = [
        &format!("-XX:DumpLoadedClassList={OWN_FILES}/{CLASS_LIST}"),
        &format!("-XX:LogFile={OWN_FILES}/{LOG}"),
        &format!("-Xlog:class+load:file={OWN_FILES}/{SOURCES}:none:filecount=0"),
        // The log begins with the system properties, and the list of flags is long enough to flush them.
        "-XX:+LogVMOutput",
        "-XX:-DisplayVMOutput",
        "-XX:+PrintFlagsFinal",
    ];
    add_all(program, &options);
}

/// Gives the JVMs of a program the archive in this entry of the cache.
pub(crate) fn attach_archive(program: &mut Program, entry: &Path) {
    program.files.attached.push((ARCHIVED.into(), entry.into()));
    let options = [
        &format!("-XX:SharedArchiveFile={ARCHIVED}/{ARCHIVE}"),
        // A JVM that rejects the archive does without, and must not say so on the program's stdout.
        "-Xlog:all=off",
        // Java 17 writes to the archive when it links an old class with a `jsr` instruction (JDK-8302795), and crashes unless
        // the mapping is writable. That of a relocated archive is.
        "-XX:ArchiveRelocationMode=1",
    ];
    add_all(program, &options);
}

impl Layout {
    fn of(command: &Command, folder: &Path, has_setup: bool) -> Result<Layout, CacheError> {
        let is_option =
            |word: &String| ["-jar", "-cp", "-classpath", "--class-path"].contains(&word.as_str());
        let option = command
            .iter()
            .position(is_option)
            .filter(|_| command[0].rsplit('/').next() == Some("java"));
        // What follows the main class is the program's own.
        let option = option.filter(|at| {
            command[1..*at].iter().all(|word| word.starts_with('-') || word.contains('='))
        });
        let Some((index, value)) = option.and_then(|at| Some((at, command.get(at + 1)?))) else {
            return Ok(Layout::default());
        };
        if command[index] != "-jar" && has_setup {
            // Those may add files to the directories of its class path.
            return Ok(Layout::default());
        } else if command[index] != "-jar" {
            let argument =
                jars::with_directories_last(value, folder).map(|class_path| (index, class_path));
            return Ok(Layout { argument, unpacked: None });
        }
        let jar = folder.join(value);
        let Some(hash) = hash_of_file(&jar).ok().filter(|_| jars::is_spring_boot(&jar)) else {
            return Ok(Layout::default());
        };
        let unpack = |entry: &Path| match jars::unpack(&jar, entry) {
            Err(zip::result::ZipError::Io(error))
                if error.kind() == std::io::ErrorKind::StorageFull =>
            {
                Err(error.into())
            }
            result => result.map_err(|error| CacheError::Failed(error.to_string())),
        };
        Ok(optional(cached("java-applications", hash, unpack))?.map_or_else(
            Layout::default,
            |entry| Layout {
                argument: Some((index, format!("{UNPACKED}/{}", jars::APPLICATION))),
                unpacked: Some((hash, entry)),
            },
        ))
    }

    pub(crate) fn apply(&self, program: &mut Program) {
        let Some((index, replacement)) = &self.argument else { return };
        if let Some((hash, entry)) = &self.unpacked {
            // A set-up command may have built another jar on the machine.
            if hash_of_file(&program.directory.join(&program.arguments[*index]))
                .is_ok_and(|own| own != *hash)
            {
                return;
            }
            program.files.attached.push((UNPACKED.into(), entry.clone()));
        }
        program.arguments[*index].clone_from(replacement);
    }
}

/// Returns `None` for an entry that cannot be made. That is the same on every host, unlike a cache that cannot be written.
fn optional(entry: Result<PathBuf, CacheError>) -> Result<Option<PathBuf>, CacheError> {
    match entry {
        Err(CacheError::Failed(why)) => {
            tracing::debug!(why, "a JVM is not tuned");
            Ok(None)
        }
        entry => entry.map(Some),
    }
}

/// Returns the entry with the archive for the last JVM that a program has started; `None` if that has left no list of its
/// classes, or rejects it.
pub(crate) fn dump_archive(program: &Program) -> Result<Option<PathBuf>, CacheError> {
    dump(program).map_or(Ok(None), optional)
}

/// Tells a dump that this host has prevented from one that fails everywhere. Only after the second may trials go without the
/// archive, since they are the same on every host.
fn dump_error(message: String) -> CacheError {
    let of_host = ["No space left", "quota exceeded", "Unable to write", "SIGKILL"];
    match of_host.iter().any(|cause| message.contains(cause)) {
        true => std::io::Error::other(message).into(),
        false => CacheError::Failed(message),
    }
}

/// True if a machine has written other content to this jar of the host.
fn is_replaced(jar: &Path, program: &Program) -> bool {
    let relative = program.files.source.as_ref().and_then(|source| jar.strip_prefix(source).ok());
    let own = relative.and_then(|relative| hash_of_file(&program.directory.join(relative)).ok());
    own.is_some() && own != hash_of_file(jar).ok()
}

/// True if a JVM has loaded classes from another jar with the name of one of these, as it does after a script's `cd`.
fn has_namesake(jars: &[PathBuf], sources: &str, program: &Program) -> bool {
    let loaded: BTreeSet<_> =
        sources.lines().filter_map(|line| Some(line.split_once(" source: file:")?.1)).collect();
    let real: BTreeSet<_> = jars.iter().filter_map(|jar| jar.canonicalize().ok()).collect();
    loaded.into_iter().map(|path| program.host_path(Path::new(path))).any(|other| {
        jars.iter().any(|jar| jar.file_name() == other.file_name())
            && !other.canonicalize().is_ok_and(|other| real.contains(&other))
    })
}

fn dump(program: &Program) -> Option<Result<PathBuf, CacheError>> {
    let [classes, log, sources] = [CLASS_LIST, LOG, SOURCES]
        .map(|name| read(&own_files_of(program).join(name), MAX_LIST_BYTES));
    let (classes, log, sources) = (classes?, log?, sources?);
    // The JVM was killed, perhaps within a line.
    let classes = &classes[..=classes.rfind('\n')?];
    let property =
        |name: &str| log.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    let home = Path::new(property("java.home")?);
    // An archive is valid for every class path that begins with its own, which must have no directory.
    let class_path = property("java.class.path")?.split(':');
    let class_path: Vec<_> =
        class_path.take_while(|entry| program.host_path(Path::new(entry)).is_file()).collect();
    // A JVM compares only the sizes and the times of the jars, and on a machine all have the same time. So the key has to
    // cover their content, or an edited program would run its old classes.
    let jars = jars::with_listed(
        class_path.iter().map(|entry| program.host_path(Path::new(entry))).collect(),
    )?;
    if jars.iter().any(|jar| is_replaced(jar, program)) || has_namesake(&jars, &sources, program) {
        return None;
    }
    let hashes: Vec<_> = jars.iter().map(|jar| hash_of_file(jar).ok()).collect();
    let key =
        (classes, &class_path, hashes, version_of(&program.host_path(&home.join("lib/modules"))));
    Some(cached("java-archives", key, |entry| {
        let (directory, private) = (entry.join("work"), entry.join("system"));
        fs::create_dir_all(private.join("tmp"))?;
        fs::create_dir(&directory)?;
        fs::write(private.join("tmp").join(CLASS_LIST), classes)?;
        let files = [
            format!("-XX:SharedClassListFile=/tmp/{CLASS_LIST}"),
            format!("-XX:SharedArchiveFile=/tmp/{ARCHIVE}"),
        ];
        let options = OPTIONS.into_iter().chain(["-Xshare:dump"]).map(String::from).chain(files);
        tracing::debug!(classes = classes.lines().count(), "dumping a class archive");
        let dumping = Program {
            file: home.join("bin/java"),
            arguments: options.chain(["-cp".into(), class_path.join(":")]).collect(),
            environment: Vec::new(),
            directory: directory.clone(),
            files: MachineFiles { private: private.clone(), ..program.files.clone() },
            host: "setup".into(),
            disk: None,
            timer_slack: None,
        };
        simulate(dumping, DUMP_LIMIT).map_err(dump_error)?;
        fs::rename(private.join("tmp").join(ARCHIVE), entry.join(ARCHIVE))?;
        backdate(&entry.join(ARCHIVE))?;
        Ok(remove_tree(&private).and_then(|()| remove_tree(&directory))?)
    }))
}

#[cfg(test)]
mod tests {
    use retrial_plan::{ClusterPlan, Controllers, GroupPlan};

    use super::*;

    #[test]
    fn a_command_starts_a_jvm_if_it_runs_java_and_not_if_a_path_has_that_word() {
        let (racks, names, config) = Default::default();
        let cluster = ClusterPlan {
            brokers: 1,
            controllers: Controllers::default_for(1),
            racks,
            names,
            config,
        };
        let mut plan = Plan::blank("", cluster);
        for (command, expected) in [
            (&["/opt/jdk/bin/java", "-jar", "app.jar"][..], true),
            (&["sh", "-c", "exec java -jar app.jar"], true),
            (&["python3", "/home/java/main.py"], false),
            (&["node", "javascript.js"], false),
        ] {
            let program = Some(command.iter().map(ToString::to_string).collect());
            plan.groups.insert("app".into(), GroupPlan { program, ..GroupPlan::default() });
            assert_eq!(java_commands(&plan).count() == 1, expected, "{command:?}");
        }
    }
}

//! The clients, installed by their usual package managers in the target directory.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{fs, io::Write, process::Command};

/// The path of a tool, or the reason why it is not available.
pub(crate) type ToolPath = Result<PathBuf, String>;

/// Returns the folder of this file.
pub(super) fn sources() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/clients")
}

/// Returns a Python with the packages of `requirements.txt`.
pub(crate) fn python() -> ToolPath {
    let requirements = sources().join("requirements.txt");
    let venv = prepared("python", &[&requirements], |directory| {
        run(Command::new("python3").args(["-m", "venv"]).arg(directory))?;
        run(Command::new(directory.join("bin/python"))
            .args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-r"])
            .arg(&requirements))
    })?;
    Ok(venv.join("bin/python"))
}

/// Returns the `node_modules` of the folder's `package-lock.json`.
pub(crate) fn node_modules(folder: &Path) -> ToolPath {
    let [package, lock] = ["package.json", "package-lock.json"].map(|name| folder.join(name));
    let installed = prepared("node", &[&package, &lock], |directory| {
        fs::create_dir_all(directory).map_err(|error| error.to_string())?;
        for file in [&package, &lock] {
            let copy = directory.join(file.file_name().expect("a name"));
            fs::copy(file, copy).map_err(|error| error.to_string())?;
        }
        run(Command::new("npm")
            .args(["ci", "--no-audit", "--no-fund", "--loglevel=error"])
            .current_dir(directory))
    })?;
    Ok(installed.join("node_modules"))
}

/// The programs in Java.
const JAVA: [&str; 8] = [
    "java/GroupTools.java",
    "java/Shares.java",
    "java/Judge.java",
    "java/Member.java",
    "java/Security.java",
    "java/Transactions.java",
    "java/WordCount.java",
    "libraries/Consume.java",
];

/// Returns a directory with the compiled programs, and with the jars of Kafka's own client, of Kafka Streams, and of the
/// tools for transactions and groups.
pub(super) fn java_client() -> ToolPath {
    let project = sources().join("java/pom.xml");
    let programs = JAVA.map(|name| sources().join(name));
    let files: Vec<&Path> = [&project].into_iter().chain(&programs).map(PathBuf::as_path).collect();
    prepared("java", &files, |directory| {
        let to = format!("-DoutputDirectory={}", directory.display());
        run(Command::new("mvn")
            .args(["--quiet", "--batch-mode", "dependency:copy-dependencies", &to, "--file"])
            .arg(&project))?;
        let jars = directory.join("*");
        run(Command::new("javac").arg("-cp").arg(jars).arg("-d").arg(directory).args(&programs))
    })
}

/// Returns the installed kcat, Debian's or another one.
pub(super) fn kcat() -> ToolPath {
    run(Command::new("kcat").arg("-V"))?;
    Ok("kcat".into())
}

/// Returns the installed Chromium.
pub(crate) fn chromium() -> ToolPath {
    let output = Command::new("sh").args(["-c", "command -v chromium"]).output();
    let path = output.map_err(|error| error.to_string())?.stdout;
    let path = String::from_utf8_lossy(&path).trim().to_owned();
    if path.is_empty() { Err("no chromium in PATH".to_owned()) } else { Ok(path.into()) }
}

/// Returns the tool's path. If it is not installed, prints one line that test runners do not capture, and returns
/// `None`. `RETRIAL_WITHOUT=kcat,chromium` permits that these are missing, which no language's package registry has.
pub(crate) fn or_skip(judge: &str, found: ToolPath) -> Option<PathBuf> {
    needed(judge, found).unwrap_or_else(|missing| panic!("{missing}"))
}

/// Does the same, and returns the panic's message as an error.
pub(crate) fn needed(judge: &str, found: ToolPath) -> Result<Option<PathBuf>, String> {
    let why = match found {
        Ok(path) => return Ok(Some(path)),
        Err(why) => why,
    };
    let required = std::env::var("RETRIAL_CLIENTS").is_ok_and(|value| value == "required");
    let spared = std::env::var("RETRIAL_WITHOUT")
        .is_ok_and(|without| without.split(',').any(|one| one == judge));
    if required && !spared {
        return Err(format!("{judge} is needed, but not here: {why}"));
    }
    // The last line is the most useful, because package managers print the cause last.
    let why = why.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("for no known reason");
    let line = format!("{judge} has judged NOTHING (RETRIAL_CLIENTS=required insists): {why}\n");
    std::io::stderr().write_all(line.as_bytes()).expect("standard error takes a line");
    Ok(None)
}

/// Returns a directory that `prepare` fills once for these files, and again when they change. Only one process at a
/// time does so.
pub(crate) fn prepared(
    name: &str,
    files: &[&Path],
    prepare: impl FnOnce(&Path) -> Result<(), String>,
) -> ToolPath {
    let told = |error: std::io::Error| error.to_string();
    let mut hasher = DefaultHasher::new();
    for file in files {
        fs::read(file).map_err(told)?.hash(&mut hasher);
    }
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("clients");
    fs::create_dir_all(&root).map_err(told)?;
    let directory = root.join(format!("{name}-{:016x}", hasher.finish()));
    let lock = fs::File::create(root.join(format!("{name}.lock"))).map_err(told)?;
    lock.lock().map_err(told)?;
    let ready = directory.join("ready");
    if !ready.exists() {
        let _ = fs::remove_dir_all(&directory);
        prepare(&directory)?;
        fs::write(ready, "").map_err(told)?;
    }
    Ok(directory)
}

/// Runs a command to its end. The error contains its standard error.
pub(crate) fn run(command: &mut Command) -> Result<(), String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(|error| format!("failed to run {name}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(format!("{name} ended with {}:\n{said}", output.status))
}

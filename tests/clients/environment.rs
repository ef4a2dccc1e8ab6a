//! The clients, installed by their usual package managers in the target directory.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{fmt::Display, fs, process::Command};

/// The path of a tool, or the reason why it is not available.
pub(crate) type ToolPath = Result<PathBuf, String>;

/// Returns the directory of this file.
pub(super) fn sources() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/clients")
}

/// Returns a Python with the packages of `requirements.txt`.
pub(crate) fn python() -> PathBuf {
    let requirements = sources().join("requirements.txt");
    let venv = prepared("python", &[&requirements], |directory| {
        run(Command::new("python3").args(["-m", "venv"]).arg(directory))?;
        run(Command::new(directory.join("bin/python"))
            .args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-r"])
            .arg(&requirements))
    });
    require("Python 3 with venv, and access to PyPI", venv).join("bin/python")
}

/// Installs a directory's `package-lock.json`, and returns the resulting `node_modules`.
pub(crate) fn node_modules(directory: &Path) -> PathBuf {
    let [package, lock] = ["package.json", "package-lock.json"].map(|name| directory.join(name));
    let installed = prepared("node", &[&package, &lock], |directory| {
        fs::create_dir_all(directory).map_err(|error| error.to_string())?;
        for file in [&package, &lock] {
            let copy = directory.join(file.file_name().expect("a name"));
            fs::copy(file, copy).map_err(|error| error.to_string())?;
        }
        run(Command::new("npm")
            .args(["ci", "--no-audit", "--no-fund", "--loglevel=error"])
            .current_dir(directory))
    });
    require("Node.js with npm, and access to its registry", installed).join("node_modules")
}

/// The Java test programs.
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
pub(crate) fn java_client() -> PathBuf {
    compile_java("java", "java/pom.xml", &JAVA)
}

/// Returns a directory with the compiled `Settings`, and with the jars of Kafka's broker and clients.
pub(super) fn java_settings() -> PathBuf {
    compile_java("java-settings", "speed/pom.xml", &["settings/Settings.java"])
}

fn compile_java(name: &str, project: &str, programs: &[&str]) -> PathBuf {
    let project = sources().join(project);
    let programs: Vec<_> = programs.iter().map(|name| sources().join(name)).collect();
    let files: Vec<&Path> = [&project].into_iter().chain(&programs).map(PathBuf::as_path).collect();
    let compiled = prepared(name, &files, |directory| {
        let to = format!("-DoutputDirectory={}", directory.display());
        run(Command::new("mvn")
            .args(["--quiet", "--batch-mode", "dependency:copy-dependencies", &to, "--file"])
            .arg(&project))?;
        let jars = directory.join("*");
        run(Command::new("javac").arg("-cp").arg(jars).arg("-d").arg(directory).args(&programs))
    });
    require("Java 25 with Maven, and access to Maven Central", compiled)
}

/// Returns the installed kcat, Debian's or another one.
pub(super) fn kcat() -> PathBuf {
    require("kcat", run(Command::new("kcat").arg("-V")));
    "kcat".into()
}

/// Returns the installed Chromium.
pub(crate) fn chromium() -> PathBuf {
    require("Chromium", which("chromium").ok_or("no `chromium` in PATH"))
}

/// Looks up a program in `PATH`.
pub(crate) fn which(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join(program)).find(|it| it.is_file())
}

/// Unwraps a prerequisite of a test. A test that cannot run must fail rather than pass without checking anything.
pub(crate) fn require<T>(what: &str, found: Result<T, impl Display>) -> T {
    found.unwrap_or_else(|why| panic!("this test needs {what}: {why}"))
}

/// Returns a cache directory that `prepare` fills once for these files, and again whenever they change. Only one
/// process prepares it at a time.
pub(crate) fn prepared(
    name: &str,
    files: &[&Path],
    prepare: impl FnOnce(&Path) -> Result<(), String>,
) -> ToolPath {
    let to_text = |error: std::io::Error| error.to_string();
    let mut hasher = DefaultHasher::new();
    for file in files {
        fs::read(file).map_err(to_text)?.hash(&mut hasher);
    }
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("clients");
    fs::create_dir_all(&root).map_err(to_text)?;
    let directory = root.join(format!("{name}-{:016x}", hasher.finish()));
    let lock = fs::File::create(root.join(format!("{name}.lock"))).map_err(to_text)?;
    lock.lock().map_err(to_text)?;
    let ready = directory.join("ready");
    if !ready.exists() {
        let _ = fs::remove_dir_all(&directory);
        prepare(&directory)?;
        fs::write(ready, "").map_err(to_text)?;
    }
    Ok(directory)
}

/// Runs a command to completion. The error includes its stderr.
pub(crate) fn run(command: &mut Command) -> Result<(), String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(|error| format!("failed to run {name}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let printed = String::from_utf8_lossy(&output.stderr);
    Err(format!("{name} ended with {}:\n{printed}", output.status))
}

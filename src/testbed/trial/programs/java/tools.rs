//! Prepares what trials need of Java, once, in the user's cache: jars that Maven brings, and classes that `javac` makes.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The folder of the jars that Maven has brought.
pub const JARS: &str = "libs";

/// Makes a folder in the user's cache. Other processes wait for it until the returned file is closed.
pub fn cached_folder(name: &str) -> io::Result<(PathBuf, fs::File)> {
    let of_user = std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let given = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = given.or(of_user).ok_or_else(|| io::Error::other("HOME is not set"))?;
    let folder = cache.join("retrial").join(name);
    fs::create_dir_all(&folder)?;
    let lock = fs::File::create(folder.join("lock"))?;
    lock.lock()?;
    Ok((folder, lock))
}

/// Lets Maven copy artifacts, each a group, a name and a version, with all that they need into the folder's [`JARS`].
pub fn bring(artifacts: &[[&str; 3]], folder: &Path) -> io::Result<()> {
    let dependencies = artifacts.iter().map(|[group, artifact, version]| {
        format!(
            "<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>\
             <version>{version}</version></dependency>"
        )
    });
    let project = format!(
        "<project xmlns=\"http://maven.apache.org/POM/4.0.0\"><modelVersion>4.0.0</modelVersion>\
         <groupId>retrial</groupId><artifactId>jars</artifactId><version>1</version>\
         <packaging>pom</packaging><dependencies>{}</dependencies></project>",
        dependencies.collect::<String>()
    );
    fs::write(folder.join("pom.xml"), project)?;
    let coming = folder.join("coming");
    let into = format!("-DoutputDirectory={}", coming.display());
    run(Command::new("mvn")
        .args(["-q", "-B", "dependency:copy-dependencies", &into])
        .current_dir(folder))?;
    fs::rename(coming, folder.join(JARS))
}

/// Writes sources, each a name and a text, into a folder, and compiles them there.
pub fn compile(sources: &[(&str, &str)], class_path: &str, folder: &Path) -> io::Result<()> {
    let mut javac = Command::new("javac");
    javac.args(["--release", "17", "-proc:none", "-cp", class_path, "-d", "."]).current_dir(folder);
    for (name, text) in sources {
        fs::write(folder.join(name), text)?;
        javac.arg(name);
    }
    run(&mut javac)
}

/// Runs a command to its end. The error has what it printed.
pub fn run(command: &mut Command) -> io::Result<()> {
    let name = command.get_program().display().to_string();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| io::Error::other(format!("{name}: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let said = [output.stdout, output.stderr].concat();
    Err(io::Error::other(String::from_utf8_lossy(&said).trim().to_owned()))
}

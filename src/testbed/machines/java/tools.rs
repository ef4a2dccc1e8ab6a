//! Downloads jars with Maven and compiles Java sources, caching the results in the user's cache directory.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use retrial_kernel::host_command;

/// The subdirectory for downloaded jars.
pub const JARS: &str = "libs";

/// Creates and locks a directory in the user's cache. Other processes block until the returned file is closed.
pub fn cached_directory(name: &str) -> io::Result<(PathBuf, fs::File)> {
    let of_user = std::env::var_os("HOME").map(|home| PathBuf::from(home).join(".cache"));
    let given = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = given.or(of_user).ok_or_else(|| io::Error::other("HOME is not set"))?;
    let directory = cache.join("retrial").join(name);
    fs::create_dir_all(&directory)?;
    let lock = fs::File::create(directory.join("lock"))?;
    lock.lock()?;
    Ok((directory, lock))
}

/// Downloads Maven artifacts (group, artifact and version) and their dependencies into the [`JARS`] subdirectory.
pub fn download(artifacts: &[[&str; 3]], directory: &Path) -> io::Result<()> {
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
    fs::write(directory.join("pom.xml"), project)?;
    let staging = directory.join("coming");
    let into = format!("-DoutputDirectory={}", staging.display());
    run(host_command("mvn")
        .args(["-q", "-B", "dependency:copy-dependencies", &into])
        .current_dir(directory))?;
    fs::rename(staging, directory.join(JARS))
}

/// Writes source files (name and content) to a directory and compiles them there.
pub fn compile(sources: &[(&str, &str)], class_path: &str, directory: &Path) -> io::Result<()> {
    let mut javac = host_command("javac");
    javac
        .args(["--release", "17", "-proc:none", "-cp", class_path, "-d", "."])
        .current_dir(directory);
    for (name, text) in sources {
        fs::write(directory.join(name), text)?;
        javac.arg(name);
    }
    run(&mut javac)
}

/// Runs a command to completion. If it fails, the error contains its output.
pub fn run(command: &mut Command) -> io::Result<()> {
    let name = command.get_program().display().to_string();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| io::Error::other(format!("{name}: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let printed = [output.stdout, output.stderr].concat();
    Err(io::Error::other(String::from_utf8_lossy(&printed).trim().to_owned()))
}

//! Downloads jars with Maven and compiles Java sources.

use std::{
    fs, io,
    path::Path,
    process::{Command, Stdio},
};

use retrial_kernel::host_command;

/// The subdirectory for downloaded jars.
pub const JARS: &str = "libs";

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

//! The agent behind `run.thread-switches`.
//!
//! `process/kernel` switches threads only at system calls, and a lock that is free needs none. The agent makes a thread
//! sleep before some locks, as if it had lost its processor there.

use std::{
    ffi::OsString,
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
    path::PathBuf,
    process::Command,
};

use super::options::add_jvm_option;
use super::tools::{JARS, bring, cached_folder, compile, run};

const SOURCES: [(&str, &str); 2] = [
    ("Switches.java", include_str!("Switches.java")),
    ("Rewriter.java", include_str!("Rewriter.java")),
];

/// The library that rewrites classes. This release reads those of Java 25.
const ASM: [&str; 3] = ["org.ow2.asm", "asm", "9.8"];

/// Gives the agent to each JVM that starts with this environment.
///
/// # Errors
/// Says why the agent cannot be built.
pub fn switch_threads(
    probability: f64,
    environment: &mut Vec<(OsString, OsString)>,
) -> Result<(), String> {
    let agent =
        prepare().map_err(|error| format!("thread-switches needs Maven and a JDK: {error}"))?;
    add_jvm_option(environment, &format!("-javaagent:{}={probability}", agent.display()));
    Ok(())
}

/// Returns the agent's jar, which is built once for each version of its sources.
fn prepare() -> io::Result<PathBuf> {
    let mut version = DefaultHasher::new();
    (SOURCES, ASM).hash(&mut version);
    let (folder, _lock) = cached_folder(&format!("agent-{:016x}", version.finish()))?;
    let agent = folder.join("agent.jar");
    if agent.exists() {
        return Ok(agent);
    }
    if !folder.join(JARS).exists() {
        bring(&[ASM], &folder)?;
    }
    // `Switches.java` looks for it under this name.
    fs::copy(folder.join(JARS).join(format!("asm-{}.jar", ASM[2])), folder.join("asm.jar"))?;
    compile(&SOURCES, "asm.jar", &folder)?;
    fs::write(folder.join("manifest"), "Premain-Class: retrial.Switches\n")?;
    run(Command::new("jar")
        .args(["cfm", "coming.jar", "manifest", "retrial"])
        .current_dir(&folder))?;
    fs::rename(folder.join("coming.jar"), &agent)?;
    Ok(agent)
}

//! The Java agent that implements `run.thread-switches`.
//!
//! The simulated kernel switches threads only at system calls, and an uncontended lock makes none. The agent makes a
//! thread sleep before some lock acquisitions, as if it had been preempted there.

use std::{
    ffi::OsString,
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
    path::PathBuf,
};

use retrial_kernel::host_command;

use super::tools::{JARS, compile, download, run};
use crate::{cache::cached_directory, jvm_options::add_jvm_option};

const SOURCES: [(&str, &str); 2] = [
    ("Switches.java", include_str!("Switches.java")),
    ("Rewriter.java", include_str!("Rewriter.java")),
];

/// The bytecode library. This version supports the class files of Java 25.
const ASM: [&str; 3] = ["org.ow2.asm", "asm", "9.8"];

/// The agent cannot be built.
#[derive(Debug, thiserror::Error)]
#[error("thread-switches needs Maven and a JDK: {0}")]
pub struct AgentError(io::Error);

/// Attaches the agent to every JVM that starts with this environment.
///
/// # Errors
/// Fails if the agent cannot be built, which needs Maven and a JDK.
pub fn switch_threads(
    probability: f64,
    environment: &mut Vec<(OsString, OsString)>,
) -> Result<(), AgentError> {
    let agent = prepare().map_err(AgentError)?;
    add_jvm_option(environment, &format!("-javaagent:{}={probability}", agent.display()));
    Ok(())
}

/// Returns the agent's jar, which is built once for each version of its sources.
fn prepare() -> io::Result<PathBuf> {
    let mut version = DefaultHasher::new();
    (SOURCES, ASM).hash(&mut version);
    let (directory, _lock) = cached_directory(&format!("agent-{:016x}", version.finish()))?;
    let agent = directory.join("agent.jar");
    if agent.exists() {
        return Ok(agent);
    }
    if !directory.join(JARS).exists() {
        download(&[ASM], &directory)?;
    }
    // `Switches.java` looks for it under this name.
    fs::copy(directory.join(JARS).join(format!("asm-{}.jar", ASM[2])), directory.join("asm.jar"))?;
    compile(&SOURCES, "asm.jar", &directory)?;
    fs::write(directory.join("manifest"), "Premain-Class: retrial.Switches\n")?;
    run(host_command("jar")
        .args(["cfm", "coming.jar", "manifest", "retrial"])
        .current_dir(&directory))?;
    fs::rename(directory.join("coming.jar"), &agent)?;
    Ok(agent)
}

//! The Java agent that implements `run.thread-switches`.
//!
//! The simulated kernel switches threads only at system calls, and an uncontended lock makes none. The agent makes a
//! thread sleep before some lock acquisitions, as if it had been preempted there.

use std::{ffi::OsString, fs, io, path::Path};

use retrial_kernel::host_command;

use super::tools::{JARS, compile, download, run};
use crate::{
    cache::{CacheError, cached_across_builds},
    jvm_options::add_jvm_option,
};

const SOURCES: [(&str, &str); 2] = [
    ("Switches.java", include_str!("Switches.java")),
    ("Rewriter.java", include_str!("Rewriter.java")),
];

const AGENT: &str = "agent.jar";

/// The bytecode library. This version supports the class files of Java 25.
const ASM: [&str; 3] = ["org.ow2.asm", "asm", "9.8"];

/// The agent cannot be built.
#[derive(Debug, thiserror::Error)]
#[error("thread-switches needs Maven and a JDK: {0}")]
pub struct AgentError(CacheError);

/// Attaches the agent to every JVM that starts with this environment.
///
/// # Errors
/// Fails if the agent cannot be built, which needs Maven and a JDK.
pub fn switch_threads(
    probability: f64,
    environment: &mut Vec<(OsString, OsString)>,
) -> Result<(), AgentError> {
    let make = |entry: &Path| build(entry).map_err(|error| CacheError::Failed(error.to_string()));
    let agent =
        cached_across_builds("java-agents", (SOURCES, ASM), make).map_err(AgentError)?.join(AGENT);
    add_jvm_option(environment, &format!("-javaagent:{}={probability}", agent.display()));
    Ok(())
}

fn build(directory: &Path) -> io::Result<()> {
    download(&[ASM], directory)?;
    // `Switches.java` looks for it under this name.
    fs::copy(directory.join(JARS).join(format!("asm-{}.jar", ASM[2])), directory.join("asm.jar"))?;
    compile(&SOURCES, "asm.jar", directory)?;
    fs::write(directory.join("manifest"), "Premain-Class: retrial.Switches\n")?;
    run(host_command("jar").args(["cfm", AGENT, "manifest", "retrial"]).current_dir(directory))
}

//! Ordinary processes of the host, and the one that kills a program's process group even if this process is killed.

use std::{
    ffi::OsStr,
    io::{self, Write as _},
    os::unix::process::CommandExt as _,
    process::{Child, Command, Stdio},
};

/// Replaces [`Command::new`] on a trial's thread, which traps `rdtsc` while it supervises a program. A process must not
/// inherit that, so the command has to be started before the simulation continues.
pub fn host_command(program: impl AsRef<OsStr>) -> Command {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    retrial_trap::release_tsc();
    Command::new(program)
}

/// Waits for a line or end of file on stdin, and kills a process group.
const SCRIPT: &str = r#"read -r line; kill -KILL "-$1""#;

/// A helper shell that kills a process group when this value is dropped or this process dies.
pub(crate) struct Reaper(Child);

impl Reaper {
    /// Guards the process group `group`.
    ///
    /// # Errors
    /// Fails if the shell cannot be started.
    pub fn spawn(group: u32) -> io::Result<Self> {
        let shell = host_command("/bin/sh")
            .args(["-c", SCRIPT, "retrial-reaper", &group.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C in a terminal must not reach it.
            .process_group(0)
            .spawn()?;
        Ok(Reaper(shell))
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        // The write fails only if the shell has already exited.
        if let Some(input) = &mut self.0.stdin {
            let _ = input.write_all(b"\n");
        }
        let _ = self.0.wait();
    }
}

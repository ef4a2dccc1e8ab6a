//! The fallback for platforms on which system calls cannot be intercepted.

use std::sync::Arc;

use retrial_env::{BoxFuture, Env};

use crate::{HostError, Hosts, Observer, Program, Repeatability, Termination};

/// Fails immediately: intercepting system calls requires Linux on x86-64 or ARM.
#[expect(clippy::unused_async, reason = "it is async on Linux")]
pub async fn run(
    _env: &Env,
    program: &Program,
    _names: Arc<Hosts>,
    _observer: Arc<dyn Observer>,
    _shutdown_signal: BoxFuture<'static, ()>,
) -> Termination {
    let file = program.file.display();
    Termination::Failed(format!("{file} could not be started: {}", HostError::Platform))
}

/// A disk without effect: no program runs in virtual time here.
#[derive(Clone, Debug)]
pub struct MachineDisk;

impl MachineDisk {
    /// Ignores its arguments.
    pub fn new(_disk: &retrial_sim::DiskControl, _mount_point: Option<&str>) -> Self {
        MachineDisk
    }

    /// Does nothing.
    pub fn before_power_loss(&self) {}

    /// Does nothing.
    ///
    /// # Errors
    /// None on this platform.
    pub fn after_wipe(&self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Does nothing: no program runs in virtual time here.
pub fn allow_unconfined() {}

/// Checks that this host can run programs in virtual time.
///
/// # Errors
/// Always, on this platform.
pub fn check_host() -> Result<Repeatability, HostError> {
    Err(HostError::Platform)
}

/// Returns false: no program runs in virtual time here.
pub fn has_namespaces() -> bool {
    false
}

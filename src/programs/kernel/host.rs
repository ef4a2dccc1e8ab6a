//! What this host allows. It is examined once, before any program runs, so that no program is blamed for it.

use std::{
    io,
    path::Path,
    sync::{
        LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use retrial_trap::{Launch, Notification, Supervisor, has_landlock};

use crate::{HostError, Repeatability, calls, limits::MAX_FILE_BYTES};

static IS_UNCONFINED_ALLOWED: AtomicBool = AtomicBool::new(false);

static PROBED: LazyLock<Result<Repeatability, HostError>> = LazyLock::new(probe);

/// Lets this process run programs even if the kernel lacks Landlock. Only a flag on the command line may cause this.
pub fn allow_unconfined() {
    IS_UNCONFINED_ALLOWED.store(true, Ordering::Relaxed);
}

/// Checks that this host can run programs in virtual time.
///
/// # Errors
/// Fails if it cannot intercept or trace them, or cannot confine them unless [`allow_unconfined`] was called.
pub fn check_host() -> Result<Repeatability, HostError> {
    let repeatability = PROBED.clone()?;
    let is_confined = has_landlock() || IS_UNCONFINED_ALLOWED.load(Ordering::Relaxed);
    if is_confined { Ok(repeatability) } else { Err(HostError::Landlock) }
}

/// Takes a shell as far as its first intercepted call, which needs every mechanism that has no substitute.
fn probe() -> Result<Repeatability, HostError> {
    let started = Supervisor::start(&Launch {
        program: Path::new("/bin/sh"),
        arguments: &["sh".into()],
        environment: &[],
        root: None,
        directory: Path::new("/"),
        writable: &[],
        max_file_bytes: MAX_FILE_BYTES,
        filter: &calls::filter(false, false, true),
    });
    let cannot_start = |error: io::Error| HostError::Launch(error.to_string());
    let mut supervisor = started.map_err(cannot_start)?;
    let Some(Notification::Syscall(call)) = supervisor.next(Duration::MAX).map_err(cannot_start)?
    else {
        return Err(HostError::Launch(
            "a process is killed when its system calls are intercepted".into(),
        ));
    };
    let executed = supervisor.execve(&call, &(&call).into(), call.thread, [0; 16]);
    executed.map_err(|error| HostError::Ptrace(error.to_string()))?;
    Ok(if supervisor.is_aslr_disabled() {
        Repeatability::Exact
    } else {
        Repeatability::RandomAddresses
    })
}

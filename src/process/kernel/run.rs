//! Runs a program on Linux.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_env::{BoxFuture, Env};

use crate::{Hosts, Observer, Program, Termination, kernel::Kernel, meter::metered};

/// Runs a program to completion. Dropping the future kills it. When `shutdown_signal` completes, the program gets `SIGTERM`.
///
/// A failure to start is returned as [`Termination::Failed`].
pub async fn run(
    env: &Env,
    program: &Program,
    names: Arc<Hosts>,
    observer: Arc<dyn Observer>,
    shutdown_signal: BoxFuture<'static, ()>,
) -> Termination {
    metered(async {
        match Kernel::start(env.clone(), program, names, observer, shutdown_signal) {
            Ok(kernel) => kernel.await,
            Err(error) => {
                let file = program.file.display();
                Termination::Failed(format!("{file} could not be started: {error}"))
            }
        }
    })
    .await
}

impl Program {
    /// Resolves the executable as a shell does, searching `PATH` for a bare name.
    pub(crate) fn path(&self) -> io::Result<PathBuf> {
        if self.file.components().count() > 1 {
            return Ok(self.directory.join(&self.file));
        }
        let path = self.environment.iter().find(|(name, _)| name == "PATH");
        let directories = path.map(|(_, directories)| std::env::split_paths(directories));
        let mut files =
            directories.into_iter().flatten().map(|directory| directory.join(&self.file));
        files
            .find(|file| is_executable(file))
            .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no folder of PATH has it"))
    }
}

fn is_executable(file: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;
    let found = std::fs::metadata(file);
    found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
}

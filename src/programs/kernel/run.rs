//! Runs a program on Linux.

use std::sync::Arc;

use retrial_env::{BoxFuture, Env};

use crate::{
    Hosts, Observer, Program, Termination, kernel::Kernel, meter::metered, scheduler::Scheduler,
};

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
        match Kernel::start(env.clone(), program, names, observer) {
            Ok(kernel) => Scheduler::new(kernel, shutdown_signal).await,
            Err(error) => {
                let file = program.file.display();
                Termination::Failed(format!("{file} could not be started: {error}"))
            }
        }
    })
    .await
}

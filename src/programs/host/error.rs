//! Why a program cannot be put on its machine.

use retrial_processes::java::AgentError;

/// Something that a program needs cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error("no certificate can be made: {0}")]
    Certificate(rcgen::Error),
}

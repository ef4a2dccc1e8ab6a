//! Divides the process's file descriptor limit (`RLIMIT_NOFILE`) among its brokers.
//!
//! Half is for client connections and a quarter for log files. The rest is for connections between brokers and for
//! files that are open only briefly.

use anyhow::bail;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit to the hard limit, as the JVM does for Kafka, and returns the limit in effect.
pub(super) fn raise_limit() -> usize {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let limit = if raised.is_ok() { maximum } else { current };
    limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
}

/// The descriptors that one broker needs with few clients and few partitions.
const MIN_PER_BROKER: usize = 64;
/// Keeping more log files open would save little: reopening one takes microseconds.
const MAX_LOG_FILES: usize = 500;

/// The descriptor budget of one broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Files {
    pub connections: usize,
    pub logs: usize,
}

impl Files {
    /// Divides the process's limit among its brokers. Fails if it is too low for them.
    pub(crate) fn of_each(limit: usize, brokers: usize) -> anyhow::Result<Self> {
        let needed = brokers * MIN_PER_BROKER;
        if limit < needed {
            bail!(
                "this process may open {limit} files and needs {needed}, {MIN_PER_BROKER} for each broker: raise \
                 the limit, for example with `ulimit -n {needed}`"
            );
        }
        Ok(Files {
            connections: limit / 2 / brokers,
            logs: (limit / 4 / brokers).min(MAX_LOG_FILES),
        })
    }
}

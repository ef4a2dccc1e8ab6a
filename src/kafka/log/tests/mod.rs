//! Tests of the log on an in-memory disk. Crashes on the simulated disk are covered in the top-level `tests/`, except
//! for those that cause harm only under an old policy (`historical`).

mod appending;
mod cleaning;
mod cleaning_transactions;
mod fixture;
mod flushing;
mod historical;
mod model;
mod reading;
mod recovering;
mod transaction_crashes;
mod transactions;
mod trimming;

// Imports shared by the test modules.
use std::time::Duration;

use retrial_config::{CleanupPolicy, TopicConfig};
use retrial_env::Instant;
use retrial_protocol::batch::{
    BatchBuilder, BatchOptions, Batches, Compression,
    TransactionResult::{self, Abort, Commit},
};
use retrial_types::{ProducerIdAndEpoch, SortedSet};

use self::fixture::*;
use crate::prelude::*;
use crate::{
    AbortedTransaction, AppendError, AppendInfo, AppendOrigin, CleanerLimits, Log, LogError,
    LogPolicy, MinOneMessage, OpenOptions, Outcome, PendingFlush, Recovery, Shutdown,
    TimestampQuery,
};

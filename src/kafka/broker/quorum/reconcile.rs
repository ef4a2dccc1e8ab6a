//! Reconciles the metadata log with its snapshots at start-up.

use retrial_log::ReadError;

use crate::{prelude::*, quorum::snapshots::Snapshots};

/// Repairs the log after a possible crash (`KafkaMetadataLog.apply`). Records before `durable` are known to have been
/// committed and synced.
///
/// Departure from Kafka, which truncates the metadata log at the first corrupt batch wherever it is: a node that has
/// lost acknowledged records fails to start, because its vote would count as if it still had them.
pub(super) fn reconcile(
    log: &mut Log,
    snapshots: &Snapshots,
    durable: Offset,
    now: WallTime,
) -> Result<(), LogError> {
    let start = log.start_offset();
    let epoch = log.latest_epoch().map(|latest| latest.epoch).unwrap_or_default();
    let end = OffsetAndEpoch::new(log.end_offset(), epoch);
    if let Some(latest) = snapshots.latest().filter(|latest| *latest > end) {
        // Power was lost after the snapshot was complete but before the log was truncated.
        log.truncate_fully_and_start_at(latest.offset, now)?;
    } else if start > Offset(0) {
        let Some(first) = snapshots.earliest_from(start) else {
            let reason =
                format!("it starts at offset {start}, and no snapshot has what was before");
            return inconsistent(log.dir(), reason);
        };
        log.set_high_watermark(first.offset);
        advance_log_start(log, first.offset)?;
    }
    if log.end_offset() < durable {
        let end = log.end_offset();
        let reason = format!(
            "it is damaged at offset {end}, and all before offset {durable} was committed and durable"
        );
        return inconsistent(log.dir(), reason);
    }
    Ok(())
}

/// Advances the log start offset.
pub(super) fn advance_log_start(log: &mut Log, start: Offset) -> Result<(), LogError> {
    log.advance_start_offset(start).map_err(|error| match error {
        ReadError::Log(error) => error,
        ReadError::OutOfRange { .. } => {
            let path = log.dir().to_owned();
            let source = io::Error::other(error);
            LogError::Io { action: "cut the start of", path, source }
        }
    })
}

fn inconsistent(dir: &str, reason: String) -> Result<(), LogError> {
    let source = io::Error::other(reason);
    Err(LogError::Io { action: "open", path: dir.to_owned(), source })
}

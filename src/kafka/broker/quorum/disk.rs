//! Storage for the Raft state machine: the metadata log and the `quorum-state` file.

use kafka_protocol::{
    messages::{LeaderChangeMessage, leader_change_message::Voter},
    protocol::Encodable,
};
use retrial_log::{CheckedBatch, read_text, write_atomically};
use retrial_raft::{ElectionState, ElectionStateError, QUORUM_STATE_FILE, QuorumLog};

use crate::{events::count, prelude::*, quorum::snapshots::Snapshots};

/// The usual size limit of a metadata batch (`KafkaRaftClient.MAX_BATCH_SIZE_BYTES`). A single controller operation can
/// exceed it.
const BATCH_LIMIT: usize = 8 << 20;
/// The control record key: version 0, then `ControlRecordType.LEADER_CHANGE`.
const LEADER_CHANGE_KEY: [u8; 4] = [0, 0, 0, 2];
/// `ControlRecordUtils.LEADER_CHANGE_CURRENT_VERSION` without voter directory ids (KIP-853).
const LEADER_CHANGE_VERSION: i16 = 0;

/// The log as the Raft state machine sees it.
pub(super) struct LogAndSnapshots<'a> {
    pub log: &'a Log,
    pub snapshots: &'a Snapshots,
}

impl QuorumLog for LogAndSnapshots<'_> {
    fn start_offset(&self) -> Offset {
        self.log.start_offset()
    }

    fn end_offset(&self) -> Offset {
        self.log.end_offset()
    }

    fn last_epoch(&self) -> LeaderEpoch {
        let latest = self.log.latest_epoch().map(|entry| entry.epoch);
        latest.or_else(|| Some(self.earliest_snapshot()?.epoch)).unwrap_or_default()
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> OffsetAndEpoch {
        match self.log.end_offset_for_epoch(epoch) {
            // The requested epoch is higher than any in the epoch cache.
            None => OffsetAndEpoch::new(self.end_offset(), self.last_epoch()),
            Some((_, offset)) if offset <= self.start_offset() => {
                self.earliest_snapshot().unwrap_or_default()
            }
            Some((floor, offset)) => OffsetAndEpoch::new(offset, floor),
        }
    }

    fn earliest_snapshot(&self) -> Option<OffsetAndEpoch> {
        self.snapshots.ending_at(self.start_offset()).filter(|_| self.start_offset() > Offset(0))
    }

    fn latest_snapshot(&self) -> Option<OffsetAndEpoch> {
        self.snapshots.latest()
    }

    fn snapshot_size(&self, snapshot: OffsetAndEpoch) -> Option<u64> {
        self.snapshots.size(snapshot)
    }
}

fn quorum_state_path(dir: &str) -> String {
    format!("{dir}/{QUORUM_STATE_FILE}")
}

/// Reads the replica's last vote, and the leader that it followed.
pub(super) fn load_election(
    disk: &dyn Disk,
    dir: &str,
) -> Result<Option<ElectionState>, ElectionStateError> {
    let path = quorum_state_path(dir);
    let text = read_text(disk, &path);
    let text = text.map_err(|error| ElectionStateError::NotJson(error.to_string()))?;
    text.map(|text| ElectionState::from_json(text.as_bytes())).transpose()
}

/// Replaces `quorum-state`, durably.
pub(super) async fn store_election(
    disk: &dyn Disk,
    dir: &str,
    state: ElectionState,
) -> Result<(), LogError> {
    let path = quorum_state_path(dir);
    let stored = write_atomically(disk, &path, &state.to_json()).await;
    stored.map_err(|source| LogError::Io { action: "replace", path, source })
}

/// Appends records from the leader. Records that do not match the log end are skipped; they will be fetched again.
pub(super) fn append_fetched(log: &mut Log, records: &[u8], now: WallTime) -> Result<(), LogError> {
    match log.append_as_follower(records, now) {
        Ok(_) => Ok(()),
        Err(AppendError::Log(error)) => Err(error),
        Err(error) => {
            tracing::warn!(%error, "skipped fetched metadata records");
            Ok(())
        }
    }
}

fn append(
    log: &mut Log,
    batch: &Bytes,
    epoch: LeaderEpoch,
    now: WallTime,
) -> Result<LogChange, LogError> {
    let checked = CheckedBatch::new(batch, AppendOrigin::Coordinator, log.config(), now);
    match checked.and_then(|checked| log.append_as_leader(&checked, epoch, now)) {
        Ok(info) => Ok(LogChange::Replicated {
            base_offset: info.first_offset,
            records: count(info.first_offset, info.last_offset),
            epoch: epoch.0,
            checksum: info.checksum,
        }),
        Err(AppendError::Log(error)) => Err(error),
        Err(error) => {
            let source = std::io::Error::other(error.to_string());
            Err(LogError::Io { action: "append to", path: log.dir().to_owned(), source })
        }
    }
}

/// Appends the active controller's records as one batch, so that they commit atomically.
pub(super) fn append_records(
    log: &mut Log,
    records: &[MetadataRecord],
    epoch: LeaderEpoch,
    now: WallTime,
) -> Result<LogChange, LogError> {
    let mut batch = BatchBuilder::new(Compression::None, BATCH_LIMIT);
    for record in records {
        batch.append(Timestamp::from(now), None, Some(&record.encode()), &[]);
    }
    append(log, &batch.build(&BatchOptions::default()), epoch, now)
}

pub(super) struct LeaderChange {
    pub epoch: LeaderEpoch,
    pub leader: BrokerId,
    pub voters: Vec<BrokerId>,
    pub granting: Vec<BrokerId>,
}

pub(super) fn append_leader_change(
    log: &mut Log,
    change: &LeaderChange,
    now: WallTime,
) -> Result<LogChange, LogError> {
    let message = LeaderChangeMessage::default()
        .with_version(LEADER_CHANGE_VERSION)
        .with_leader_id(WireBrokerId(change.leader.0))
        .with_voters(change.voters.iter().map(voter).collect())
        .with_granting_voters(change.granting.iter().map(voter).collect());
    let mut value = BytesMut::new();
    message.encode(&mut value, LEADER_CHANGE_VERSION).expect("the message supports this version");
    let mut key = BytesMut::new();
    key.put_slice(&LEADER_CHANGE_KEY);
    let mut batch = BatchBuilder::new(Compression::None, BATCH_LIMIT);
    batch.append(Timestamp::from(now), Some(&key), Some(&value), &[]);
    let options = BatchOptions { control: true, ..BatchOptions::default() };
    append(log, &batch.build(&options), change.epoch, now)
}

/// Reads complete batches from `from` on, committed or not.
pub(super) fn read(log: &Log, from: Offset, max_bytes: i32) -> Bytes {
    let end = log.end_offset();
    if from >= end {
        return Bytes::new();
    }
    let bytes = usize::try_from(max_bytes).unwrap_or_default();
    match log.read(from, bytes, end, MinOneMessage::Yes) {
        Ok(read) => read.records,
        Err(error) => {
            tracing::warn!(%error, "failed to read the metadata log");
            Bytes::new()
        }
    }
}

fn voter(id: &BrokerId) -> Voter {
    Voter::default().with_voter_id(id.0)
}

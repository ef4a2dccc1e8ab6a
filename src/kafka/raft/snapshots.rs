//! Both sides of FetchSnapshot (KIP-630). A replica whose next records exist only in a snapshot fetches it in chunks,
//! and replaces its log with it.

use super::{
    Effect, FetchSnapshotRequest, FetchSnapshotResponse, Now, Quorum, QuorumLog, RequestToken,
    Response, ResponseStatus, SnapshotPart, log::BOOTSTRAP_SNAPSHOT, quorum::Role,
    responses::Outcome,
};
use crate::prelude::*;

impl Quorum {
    pub(super) fn on_fetch_snapshot_request(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        token: RequestToken,
        request: &FetchSnapshotRequest,
        effects: &mut Vec<Effect>,
    ) {
        if self.check_cluster(request.cluster_id.as_deref()).is_err() {
            let response = Response::Rejected(ResponseError::InconsistentClusterId);
            effects.push(Effect::Respond { request: token, response });
            return;
        }
        let size = self.check_leader_request(request.epoch).and_then(|()| {
            match log.snapshot_size(request.snapshot) {
                Some(size) if request.snapshot != BOOTSTRAP_SNAPSHOT => {
                    if request.position < size {
                        Ok(size)
                    } else {
                        Err(ResponseError::PositionOutOfRange)
                    }
                }
                _ => Err(ResponseError::SnapshotNotFound),
            }
        });
        match size {
            Ok(size) => {
                self.record_voter_alive(now, request.replica);
                effects.push(Effect::RespondWithSnapshot {
                    request: token,
                    status: self.status(None),
                    snapshot: request.snapshot,
                    size,
                    position: request.position,
                    max_bytes: request.max_bytes,
                });
            }
            Err(error) => {
                let status: ResponseStatus = self.status(Some(error));
                let response =
                    Response::FetchSnapshot(FetchSnapshotResponse { status, part: None });
                effects.push(Effect::Respond { request: token, response });
            }
        }
    }

    /// Handles a FetchSnapshot response that the common handling did not consume.
    ///
    /// After an unexpected chunk the follower backs off and starts over, where Kafka throws.
    pub(super) fn on_fetch_snapshot_response(
        &mut self,
        now: Now,
        response: FetchSnapshotResponse,
        effects: &mut Vec<Effect>,
    ) -> Outcome {
        let Role::Follower(follower) = &mut self.role else { return Outcome::Done };
        let Some(fetching) = follower.fetching else { return Outcome::Done };
        let part = match (response.status.error, response.part) {
            (None, Some(part)) => part,
            // The leader no longer has this snapshot.
            (Some(ResponseError::SnapshotNotFound) | None, _) => {
                follower.fetching = None;
                self.reset_fetch_timeout(now);
                return Outcome::Done;
            }
            (Some(_), _) => {
                follower.fetching = None;
                return Outcome::Failed;
            }
        };
        let SnapshotPart { snapshot, size, position, bytes } = part;
        let end = position + bytes.len() as u64;
        let fits = snapshot == fetching.snapshot && position == fetching.position;
        if !fits || bytes.is_empty() || end > size {
            follower.fetching = None;
            return Outcome::Failed;
        }
        follower.fetching = Some(super::follower::SnapshotFetch { snapshot, position: end });
        self.write_snapshot(snapshot, position, bytes, effects);
        if end == size {
            self.install(snapshot, effects);
        }
        self.reset_fetch_timeout(now);
        Outcome::Done
    }

    fn write_snapshot(
        &self,
        snapshot: super::OffsetAndEpoch,
        position: u64,
        bytes: Bytes,
        effects: &mut Vec<Effect>,
    ) {
        effects.push(Effect::WriteSnapshot { snapshot, position, bytes });
    }

    pub(super) fn install(&mut self, snapshot: super::OffsetAndEpoch, effects: &mut Vec<Effect>) {
        if let Role::Follower(follower) = &mut self.role {
            follower.fetching = None;
        }
        self.log_change_pending = true;
        self.syncing = None;
        self.synced = snapshot.offset;
        reached!("quorum: a replica replaces its log with a snapshot");
        effects.push(Effect::InstallSnapshot { snapshot });
        // A snapshot has only committed records.
        self.raise_high_watermark(snapshot.offset, effects);
    }
}

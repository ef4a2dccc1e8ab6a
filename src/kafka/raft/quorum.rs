//! The state of one replica and its inputs.

use super::{
    Correlation, Effect, ElectionState, OffsetAndEpoch, QuorumConfig, QuorumLog, ReplicaKey,
    Request, RequestToken, Response, SyncToken, candidate::Candidate, config::QuorumFlush,
    follower::Follower, leader::Leader, peers::Peers, prospective::Prospective, resigned::Resigned,
    unattached::Unattached,
};
use crate::prelude::*;

/// Randomness for one call, uniform over all `u32` values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Jitter(pub u32);

impl Jitter {
    /// Scales the jitter to `0..bound`.
    pub(super) fn below(self, bound: u64) -> u64 {
        let scaled = (u128::from(self.0) * u128::from(bound)) >> 32;
        u64::try_from(scaled).expect("less than `bound`")
    }

    pub(super) fn of(self, bound: Duration) -> Duration {
        Duration::from_nanos(self.below(u64::try_from(bound.as_nanos()).unwrap_or(u64::MAX)))
    }
}

/// The current time, with fresh jitter for each call to randomise election timeouts and retries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Now {
    pub instant: Instant,
    pub jitter: Jitter,
}

#[derive(Debug)]
pub(super) enum Role {
    Unattached(Unattached),
    Prospective(Prospective),
    Candidate(Candidate),
    Leader(Leader),
    Follower(Follower),
    Resigned(Resigned),
}

/// The role of a replica, without its state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum RoleName {
    Unattached,
    Prospective,
    Candidate,
    Leader,
    Follower,
    Resigned,
}

/// One replica of the metadata quorum. Its invariants:
///
/// - Its epoch never decreases, and it votes at most once per epoch.
/// - Effects that depend on the epoch or vote are emitted after both are persisted.
/// - Fetch and Vote requests report only the durable part of its log.
/// - The high watermark that it reports never decreases, and is within the log unless the log is being changed.
/// - It is leader or resigned if and only if it is the known leader of its epoch.
#[derive(Debug)]
pub struct Quorum {
    pub(super) config: QuorumConfig,
    pub(super) role: Role,
    pub(super) election: ElectionState,
    /// What `quorum-state` contains once the effects emitted so far have been performed.
    pub(super) persisted: ElectionState,
    /// The highest value seen since the process started.
    pub(super) high_watermark: Option<Offset>,
    pub(super) peers: Peers,
    /// All records before it are durable.
    pub(super) synced: Offset,
    pub(super) syncing: Option<(SyncToken, Offset)>,
    pub(super) next_sync: u64,
    /// True from an effect that changes the log until `handle_log_changed`.
    pub(super) log_change_pending: bool,
}

/// The progress of a replica, as its leader knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ReplicaProgress {
    pub replica: ReplicaKey,
    pub end: Option<Offset>,
    pub last_fetch: Option<Instant>,
    pub last_caught_up: Option<Instant>,
}

impl Quorum {
    /// Starts a replica from its persisted state. `stored` is the contents of `quorum-state`, if the file exists. A
    /// stored leader is available from [`Self::leader`], but not announced by an effect.
    pub fn start(
        now: Now,
        config: QuorumConfig,
        stored: Option<ElectionState>,
        log: &dyn QuorumLog,
        effects: &mut Vec<Effect>,
    ) -> Self {
        let mut quorum = Quorum {
            peers: Peers::new(config.request_timeout, config.retry_backoff),
            role: Role::Unattached(Unattached { election_deadline: Instant::FAR_FUTURE }),
            election: stored.unwrap_or_default(),
            persisted: stored.unwrap_or_default(),
            high_watermark: None,
            synced: log.start_offset(),
            syncing: None,
            next_sync: 0,
            log_change_pending: false,
            config,
        };
        quorum.resume(now, log, effects);
        quorum.maybe_request_sync(log, effects);
        quorum.poll(now, log, effects);
        quorum
    }

    /// Handles a request from another replica. The response is an effect carrying `token`, from this call or a later
    /// one.
    pub fn handle_request(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        token: RequestToken,
        request: Request,
        effects: &mut Vec<Effect>,
    ) {
        match request {
            Request::Vote(request) => self.on_vote_request(now, log, token, &request, effects),
            Request::BeginQuorumEpoch(request) => {
                self.on_begin_quorum_epoch(now, token, &request, effects)
            }
            Request::EndQuorumEpoch(request) => {
                self.on_end_quorum_epoch(now, token, &request, effects)
            }
            Request::Fetch(request) => self.on_fetch_request(now, log, token, request, effects),
            Request::FetchSnapshot(request) => {
                self.on_fetch_snapshot_request(now, log, token, &request, effects);
            }
        }
        self.poll(now, log, effects);
    }

    /// Handles a response from voter `from`. It is ignored if the request is no longer awaited.
    pub fn handle_response(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        from: BrokerId,
        correlation: Correlation,
        response: Response,
        effects: &mut Vec<Effect>,
    ) {
        if self.peers.on_completed(from, correlation) {
            self.on_response(now, log, from, response, effects);
        }
        self.poll(now, log, effects);
    }

    /// Handles a request that failed: the connection was refused or lost, or the response was malformed.
    pub fn handle_request_failed(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        to: BrokerId,
        correlation: Correlation,
        effects: &mut Vec<Effect>,
    ) {
        if self.peers.on_completed(to, correlation) {
            self.peers.back_off(to, now.instant);
        }
        self.poll(now, log, effects);
    }

    /// Handles a change of the log's start or end: an effect was performed, the controller appended as leader, or a
    /// local snapshot replaced old records.
    pub fn handle_log_changed(&mut self, now: Now, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        self.log_change_pending = false;
        self.maybe_request_sync(log, effects);
        self.follow_high_watermark(log, effects);
        self.advance_leader(log, effects);
        self.poll(now, log, effects);
    }

    /// Handles the end of a sync: all records in the log when `sync` was requested are durable.
    pub fn handle_log_synced(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        sync: SyncToken,
        effects: &mut Vec<Effect>,
    ) {
        // A sync requested before a truncation does not cover records appended after it.
        if let Some((_, end)) = self.syncing.take_if(|(token, _)| *token == sync) {
            self.synced = self.synced.max(end);
            self.maybe_request_sync(log, effects);
            self.advance_leader(log, effects);
        }
        self.poll(now, log, effects);
    }

    /// Resigns leadership, because the node shuts down or its controller failed. The voters get a list of successors. A
    /// node that shuts down can stop once [`Self::role`] is no longer `Resigned`, or its time is up.
    pub fn handle_resignation(&mut self, now: Now, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        if matches!(self.role, Role::Leader(_)) {
            self.become_resigned(now, effects);
        }
        self.poll(now, log, effects);
    }

    /// Fires any timers that are due. Safe to call at any time.
    pub fn handle_deadline(&mut self, now: Now, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        self.poll(now, log, effects);
    }

    /// Returns when to call [`Self::handle_deadline`] if there is no other input before.
    pub fn next_deadline(&self) -> Instant {
        match &self.role {
            Role::Unattached(_) => self.unattached_deadline(),
            Role::Prospective(prospective) => self.prospective_deadline(prospective),
            Role::Candidate(candidate) => self.candidate_deadline(candidate),
            Role::Leader(leader) => self.leader_deadline(leader),
            Role::Follower(follower) => self.follower_deadline(follower),
            Role::Resigned(resigned) => self.resigned_deadline(resigned),
        }
    }

    /// Handles the role's timers and sends its requests. After a change of role it polls the new role too.
    pub(super) fn poll(&mut self, now: Now, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        // Each iteration but the last changes the role; a single voter goes through most roles, up to leader.
        loop {
            let changed = match &self.role {
                Role::Unattached(_) => self.poll_unattached(now, log, effects),
                Role::Prospective(_) => self.poll_prospective(now, log, effects),
                Role::Candidate(_) => self.poll_candidate(now, log, effects),
                Role::Leader(_) => self.poll_leader(now, log, effects),
                Role::Follower(_) => self.poll_follower(now, log, effects),
                Role::Resigned(_) => self.poll_resigned(now, effects),
            };
            if changed == Polled::Settled {
                return self.check_invariants(log);
            }
        }
    }

    /// Asserts the invariants after an input. Election state transitions are checked separately, when they happen.
    fn check_invariants(&self, log: &dyn QuorumLog) {
        let election = self.election;
        let persisted = self.persisted;
        assert!(election == persisted, "{election:?} is current, but {persisted:?} is persisted");
        let known = match &self.role {
            Role::Leader(_) | Role::Resigned(_) => Some(self.config.local.id),
            Role::Follower(follower) => Some(follower.leader),
            Role::Unattached(_) | Role::Candidate(_) => None,
            // A prospective replica remembers its leader, and may go back to following it.
            Role::Prospective(_) => election.leader,
        };
        assert!(
            known == election.leader,
            "{:?} with the leader {known:?} in {election:?}",
            self.role()
        );
        let end = log.end_offset();
        let synced = self.synced;
        let committed = self.high_watermark;
        let reaches = synced <= end && committed.is_none_or(|committed| committed <= end);
        assert!(
            reaches || self.log_change_pending,
            "the log ends at {end}, but is synced to {synced} and committed to {committed:?}"
        );
    }

    /// Returns the replica's current role.
    pub fn role(&self) -> RoleName {
        match &self.role {
            Role::Unattached(_) => RoleName::Unattached,
            Role::Prospective(_) => RoleName::Prospective,
            Role::Candidate(_) => RoleName::Candidate,
            Role::Leader(_) => RoleName::Leader,
            Role::Follower(_) => RoleName::Follower,
            Role::Resigned(_) => RoleName::Resigned,
        }
    }

    /// Returns the latest epoch that the replica knows.
    pub fn epoch(&self) -> LeaderEpoch {
        self.election.epoch
    }

    /// Returns the leader of [`Self::epoch`], if known, even if it has resigned.
    pub fn leader(&self) -> Option<BrokerId> {
        self.election.leader
    }

    /// Returns the state that `quorum-state` must contain.
    pub fn election(&self) -> ElectionState {
        self.election
    }

    /// Returns the end of the committed records; `None` until it is known.
    pub fn high_watermark(&self) -> Option<Offset> {
        self.high_watermark
    }

    /// False for an observer, which only fetches.
    pub fn is_voter(&self) -> bool {
        self.config.is_voter(self.config.local)
    }

    /// Returns the settings with which the replica started.
    pub fn config(&self) -> &QuorumConfig {
        &self.config
    }

    /// Returns the epoch for the controller's appends, if this replica leads and has committed a record of its epoch.
    pub fn writable_epoch(&self) -> Option<LeaderEpoch> {
        match &self.role {
            Role::Leader(leader) if leader.announced => Some(self.election.epoch),
            _ => None,
        }
    }

    /// Returns the snapshot being fetched, and the number of bytes received so far.
    pub fn fetching_snapshot(&self) -> Option<(OffsetAndEpoch, u64)> {
        match &self.role {
            Role::Follower(follower) => {
                follower.fetching.map(|fetching| (fetching.snapshot, fetching.position))
            }
            _ => None,
        }
    }

    /// Returns the offset up to which this replica's log counts towards a majority.
    pub(super) fn acknowledged(&self, log: &dyn QuorumLog) -> Offset {
        match self.config.policies.quorum_flush {
            QuorumFlush::BeforeAcknowledging => self.synced,
            QuorumFlush::Never => log.end_offset(),
        }
    }

    /// True if the log position that a Fetch or Vote would report is durable, that is, no change or sync is in
    /// progress. An observer never syncs, because its log does not count towards a majority.
    ///
    /// Kafka syncs as part of the append and needs no such check.
    pub(super) fn is_log_reportable(&self) -> bool {
        !self.log_change_pending && self.syncing.is_none()
    }

    /// Requests a sync if one is needed and none is in progress.
    ///
    /// Departure from Kafka: after a restart, the log is treated as unsynced. Kafka treats all of it as durable, even
    /// records that its killed process had appended and not synced.
    pub(super) fn maybe_request_sync(&mut self, log: &dyn QuorumLog, effects: &mut Vec<Effect>) {
        let end = log.end_offset();
        // Records covered by a local snapshot are durable in the snapshot.
        self.synced = self.synced.max(log.start_offset());
        if self.is_voter() && self.acknowledged(log) < end && self.syncing.is_none() {
            let sync = SyncToken(self.next_sync);
            self.next_sync += 1;
            self.syncing = Some((sync, end));
            effects.push(Effect::SyncLog(sync));
        }
    }
}

/// Whether a poll left the role unchanged or switched to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Polled {
    Settled,
    Changed,
}

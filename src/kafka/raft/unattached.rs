//! A replica that knows the epoch but not its leader, whether it voted or not (`UnattachedState`).
//!
//! It searches for the leader by sending Fetch to one random voter at a time, until its election timeout passes.

use super::{
    Effect, Now, Quorum, QuorumLog,
    quorum::{Polled, Role},
};
use crate::prelude::*;

#[derive(Debug)]
pub(super) struct Unattached {
    pub election_deadline: Instant,
}

impl Quorum {
    pub(super) fn poll_unattached(
        &mut self,
        now: Now,
        log: &dyn QuorumLog,
        effects: &mut Vec<Effect>,
    ) -> Polled {
        let Role::Unattached(unattached) = &self.role else { return Polled::Settled };
        if now.instant >= unattached.election_deadline {
            self.start_election(now, effects);
            return Polled::Changed;
        }
        self.fetch_from_any_voter(now, log, effects);
        Polled::Settled
    }

    pub(super) fn unattached_deadline(&self) -> Instant {
        let Role::Unattached(unattached) = &self.role else { return Instant::FAR_FUTURE };
        unattached.election_deadline.min(self.any_voter_ready_at())
    }
}

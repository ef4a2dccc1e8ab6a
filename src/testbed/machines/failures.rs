//! The faults of a machine that its service, relay or resolver has to apply.

use std::{collections::BTreeSet, time::Duration};

use retrial_env::Instant;
use retrial_plan::{CallFailure, Reference, Subject, matches_pattern};

/// The most failed calls that one fault remembers.
const MAX_REMEMBERED: usize = 100_000;

/// What steps have made fail on one machine. It survives restarts.
#[derive(Default)]
pub struct Failures {
    lookups_until: Instant,
    calls: Vec<FailingCalls>,
    /// The delays that no commit has had yet, each with the client that it waits for.
    commits: Vec<(Option<String>, Duration)>,
}

struct FailingCalls {
    /// Its `calls` counts down.
    how: CallFailure,
    until: Instant,
    failed: BTreeSet<u64>,
}

impl Failures {
    /// Makes DNS lookups fail before this time, or for as long as an earlier fault lasts.
    pub fn fail_lookups(&mut self, until: Instant) {
        self.lookups_until = self.lookups_until.max(until);
    }

    /// Makes calls fail before this time.
    pub fn fail_calls(&mut self, how: CallFailure, until: Instant) {
        self.calls.push(FailingCalls { how, until, failed: BTreeSet::new() });
    }

    /// Delays the next commit of this machine or group, or of any.
    pub fn delay_commit(&mut self, by: Option<String>, delay: Duration) {
        self.commits.push((by, delay));
    }

    /// True if a DNS lookup has to fail.
    pub fn fails_lookup(&self, now: Instant) -> bool {
        now < self.lookups_until
    }

    /// Counts a call of this kind, and returns its status if it has to fail. `hash` is the same for its retries.
    pub fn on_call(&mut self, what: &str, hash: Option<u64>, now: Instant) -> Option<u16> {
        self.calls.retain(|it| now < it.until);
        let is_retry = |it: &&FailingCalls| hash.is_some_and(|hash| it.failed.contains(&hash));
        if let Some(fault) = self.calls.iter().find(is_retry) {
            return fault.how.repeats.then_some(fault.how.status);
        }
        let FailingCalls { how, failed, .. } = self.calls.iter_mut().find(|it| {
            it.how.calls != Some(0) && it.how.to.as_ref().is_none_or(|to| matches_pattern(to, what))
        })?;
        how.calls = how.calls.map(|left| left - 1);
        if (how.repeats || how.once) && failed.len() < MAX_REMEMBERED {
            failed.extend(hash);
        }
        Some(how.status)
    }

    /// Returns the delay of a commit of this machine, and uses it up.
    pub fn on_commit(&mut self, client: &str) -> Option<Duration> {
        let is_client = |by: Reference<'_>| {
            by.as_machine() == Some(client)
                || client
                    .split_once('/')
                    .is_some_and(|(group, _)| by.as_kind(Subject::Group) == Some(group))
        };
        let at = self
            .commits
            .iter()
            .position(|(by, _)| by.as_deref().map(Reference::parse).is_none_or(is_client))?;
        Some(self.commits.remove(at).1)
    }

    /// Ends them all. True if a call or a lookup could still have failed.
    pub(crate) fn end(&mut self, now: Instant) -> bool {
        let ended = std::mem::take(self);
        let is_active =
            |it: &FailingCalls| now < it.until && (it.how.calls != Some(0) || it.how.repeats);
        ended.fails_lookup(now) || ended.calls.iter().any(is_active)
    }
}

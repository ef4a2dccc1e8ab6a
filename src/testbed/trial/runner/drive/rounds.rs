//! Records the milestones that steps wait for: `gave-up`, `caught-up` and `quiescent`.
//!
//! A later fault can hide an earlier one's damage: a restart cures a hang, a replay covers a loss, and a duplicate balances
//! a total. So `quiescent`, which begins the next round, requires that there is nothing to hide. Otherwise the load ends.

use std::time::Duration;

use retrial_env::Instant;
use retrial_history::{EventId, NodeName, ProgramEvent, TrialEvent};
use retrial_machines::{Order, Status};
use retrial_plan::EventName::{self, CaughtUp, GaveUp, Quiescent};
use retrial_plan::{GIVES_UP_WITHIN, ServiceCall};

use super::{CLUSTER_HEALS_WITHIN, Driver, Ended, PhaseEnd};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time after a step within which its first consequences are visible.
const REACTION: Duration = Duration::from_secs(1);
/// How long a program may make no progress before it gets fresh input anyway, which may be what it waits for. It is also
/// the longest wait for a first commit: Kafka Connect's interval of one minute is the longest usual one.
const PATIENCE: Duration = Duration::from_secs(62);
/// The time without an input or an output after which a program is no longer expected to correct a value.
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// The interval at which a program that refuses requests gets another.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// What the trial does next.
enum Next {
    Wait,
    Record(EventName),
    /// It is in no state for another round.
    End,
}

#[derive(Default)]
struct Rounds {
    /// When a fault was last active, or a milestone was reached.
    disturbed: Instant,
    /// Whether the groups commit all that they have read; `None` until they have read something.
    commits: Option<bool>,
    /// The last milestone, if the idle timeout has passed before it while a member held uncommitted work.
    held_at: Option<EventId>,
}

impl Driver<'_> {
    /// Runs until no step waits for a milestone. Returns `None` if other steps are left for the load.
    pub(super) async fn rounds(&self, limit: Instant) -> Ended<Option<PhaseEnd>> {
        let mut rounds = Rounds::default();
        while self.nemesis.has_milestones() {
            self.host.check_setup(self, false)?;
            let now = self.world.now();
            if now >= limit {
                return self.phase_end("steps are left", limit);
            } else if self.host.is_out_of_time() {
                return Ok(Some(PhaseEnd::Quiescent));
            }
            match self.next(&mut rounds, now) {
                Next::Wait => {}
                Next::Record(name) => {
                    rounds.disturbed = now;
                    let has_timed_out = self.progress.has_timed_out(now);
                    if has_timed_out {
                        self.progress.on_healed(now);
                    }
                    let is_held = has_timed_out && !self.progress.has_committed(&self.machines);
                    let milestone = TrialEvent::Milestone { name };
                    let milestone = self.machines.record(&self.trial, None, milestone);
                    rounds.held_at = is_held.then_some(milestone);
                }
                Next::End => return Ok(Some(PhaseEnd::Quiescent)),
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
        Ok(None)
    }

    fn next(&self, rounds: &mut Rounds, now: Instant) -> Next {
        let Driver { nemesis, progress, machines, .. } = self;
        let outage = nemesis.awaited_since(GaveUp);
        if outage.is_some() || nemesis.is_busy() {
            rounds.disturbed = now;
            progress.on_healed(now);
            let has_given_up = outage.is_some_and(|since| {
                now >= since + GIVES_UP_WITHIN
                    || progress.has_failed_since(since)
                    || (now >= since + PATIENCE
                        && self.is_done()
                        && progress.has_committed(machines))
            });
            return if has_given_up { Next::Record(GaveUp) } else { Next::Wait };
        }
        // Further input might remove it in place of a sweeper. Work that is neither finished nor committed may need such input.
        let awaits_removal =
            self.host.awaits_removal() && (self.is_done() || progress.has_committed(machines));
        let awaits_input = nemesis.awaited_since(CaughtUp).is_some() && !awaits_removal;
        let is_overdue = || self.host.first_overdue().is_some();
        let is_silent =
            progress.silence(now) >= PATIENCE.min(self.plan.idle_timeout().mul_f64(0.9));
        // Work that was held at the last milestone has had its idle timeout. Only the fresh input gets another.
        let is_still_held =
            |milestone| self.host.first_overdue().is_some_and(|input| input < milestone);
        let has_timed_out =
            progress.has_timed_out(now) || (is_silent && rounds.held_at.is_some_and(is_still_held));
        // Fresh input tells a loss from a hang, and from work that the program resumes only with its next record.
        // A crash loop needs no such test.
        let may_resume = || {
            let is_running = !machines.names().iter().any(|name| machines.is_restarting(name));
            awaits_input && is_running && !self.is_short() && is_overdue()
        };
        if has_timed_out && !may_resume() {
            self.host.record_hangs(self);
            return Next::End;
        } else if awaits_removal {
            return Next::Wait;
        }
        let is_restored = now >= rounds.disturbed + REACTION
            && self.is_done()
            && progress.unsettled(machines).is_none()
            && self.unhealed(rounds.disturbed + CLUSTER_HEALS_WITHIN).is_none()
            // A record counts as done after its first send, even if that is aborted.
            && !is_overdue();
        let is_committed = || rounds.commits == Some(false) || progress.has_committed(machines);
        if awaits_input {
            // A step may still wait for the commit. Fresh input would overwrite a value that is missing.
            let is_over = is_restored && (!nemesis.is_armed() || is_committed());
            // The values at the milestone are judged, and a replay may still correct one.
            let active = progress.with_timelines(|it| it.work.last_input.max(it.work.last_output));
            let is_idle = || now >= active + IDLE_AFTER && is_committed();
            let is_over = is_over && (self.host.deviations().is_empty() || is_idle());
            // An output that is still overdue at the milestone is a question, so a slow retry gets the whole idle timeout.
            let is_due =
                has_timed_out || is_over || (is_silent && !self.is_short() && !is_overdue());
            return if is_due { Next::Record(CaughtUp) } else { Next::Wait };
        }
        if !is_restored || nemesis.awaited_since(Quiescent).is_none() {
            return Next::Wait;
        }
        if let Some(next) = self.await_acceptance(rounds.disturbed, now) {
            return next;
        }
        let is_committed = is_committed();
        if !is_committed && (rounds.commits.is_some() || !is_silent) {
            return Next::Wait;
        }
        if progress.with_timelines(|it| it.work.last_input) > Instant::default() {
            rounds.commits.get_or_insert(is_committed);
        }
        if self.has_lost_a_program() || !self.host.deviations().is_empty() {
            Next::End
        } else if nemesis.is_between_faults()
            && let Some(output) = self.host.inexact_total()
        {
            self.record(TrialEvent::InexactTotal { output });
            Next::End
        } else {
            Next::Record(Quiescent)
        }
    }

    /// Sends further requests while a program refuses them. It owes nothing for those, so nothing else would show that it
    /// has stopped working.
    fn await_acceptance(&self, since: Instant, now: Instant) -> Option<Next> {
        let (caller, last) = self.progress.with_timelines(|it| {
            let (name, caller) = it.requests.callers.iter().find(|it| it.1.is_refused())?;
            Some((name.clone(), caller.last_progress))
        })?;
        let call: ServiceCall = self.plan.callers.get(&*caller)?.call.0.parse().ok()?;
        if !self.plan.run.paced || self.has_lost_a_program() {
            return None;
        } else if now >= since + self.plan.idle_timeout() {
            let program = NodeName::from(*self.plan.programs_at(&call.service).first()?);
            let how = format!("is running, and no longer accepts the requests of {caller}").into();
            self.machines.record(&program, None, ProgramEvent::Hung { how });
            return Some(Next::End);
        } else if now >= last + RETRY_INTERVAL {
            self.machines.order(
                &caller,
                Order { records: 1, every: None, with: None, value: None, partitions: 1 },
                None,
            );
        }
        Some(Next::Wait)
    }

    fn is_done(&self) -> bool {
        self.progress.pending(&self.machines).is_none() && !self.is_short()
    }

    /// True if a member, a server or a relay has exited, and will not be restarted.
    fn has_lost_a_program(&self) -> bool {
        let plan = &self.plan;
        let relays = plan.producers.iter().filter(|(_, it)| plan.run.paced && it.is_program());
        let members = plan.groups.values().flat_map(|it| &it.members);
        members
            .chain(plan.servers.keys())
            .chain(relays.map(|it| it.0))
            .any(|it| matches!(self.machines.status(it), Some(Status::Down | Status::Ended)))
    }
}

//! Heals a trial, and waits until its clients have done all that they will do.

use std::time::Duration;

use retrial_env::Instant;
use retrial_history::{NodeName, Phase, TrialEvent};
use retrial_machines::Status;
use retrial_plan::Action;
use retrial_types::SortedMap;

use super::{Driver, Ended, POLL_INTERVAL, PhaseEnd};
use crate::{runner::longest_session, workload::is_harmless};

/// How long a client stays down if it dies while the trial drains, and has no supervisor of its own.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// How often it is restarted in a row while nothing makes progress. By then it has shown that it crashes without end.
const FUTILE_RESTARTS: u32 = 3;

/// Restarts the clients that die while the trial drains, as the heal does with those that have died before.
#[derive(Default)]
struct Supervisor {
    /// When each client that is down will be restarted.
    due: SortedMap<NodeName, Instant>,
    /// How often each was restarted since the last progress, and the time of that progress.
    restarts: SortedMap<NodeName, (Instant, u32)>,
}

impl Supervisor {
    /// Restarts those that are due, and describes one that it has not seen running again.
    fn restart(&mut self, driver: &Driver<'_>) -> Option<String> {
        let Driver { machines, actors, progress, world, .. } = driver;
        let progressed = progress.with_timelines(|model| model.advance.last_change);
        let mut pending = None;
        for name in machines.names().into_iter().filter(|name| actors.has(name)) {
            if machines.status(&name) != Some(Status::Down) || machines.is_restarting(&name) {
                continue;
            }
            let (since, restarts) = self.restarts.entry(name.clone()).or_default();
            if std::mem::replace(since, progressed) != progressed {
                *restarts = 0;
            }
            if *restarts == FUTILE_RESTARTS {
                continue;
            }
            if *self.due.entry(name.clone()).or_insert(world.now() + RESTART_DELAY) <= world.now() {
                self.due.remove(&name);
                *restarts += 1;
                let stop = progress.with_timelines(|model| model.stops(&name).next_back());
                machines.start(&name, stop.map(|(event, _)| event));
            }
            pending = Some(format!("{name} starts again soon"));
        }
        pending
    }
}

impl Driver<'_> {
    /// Ends every fault, and starts every machine that a fault or an error took down.
    pub(super) fn heal(&self) {
        self.record(TrialEvent::Phase { phase: Phase::Heal });
        let mut ends_fault = self.nemesis.has_open_faults();
        self.nemesis.retire();
        self.nemesis.forget_heals();
        self.world.heal_all();
        let names = self.machines.names();
        for name in &names {
            self.nemesis.heal_links_of(name, &names);
            ends_fault |= self.machines.end_failures(name);
            if self.actors.has(name) {
                self.actors.control(name).stall_until(Instant::default());
            }
        }
        for name in names {
            self.machines.resume(&name, None);
            let status = self.machines.status(&name);
            // Clients that have exited stay down; brokers and controllers restart.
            let is_ended_server = status == Some(Status::Ended) && !self.actors.has(&name);
            let is_shutting_down_server =
                self.machines.is_shutting_down(&name) && !self.actors.has(&name);
            if status == Some(Status::Down) || is_ended_server || is_shutting_down_server {
                self.machines.start(&name, None);
                ends_fault = true;
            }
        }
        if ends_fault {
            self.progress.on_healed(self.world.now());
        }
    }

    /// Waits until the trial is quiescent, and no session can expire any more because of a fault.
    pub(super) async fn drain(&self, limit: Instant, heals_by: Instant) -> Ended<PhaseEnd> {
        let (began, mut settled_since) = (self.world.now(), None);
        let mut supervisor = Supervisor::default();
        let longest_session = longest_session(&self.plan);
        loop {
            self.host.check_setup(self, false)?;
            let now = self.world.now();
            let pending = supervisor
                .restart(self)
                .or_else(|| self.actors.is_operating().then(|| "the operator is busy".to_owned()))
                .or_else(|| self.progress.pending(&self.machines))
                .or_else(|| self.progress.unsettled(&self.machines));
            // The cluster has no say in this, because its replicas differ for a moment after each commit of an idle member.
            settled_since = pending.is_none().then(|| settled_since.unwrap_or(now));
            if let Some(open) = pending.or_else(|| self.unhealed(heals_by)) {
                tracing::debug!(at = ?now, open, "not quiescent");
                if let Some(phase_end) = self.phase_end(&open, limit)? {
                    return Ok(phase_end);
                }
            } else if let Some(settled) = settled_since {
                let lingers = self.host.lingers(self, Phase::Drain) && now < limit;
                let loaded =
                    self.progress.with_timelines(|model| model.advance.last_group_load).min(limit);
                let is_noticed = loaded.max(settled) + self.notice_window(longest_session) <= now
                    || self.are_sessions_renewed(loaded.max(began));
                if is_noticed && !lingers {
                    return Ok(PhaseEnd::Quiescent);
                }
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns how long a dead member can go unnoticed: the longest session timeout of the plan's groups. A plan without
    /// faults has no dead members.
    fn notice_window(&self, of_simulated_groups: Duration) -> Duration {
        let plan = &*self.plan;
        let mut actions = plan.steps.iter().map(|step| &step.action);
        // A real program that is stopped may end without leaving its group.
        let leaves =
            |action: &Action| matches!(action, Action::Stop { .. }) && !plan.has_programs();
        // Fresh input has shown that every partition has a live owner, or the idle timeout has passed.
        let is_probed = plan.run.paced && plan.milestones() > 0;
        if is_probed || actions.all(|action| is_harmless(action) || leaves(action)) {
            return Duration::ZERO;
        }
        of_simulated_groups.max(self.progress.real.longest_session())
    }

    /// True if the coordinators know only of members that are running, and have confirmed a commit of each that was made after
    /// `since`. Each has then reached its coordinator since the faults, so waiting for its session would show nothing.
    fn are_sessions_renewed(&self, since: Instant) -> bool {
        let plan = &*self.plan;
        let is_simulated = !plan.has_programs() && plan.run.apache_kafka.is_none();
        is_simulated
            && self.progress.with_timelines(|model| {
                plan.groups.iter().all(|(name, group)| {
                    let live = || group.members.iter().filter(|member| self.machines.is_up(member));
                    let known = model.groups.get(name.as_str()).and_then(|it| it.generations.now());
                    known.map_or(0, |(_, members)| *members) == live().count()
                        && live().all(|member| model.last_confirmed_commit(member) > Some(since))
                })
            })
    }
}

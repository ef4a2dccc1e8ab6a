//! The timers of a classic group member: heartbeat interval, session timeout and poll timeout (`Heartbeat`).

use super::context::Context;
use crate::prelude::*;

#[derive(Default, Debug)]
pub(crate) struct Heartbeat {
    next_at: Instant,
    session_deadline: Instant,
    poll_deadline: Instant,
    failures: u32,
    /// True while a heartbeat awaits its response.
    is_in_flight: bool,
}

/// What a member must do next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MemberAction {
    /// Rediscover the coordinator, which has not responded for `session.timeout.ms`.
    NewCoordinator,
    /// Leave the group, because the application has not polled for `max.poll.interval.ms`.
    Leave,
    Heartbeat,
    Nothing,
}

impl Heartbeat {
    pub(crate) fn due(&self, now: Instant) -> MemberAction {
        match now {
            now if now >= self.session_deadline => MemberAction::NewCoordinator,
            now if now >= self.poll_deadline => MemberAction::Leave,
            now if now >= self.next_at => MemberAction::Heartbeat,
            _ => MemberAction::Nothing,
        }
    }

    /// True if a heartbeat is due or in flight.
    pub(crate) fn is_due_or_in_flight(&self, now: Instant) -> bool {
        self.is_in_flight || now >= self.next_at
    }

    /// Restarts the poll timeout.
    pub(crate) fn on_poll(&mut self, cx: &Context) {
        self.poll_deadline = deadline(cx, cx.config.max_poll_interval);
    }

    /// Schedules the next heartbeat one interval later, even if this one is still in flight.
    pub(crate) fn on_sent(&mut self, cx: &Context) {
        self.next_at = cx.now + cx.config.heartbeat_interval;
        self.is_in_flight = true;
    }

    pub(crate) fn on_response(&mut self, cx: &Context) {
        self.failures = 0;
        self.is_in_flight = false;
        self.restart_session(cx);
    }

    pub(crate) fn on_failure(&mut self, cx: &mut Context) {
        self.next_at = cx.now + cx.retry_delay(self.failures);
        self.failures += 1;
        self.is_in_flight = false;
    }

    pub(crate) fn restart_session(&mut self, cx: &Context) {
        self.session_deadline = deadline(cx, cx.config.session_timeout);
    }

    /// Restarts all timeouts for a new generation.
    pub(crate) fn restart(&mut self, cx: &Context) {
        self.restart_session(cx);
        self.on_poll(cx);
        self.next_at = cx.now + cx.config.heartbeat_interval;
        self.is_in_flight = false;
    }

    /// Returns when the session or the application times out.
    pub(crate) fn next_timeout(&self) -> Instant {
        self.session_deadline.min(self.poll_deadline)
    }

    pub(crate) fn next_deadline(&self) -> Instant {
        self.next_at.min(self.next_timeout())
    }
}

/// Returns the deadline of a client-side timeout. kafkajs has none, and relies on the coordinator's.
fn deadline(cx: &Context, after: Duration) -> Instant {
    match cx.config.library {
        ClientLibrary::Kafkajs => Instant::FAR_FUTURE,
        _ => cx.now + after,
    }
}

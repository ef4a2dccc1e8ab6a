//! When TCP probes a silent peer, and when it gives up, as in Linux's `tcp_timer.c`.

use std::time::Duration;

/// How long data is retransmitted with the default `tcp_retries2` of 15.
const RETRANSMISSION_LIMIT: Duration = Duration::from_millis(924_600);

/// The options of a socket that detect a dead peer; see tcp(7).
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct TcpTimeouts {
    /// `None` without `SO_KEEPALIVE`.
    pub keep_alive: Option<KeepAlive>,
    /// `TCP_USER_TIMEOUT`.
    pub user_timeout: Option<Duration>,
}

/// The schedule of keep-alive probes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeepAlive {
    /// `TCP_KEEPIDLE`.
    pub idle: Duration,
    /// `TCP_KEEPINTVL`.
    pub interval: Duration,
    /// `TCP_KEEPCNT`.
    pub probes: u32,
}

/// What one end does when its timer expires.
pub(super) enum Expiry {
    Probe,
    GiveUp,
}

/// What one end knows of its peer's health. Times are in nanoseconds.
#[derive(Default)]
pub(super) struct Liveness {
    /// `None` for an end that never gives up.
    pub timeouts: Option<TcpTimeouts>,
    /// The time of its earliest timer.
    pub timer: Option<u64>,
    last_heard: u64,
    last_probe: u64,
    unanswered: u32,
}

impl Liveness {
    pub fn on_heard(&mut self, now: u64) {
        (self.last_heard, self.unanswered) = (now.max(self.last_heard), 0);
    }

    pub fn on_unanswered_probe(&mut self, now: u64) {
        (self.last_probe, self.unanswered) = (now, self.unanswered + 1);
    }

    /// Returns what is due next, and when. There are no probes while data is unacknowledged.
    pub fn next(&self, unacknowledged_since: Option<u64>) -> Option<(u64, Expiry)> {
        let TcpTimeouts { keep_alive, user_timeout } = self.timeouts?;
        let after = |start: u64, time: Duration| start.saturating_add(time.as_nanos() as u64);
        if let Some(since) = unacknowledged_since {
            return Some((
                after(since, user_timeout.unwrap_or(RETRANSMISSION_LIMIT)),
                Expiry::GiveUp,
            ));
        }
        let KeepAlive { idle, interval, probes } = keep_alive?;
        if self.unanswered == 0 {
            return Some((after(self.last_heard, idle), Expiry::Probe));
        }
        let due = after(self.last_probe, interval);
        let is_over =
            user_timeout.map_or(self.unanswered >= probes, |it| due >= after(self.last_heard, it));
        Some((due, if is_over { Expiry::GiveUp } else { Expiry::Probe }))
    }
}

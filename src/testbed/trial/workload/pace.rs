//! Backs off programs that fail repeatedly.

use std::time::Duration;

use retrial_env::{Clock, Instant};

/// The backoff after a first failure. It doubles with each further failure, up to [`MAX_BACKOFF`].
const INITIAL_BACKOFF: Duration = Duration::from_millis(1);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
/// The backoff is reset after this long without a failure.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(10);

/// Exponential backoff for a program that retries. Without it, no virtual time would pass between attempts, and the
/// history would grow without bound.
#[derive(Default)]
pub(super) struct Backoff {
    in_a_row: u32,
    last: Instant,
}

impl Backoff {
    /// Backs off after a failure.
    pub(crate) async fn wait(&mut self, clock: &dyn Clock) {
        let now = clock.now();
        if now.since(self.last) > BACKOFF_RESET_AFTER {
            self.in_a_row = 0;
        }
        let pause = MAX_BACKOFF.min(INITIAL_BACKOFF * 2u32.saturating_pow(self.in_a_row));
        self.in_a_row += 1;
        clock.sleep_until(now + pause).await;
        self.last = clock.now();
    }
}

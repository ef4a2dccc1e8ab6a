//! The limit on waiting in real time.

use std::time::Duration;

/// How long a test waits in real time for something that must happen. It only turns a hang into a failure, so it is far
/// longer than any machine needs, however loaded. The client programs wait half as long, and so report a hang first.
pub(crate) const HANG_GUARD: Duration = Duration::from_secs(600);

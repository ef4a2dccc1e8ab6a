//! Lists the protocol violations that each historical bug is known to cause. `replicas` has the list for its own
//! invariants; a loss that is exempt there exempts its consequences like any other loss.

use retrial_history::Setup;
use retrial_plan::Cause;

/// True if a historical bug is enabled that causes violations of this kind.
pub(crate) fn is_historical(setup: &Setup, kind: Cause) -> bool {
    setup.historical_bugs.iter().any(|bug| known_for(bug).contains(&kind))
}

fn known_for(bug: &str) -> &'static [Cause] {
    use Cause::*;
    match bug {
        "transaction-verification" | "producer-state-retention" => {
            &[LateAppend, NotFenced, TransactionNotEnded]
        }
        "transaction-timeout-abort" => &[NotFenced, WrongOutcome, LateAppend],
        "offset-fencing" | "commit-fencing" => &[UnfencedCommit],
        "first-session" | "sync-timer" => &[NoOwner],
        "offset-expiry" => &[WrongCommittedOffset],
        "owned-partitions" => &[NotRevoked],
        "follower-applies" => &[ReadAboveHighWatermark, WrongRecordsPolled],
        _ => &[],
    }
}

//! Folds a history once into tables over time. The runner, guarantees, invariants, diagnosis and reports query them.
//!
//! The model says what happened. It judges nothing, and has no wording.
//!
//! | module | holds |
//! |---|---|
//! | `timelines` | machines, leaders, ISRs, logs, assignments, commits and positions at any event; also while a trial runs |
//! | `model`, `fold` | all tables of a finished history, and the pass that fills them |
//! | `records` | acknowledged records, and the logs at the end |
//! | `ledger` | each group's deliveries, processing and effects, by record and by piece of work |
//! | `groups`, `holdings`, `tenures`, `shares` | joins, commit requests, ownership, and the locks of share groups |
//! | `transactions` | transactions as their programs made them, and the batches that leaders appended |
//! | `queries` | questions that need several tables |

mod clients;
mod compaction;
mod damage;
mod fold;
mod groups;
mod holdings;
mod ledger;
mod model;
mod queries;
mod records;
mod shares;
mod tenures;
mod timelines;
mod transactions;

pub use clients::{is_part_of, machine_of};
pub use compaction::{covers, has_old_value, may_remove, tombstone_removal};
pub use damage::{damage_before, is_stopped_by_damage};
pub use groups::{Commit, CommitCall, Join, OffsetWrite, first_after};
pub use holdings::{Holding, changes_holdings, ends_holding};
pub use ledger::{Entry, Seen};
pub use model::{A_MINUTE, Model};
pub use queries::{HiddenWork, NoEnd};
pub use records::{Acked, FinalLog};
pub use shares::{Hold, ShareGroup};
pub use tenures::{Tenure, withdrawal};
pub use timelines::{
    Assignment, BrokerState, END, Incarnation, MachineState, OFFSETS_TOPIC, ReplicaLog,
    TRANSACTIONS_TOPIC, Timeline, Timelines,
};
pub use transactions::{Append, Promise, Transaction, Transactions};

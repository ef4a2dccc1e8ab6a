//! Folds a history once into tables over time, which the runner, the guarantees, the invariants, diagnosis and reports
//! query.
//!
//! The model records what happened. It decides no verdicts and formats no messages.
//!
//! | module | contents |
//! |---|---|
//! | `timelines` | machines, leaders, ISRs, logs, assignments, commits and positions at any event, also while a trial runs |
//! | `model`, `fold` | all tables of a finished history, and the pass that fills them |
//! | `records` | acknowledged records, and the final logs |
//! | `ledger` | each group's deliveries, processing and effects, by record and by piece of work |
//! | `groups` | joins, commit requests and coordinator events |
//! | `holdings`, `tenures` | partition ownership: as the members see it, and as it was in effect |
//! | `shares` | the locks and acknowledgements of share groups |
//! | `transactions` | transactions as their programs ran them, and the batches that leaders appended |
//! | `compaction`, `damage` | the records that compaction may remove, and log corruption |
//! | `clients` | the names of clients that share a process |
//! | `queries` | queries that combine several tables |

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

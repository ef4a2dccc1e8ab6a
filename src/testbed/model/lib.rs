//! Folds a history once into tables over time, which the runner, the guarantees, the invariants, diagnosis and reports
//! query.
//!
//! The model records what happened. It decides no verdicts and formats no messages.
//!
//! | module | contents |
//! |---|---|
//! | `timelines` | the tables that are folded while a trial runs: machines, leaders, ISRs, roles, logs, assignments, commits, positions, deliveries and effects, requests, and the work of real programs |
//! | `model`, `fold` | the tables that only a finished history needs, and the pass that fills them |
//! | `records` | acknowledged records, and the final logs |
//! | `groups` | joins, commit requests and coordinator events |
//! | `ownership`, `effective_ownership` | partition ownership: as the members see it, and as it was in effect |
//! | `terms` | the terms of partition leaders, and their waits for replicas |
//! | `shares` | the locks and acknowledgements of share groups |
//! | `transactions` | transactions as their programs ran them, and the batches that leaders appended |
//! | `stored`, `fates` | every record that a log has had, and its fate: present, deleted, compacted or lost |
//! | `exposure` | when the work behind a verdict could be harmed, and by which faults |
//! | `damage` | log corruption |
//! | `clients` | the names of clients that share a process |
//! | `index` | indexes of events by machine, partition, topic and group |
//! | `subjects` | the records of each topic, partition and client |
//! | `queries` | queries that combine several tables |

mod clients;
mod damage;
mod effective_ownership;
mod exposure;
mod fates;
mod fold;
mod groups;
mod index;
mod model;
mod ownership;
mod queries;
mod records;
mod shares;
mod stored;
mod subjects;
mod terms;
mod timelines;
mod transactions;

pub use clients::{extra_name, is_part_of, machine_of};
pub use damage::{damage_before, is_stopped_by_damage};
pub use effective_ownership::{EffectiveOwnership, withdrawal};
pub use exposure::Exposure;
pub use groups::{Commit, CommitCall, Join, OffsetWrite, first_after};
pub use index::Events;
pub use model::{A_MINUTE, Model};
pub use ownership::Ownership;
pub use queries::{Effect, HiddenWork, LostCommit, MissingFinalState};
pub use records::{Acked, FinalLog, Likeness};
pub use shares::{RecordLock, ShareGroup};
pub use stored::{Branch, Compaction, Fate, StoredLog, StoredRecord, StoredRecords};
pub use terms::Term;
pub use timelines::{
    Assignment, BrokerState, END, Entry, Leadership, METADATA_TOPIC, MachineState, OFFSETS_TOPIC,
    PartitionTimeline, Process, Program, ReplicaLog, Request, Role, SeenRecord, TRANSACTIONS_TOPIC,
    Timeline, Timelines, Trace,
};
pub use transactions::{Append, ReportedOutcome, Transaction, Transactions};

//! The history of a trial: the ordered events from which checkers and reports work.
//!
//! As in Jepsen, a client operation is two events: an *invoke*, and then *ok*, *fail* (it definitely did not happen) or
//! *unknown* (Jepsen's *info*). Every event links to its cause: the step that fired, the call that it completes, or the
//! delivery that was processed. By default the cause is the machine's previous event. A verdict shows the chain of
//! causes as its evidence.
//!
//! | module | contents |
//! |---|---|
//! | `event`, `event_id` | [`Event`] and its families; broker and client events come from `retrial_types::events` |
//! | `trial`, `fault` | phases, steps, machine starts and stops, and the kinds of fault |
//! | `program` | what applications do: sends, polls, processing and transactions |
//! | `io` | the inputs and outputs of real programs, with their content |
//! | `end`, `transactions` | the final logs and offsets, and the transaction outcomes that follow from them |
//! | `record` | the ids of records |
//! | `setup`, `contract` | the topics, clients, settings and contracts that checkers need to know |
//! | `recorder` | [`History`], and the [`Recorder`] that writes it and notifies watchers |
//! | `digest` | the hash by which runs are compared |
//! | `system` | the system calls and libraries of real programs, for traces |
//! | `message` | requests and responses on the network, for diagrams |

mod contract;
mod digest;
mod end;
mod event;
mod event_id;
mod fault;
mod io;
mod message;
mod program;
mod record;
mod recorder;
mod setup;
mod system;
mod transactions;
mod trial;

pub use contract::{Breach, ContractSetup, Deviation, OutputSetup, Question, Treatment};
pub use end::{AppendedRecord, Cleaning, FinalEvent, TransactionalBatch};
pub use event::{Event, EventKind};
pub use event_id::{END, EventId};
pub use fault::FaultKind;
pub use io::{Change, Content, EffectMatch, Field, Input, Medium, Output, Source};
pub use message::Message;
pub use program::{NO_RESPONSE, PROGRAM_FAILED, ProgramEvent, Uncertainty};
pub use record::{Delivery, LoggedRecord, RecordId, key_text};
pub use recorder::{History, Recorder, Watcher};
pub use retrial_types::TransactionResult;
pub use retrial_types::events::{
    BatchAt, BrokerEvent, ClientEvent, ClusterEvent, CommitKind, DecisionReason, ElectionKind,
    Failure, GroupChange, KnownProducer, LeaveReason, LoadedOffsets, LogChange, NodeName,
    OUT_OF_RANGE, Outcome, PartitionChange, PartitionOffset, PositionReason, RemovalReason,
    ReplicaChange, Settlement, SharedRecords, TransactionChange, TransactionPart,
};
pub use setup::{EffectSetup, GroupSetup, ProducerSetup, Retention, Setup, TopicSetup};
pub use system::SystemLog;
pub use transactions::{TransactionOutcome, TransactionOutcomes, with_outcomes};
pub use trial::{Loss, MachineEvent, Phase, TrialEvent, cut_off_reason};

//! Records what happened in a trial: the only thing that checkers and reports see.
//!
//! An operation of a client is two events: *invoke*, and one of *ok*, *fail* (definitely not done) or *unknown*. Every
//! event names its cause: the step that fired, the call it answers, or the delivery that was processed. Without any of
//! these, the cause is the machine's previous event. A verdict shows the chain of causes as its evidence.

mod digest;
mod end;
mod event;
mod fault;
mod message;
mod program;
mod record;
mod recorder;
mod setup;
mod transactions;
mod trial;

pub use end::{FinalEvent, TransactionalBatch};
pub use event::{Event, EventId, EventKind};
pub use fault::FaultKind;
pub use message::Message;
pub use program::{Delivery, NO_ANSWER, PROGRAM_FAILED, ProgramEvent, Uncertainty};
pub use record::{LoggedRecord, RecordId};
pub use recorder::{History, Recorder, Watcher};
pub use retrial_events::{
    BatchAt, BrokerEvent, ClientEvent, ClusterEvent, CommitKind, DecisionReason, ElectionKind,
    Failure, GroupChange, KnownProducer, LeaveReason, LoadedOffsets, LogChange, NodeName,
    OUT_OF_RANGE, OffsetReach, Outcome, PartitionChange, PositionReason, RemovalReason,
    ReplicaChange, Settlement, SharedRecords, TransactionChange, TransactionPart,
};
pub use retrial_types::TransactionResult;
pub use setup::{EffectSetup, GroupSetup, ProducerSetup, Setup, TopicSetup};
pub use transactions::{Fate, Fates, decided};
pub use trial::{Loss, MachineEvent, Phase, TrialEvent};

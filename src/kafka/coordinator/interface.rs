//! The interface between a coordinator and its broker.
//!
//! A coordinator stores its state in one partition of an internal topic. The broker passes it inputs with the current
//! time, and performs its effects in order. A coordinator never blocks.

use retrial_env::WallTime;

use crate::fields::{Record, RecordError};
use crate::prelude::*;

/// Identifies a request until its [`Effect::Reply`]. The broker chooses it, and never reuses one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestToken(pub u64);

/// Identifies an append until `handle_append_done`. The coordinator issues them in increasing order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AppendToken(pub u64);

/// The time of an input: `instant` for deadlines, `wall` for timestamps in records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Now {
    pub instant: Instant,
    pub wall: WallTime,
}

impl Now {
    pub(crate) fn timestamp(self) -> Timestamp {
        self.wall.into()
    }
}

/// The client of a request, and the API version it uses.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub struct Caller {
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    pub api_version: i16,
}

/// One request. Exactly one [`Effect::Reply`] with its token follows, from this call or a later one.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Request<R> {
    pub token: RequestToken,
    pub caller: Caller,
    pub body: R,
}

/// The content of one batch of the coordinator's partition.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Content {
    Records(Vec<Record>),
    /// Transactional records, which take effect once a marker commits the producer's transaction.
    OfTransaction(ProducerIdAndEpoch, Vec<Record>),
    EndOfTransaction(ProducerIdAndEpoch, EndTransactionMarker),
}

/// An action for the broker. `R` is the coordinator's response type, and `T` its type of other tasks.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub enum Effect<R, T> {
    Reply {
        request: RequestToken,
        response: R,
    },
    /// Append this as one batch to the coordinator's partition. Then call `handle_append_done`, in the order of the
    /// appends.
    Append {
        append: AppendToken,
        content: Content,
    },
    Observe(Event),
    Do(T),
}

/// The part of a coordinator that the broker drives generically. Request handlers are inherent methods of each
/// coordinator.
pub trait Coordinator: Send + Sized + 'static {
    /// The response type for all of its requests.
    type Response: Send + 'static;
    /// Other work that it gives to the broker, such as markers to send.
    type Task: Send + 'static;

    /// Applies one record of the partition, in order. `producer` is the writer of a record that is part of a
    /// transaction.
    fn replay(
        &mut self,
        now: Now,
        producer: Option<ProducerIdAndEpoch>,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Result<(), RecordError>;

    /// Applies the marker that ends a producer's transaction in the partition.
    fn replay_marker(&mut self, now: Now, producer: ProducerIdAndEpoch, result: TransactionResult);

    /// Completes loading. `epoch` is the leader epoch in which this broker leads the partition.
    fn loaded(&mut self, now: Now, epoch: LeaderEpoch, effects: &mut Effects<Self>);

    /// Shuts the coordinator down because this broker no longer leads the partition. All pending requests get an error.
    fn resign(self, effects: &mut Effects<Self>);

    /// Returns when to call [`Self::handle_deadline`]: the earliest deadline, or sometimes an earlier time.
    fn next_deadline(&self) -> Instant;

    /// Fires any timers that are due. Safe to call at any time.
    fn handle_deadline(&mut self, now: Now, effects: &mut Effects<Self>);

    /// Handles the completion of an append. An error is the log's own, and means that none of the records is or ever
    /// will be in the log.
    fn handle_append_done(
        &mut self,
        now: Now,
        append: AppendToken,
        result: Result<(), ResponseError>,
        effects: &mut Effects<Self>,
    );
}

/// Returns the error that clients get for a failed append (`GroupCoordinatorService`,
/// `TransactionStateManager.appendTransactionToLog`).
pub(crate) fn client_error(error: ResponseError) -> ResponseError {
    match error {
        ResponseError::UnknownTopicOrPartition
        | ResponseError::NotEnoughReplicas
        | ResponseError::NotEnoughReplicasAfterAppend
        | ResponseError::RequestTimedOut => ResponseError::CoordinatorNotAvailable,
        ResponseError::NotLeaderOrFollower | ResponseError::KafkaStorageError => {
            ResponseError::NotCoordinator
        }
        ResponseError::MessageTooLarge
        | ResponseError::RecordListTooLarge
        | ResponseError::InvalidFetchSize => ResponseError::UnknownServerError,
        other => other,
    }
}

/// The list to which an input adds its effects.
pub type Effects<C> = Vec<Effect<<C as Coordinator>::Response, <C as Coordinator>::Task>>;

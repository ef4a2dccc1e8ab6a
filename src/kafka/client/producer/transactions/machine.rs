//! The state machine of a transactional producer, and its queue of requests.

use retrial_config::{OffsetFencing, TransactionProtocol};

use super::{
    calls::{Call, OpenCall, Outcome},
    queue::{Next, Pending, Queue},
    reaction::{Reaction, reaction},
    requests::{Protocol, Request, Success, TransactionalProducer},
    state::TransactionState,
};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, is_retriable},
    group_metadata::ConsumerGroupMetadata,
    network::{ClientResponse, Cluster, FinalizedFeatures, NodeKey, Readiness},
    observer::OffsetsByPartition,
};

/// The backoff for a transaction's first AddPartitionsToTxn while the coordinator is still completing the previous
/// transaction (`ADD_PARTITIONS_RETRY_BACKOFF_MS`).
const ADD_PARTITIONS_BACKOFF: Duration = Duration::from_millis(20);

/// The partitions of the open transaction.
#[derive(Default, Debug)]
struct Partitions {
    /// Those not yet sent in AddPartitionsToTxn. Always empty in version 2.
    new: SortedSet<TopicPartition>,
    all: SortedSet<TopicPartition>,
}

pub(crate) struct Transactions {
    config: Arc<ProducerConfig>,
    producer: TransactionalProducer,
    state: TransactionState,
    /// The cause, while in an error state.
    error: Option<ClientError>,
    protocol: Protocol,
    features: FinalizedFeatures,
    queue: Queue,
    open_call: OpenCall,
    partitions: Partitions,
    /// True if the coordinator may know of the transaction. If not, ending it needs no EndTxn.
    started: bool,
    /// True if the epoch must be bumped once the transaction has ended.
    needs_epoch_bump: bool,
    /// True if the coordinator supports epoch bumps (KIP-360).
    can_bump_epoch: bool,
    /// True if a call has completed since the last [`Self::take_call_completed`].
    call_completed: bool,
}

impl Transactions {
    /// Returns `None` without `transactional.id`.
    pub(crate) fn new(config: Arc<ProducerConfig>) -> Option<Self> {
        let producer = TransactionalProducer {
            transactional_id: config.transactional_id.clone()?,
            timeout_ms: i32::try_from(config.transaction_timeout.as_millis()).unwrap_or(i32::MAX),
            identity: None,
        };
        Some(Transactions {
            config,
            producer,
            state: TransactionState::Uninitialized,
            error: None,
            protocol: Protocol::V1,
            features: FinalizedFeatures::default(),
            queue: Queue::default(),
            open_call: OpenCall::default(),
            partitions: Partitions::default(),
            started: false,
            needs_epoch_bump: false,
            can_bump_epoch: false,
            call_completed: false,
        })
    }

    // Calls from the application. An invalid call changes nothing.

    pub(super) fn init(&mut self) -> Result<Outcome> {
        self.check_error()?;
        if let Some(outcome) = self.open_call.repeated(Call::Init)? {
            return Ok(outcome);
        }
        self.change(TransactionState::Initializing)?;
        let outcome = self.enqueue(Request::InitProducerId { current: None }, Outcome::default());
        self.open_call.begin(Call::Init, &outcome);
        Ok(outcome)
    }

    pub(super) fn begin(&mut self) -> Result<()> {
        self.open_call.check_none("beginTransaction")?;
        self.check_error()?;
        self.change(TransactionState::InTransaction)?;
        Ok(())
    }

    pub(super) fn send_offsets(
        &mut self,
        offsets: OffsetsByPartition,
        group: ConsumerGroupMetadata,
    ) -> Result<Outcome> {
        self.check_in_transaction("sendOffsetsToTransaction")?;
        let group = match self.config.policy.offset_fencing {
            OffsetFencing::ByGeneration => group,
            OffsetFencing::ByProducerEpoch => {
                ConsumerGroupMetadata::without_membership(group.group)
            }
        };
        let request = match self.protocol {
            Protocol::V1 => Request::AddOffsets { offsets, group },
            Protocol::V2 => {
                self.started = true;
                Request::CommitOffsets { offsets, group }
            }
        };
        Ok(self.enqueue(request, Outcome::default()))
    }

    pub(super) fn end(
        &mut self,
        result: TransactionResult,
        features: FinalizedFeatures,
    ) -> Result<Outcome> {
        let (call, next) = match result {
            TransactionResult::Commit => (Call::Commit, TransactionState::Committing),
            TransactionResult::Abort => (Call::Abort, TransactionState::Aborting),
        };
        if let Some(outcome) = self.open_call.repeated(call)? {
            return Ok(outcome);
        }
        if result == TransactionResult::Commit || self.state != TransactionState::AbortableError {
            self.check_error()?;
        }
        self.change(next)?;
        if result == TransactionResult::Abort {
            self.partitions.new.clear();
        }
        // The transaction ends with the protocol with which it began.
        let outcome = self.enqueue(Request::End { result }, Outcome::default());
        self.open_call.begin(call, &outcome);
        // A new epoch fences requests of the old protocol.
        self.needs_epoch_bump |= self.update_protocol(features);
        Ok(outcome)
    }

    /// Records that the application has received the result of its call.
    pub(super) fn on_returned(&mut self, outcome: &Outcome) {
        self.open_call.on_returned(outcome);
    }

    /// Returns an error if a record cannot be sent now. Kafka only checks this after queuing the record.
    pub(crate) fn check_send(&self) -> Result<()> {
        self.check_in_transaction("send")
    }

    /// Adds the partition of a queued record to the transaction.
    pub(crate) fn add_partition(&mut self, partition: &TopicPartition) {
        if self.partitions.all.insert(partition.clone()) {
            match self.protocol {
                Protocol::V1 => {
                    self.partitions.new.insert(partition.clone());
                }
                Protocol::V2 => self.started = true,
            }
        }
    }

    /// Fails the transaction because one of its records could not be queued.
    pub(crate) fn on_send_failed(&mut self, error: &ClientError) {
        let is_api_error = matches!(
            error,
            ClientError::Timeout(_)
                | ClientError::BufferExhausted
                | ClientError::RecordTooLarge { .. }
                | ClientError::InvalidTopic(_)
        );
        if is_api_error && self.state == TransactionState::InTransaction {
            self.on_batch_failed(error.clone());
        }
    }

    fn check_in_transaction(&self, operation: &str) -> Result<()> {
        self.open_call.check_none(operation)?;
        self.check_error()?;
        match self.state {
            TransactionState::InTransaction => Ok(()),
            state => Err(ClientError::IllegalState(format!(
                "`{operation}` is not possible outside of a transaction ({state:?})"
            ))),
        }
    }

    /// Returns the error of an error state (`maybeFailWithError`).
    fn check_error(&self) -> Result<()> {
        use kafka_protocol::ResponseError::{InvalidProducerEpoch, ProducerFenced};
        match &self.error {
            None => Ok(()),
            Some(
                error @ (ClientError::Broker(ProducerFenced | InvalidProducerEpoch)
                | ClientError::IllegalState(_)),
            ) => Err(error.clone()),
            Some(error) => Err(ClientError::TransactionFailed(Box::new(error.clone()))),
        }
    }

    fn change(&mut self, next: TransactionState) -> Result<()> {
        if !self.state.may_become(next) {
            let text = format!("a producer that is {:?} cannot become {next:?}", self.state);
            return Err(ClientError::IllegalState(text));
        }
        self.state = next;
        self.error = None;
        Ok(())
    }

    /// Queues a request, ahead of any EndTxn.
    fn enqueue(&mut self, request: Request, outcome: Outcome) -> Outcome {
        self.queue.push(Pending {
            request,
            protocol: self.protocol,
            outcome: outcome.clone(),
            retry_at: Instant::default(),
        });
        outcome
    }

    /// Adopts the cluster's `transaction.version` if it has changed. Returns true on an upgrade to version 2
    /// (`maybeUpdateTransactionV2Enabled`).
    pub(super) fn update_protocol(&mut self, features: FinalizedFeatures) -> bool {
        if features.epoch <= self.features.epoch {
            return false;
        }
        self.features = features;
        let before = self.protocol;
        let has_v2 = features.transaction_version >= 2;
        let wanted = match self.config.library {
            ClientLibrary::Java => self.config.policy.transaction_protocol,
            ClientLibrary::KafkaPython | ClientLibrary::Librdkafka | ClientLibrary::Kafkajs => {
                TransactionProtocol::V1
            }
        };
        self.protocol = match wanted {
            TransactionProtocol::ClusterVersion if has_v2 => Protocol::V2,
            TransactionProtocol::ClusterVersion | TransactionProtocol::V1 => Protocol::V1,
        };
        (before, self.protocol) == (Protocol::V1, Protocol::V2)
    }

    // Calls from the sender task.

    /// Returns the Produce versions that signal this transaction's protocol version to the leaders.
    pub(crate) fn produce_versions(&self) -> VersionRange {
        self.protocol.versions(ProduceRequest::VERSIONS, 11)
    }

    pub(crate) fn fatal_error(&self) -> Option<&ClientError> {
        self.error.as_ref().filter(|_| self.state == TransactionState::FatalError)
    }

    /// Returns the error for unsent records, if the transaction has failed or is being aborted.
    pub(crate) fn reason_to_abort(&self) -> Option<ClientError> {
        match self.state {
            TransactionState::AbortableError => self.error.clone(),
            TransactionState::Aborting => Some(ClientError::TransactionAborted),
            _ => None,
        }
    }

    pub(crate) fn is_ending(&self) -> bool {
        self.state.is_ending()
    }

    /// Aborts the open transaction of a producer that is being closed. Returns false if there is none.
    pub(crate) fn abort_open(&mut self, features: FinalizedFeatures) -> bool {
        let is_open = matches!(
            self.state,
            TransactionState::InTransaction | TransactionState::AbortableError
        );
        is_open && self.end(TransactionResult::Abort, features).is_ok()
    }

    /// Returns true if a call has completed since the last check.
    pub(crate) fn take_call_completed(&mut self) -> bool {
        std::mem::take(&mut self.call_completed)
    }

    /// Handles a failed batch of the transaction (`maybeTransitionToErrorState`).
    pub(crate) fn on_batch_failed(&mut self, error: ClientError) {
        use kafka_protocol::ResponseError as E;
        match error {
            ClientError::Unacknowledged => self.abort_for_new_epoch(error),
            ClientError::Broker(
                E::ClusterAuthorizationFailed
                | E::TransactionalIdAuthorizationFailed
                | E::ProducerFenced
                | E::UnsupportedVersion
                | E::InvalidProducerIdMapping,
            ) => self.enter_fatal_error(error),
            error => {
                let was_retriable = match &error {
                    ClientError::Broker(code) => is_retriable(*code) || *code == E::InvalidTxnState,
                    error => error.is_retriable(),
                };
                if self.can_bump_epoch && self.protocol == Protocol::V1 && !self.is_ending() {
                    self.needs_epoch_bump = true;
                }
                self.enter_abortable_error(if was_retriable {
                    ClientError::TransactionAbortable(Box::new(error))
                } else {
                    error
                });
            }
        }
    }

    // Requests and responses.

    /// Sends the next request if it is due. Returns when to call again, or `None` if batches may be sent.
    pub(crate) fn run<C>(
        &mut self,
        cluster: &mut Cluster<C>,
        context: C,
        open_batches: bool,
        now: Instant,
    ) -> Option<Instant> {
        let node = match self.next(open_batches, now) {
            Next::Batches => return None,
            Next::Wait(until) => return Some(until),
            Next::Lookup => cluster.any_ready_node(now),
            Next::Due(broker, address) => {
                let node = NodeKey::Broker(broker);
                cluster.set_node(node, &address, now);
                match cluster.ready(node, now) {
                    Readiness::Ready if cluster.can_send(node) => Some(node),
                    Readiness::Ready | Readiness::Connecting => None,
                    Readiness::BackingOff(_) => {
                        return Some(
                            self.queue.on_unreachable(now, self.config.common.retry_backoff),
                        );
                    }
                }
            }
        };
        if let Some(node) = node {
            let can_bump_epoch = cluster.highest_version::<InitProducerIdRequest>(node) >= Some(3);
            if let Some((request, protocol)) = self.start_request(can_bump_epoch) {
                request.send(&self.producer, protocol, cluster, node, context, now);
            }
        }
        Some(Instant::FAR_FUTURE)
    }

    /// Marks the next request as in flight. `can_bump_epoch` is true if its broker supports KIP-360.
    pub(super) fn start_request(&mut self, can_bump_epoch: bool) -> Option<(Request, Protocol)> {
        let pending = self.queue.start_request(&self.producer.transactional_id)?;
        if pending.request.targets_transaction_coordinator() {
            self.can_bump_epoch = can_bump_epoch;
        }
        Some((pending.request.clone(), pending.protocol))
    }

    /// Returns the next action. Calls that can no longer succeed are failed here.
    pub(super) fn next(&mut self, open_batches: bool, now: Instant) -> Next {
        self.check_invariants();
        if self.queue.has_in_flight() {
            return Next::Wait(Instant::FAR_FUTURE);
        }
        if !self.partitions.new.is_empty() {
            let partitions = std::mem::take(&mut self.partitions.new).into_iter().collect();
            self.enqueue(Request::AddPartitions { partitions }, Outcome::default());
        }
        while let Some(first) = self.queue.first() {
            let is_end = first.is_end();
            if is_end && open_batches {
                return Next::Batches;
            }
            let is_needed = self.started || !is_end;
            if self.error.is_none() && is_needed {
                return self.queue.next(now);
            }
            let Some(pending) = self.queue.pop() else { break };
            match (&self.error, &pending.request) {
                (None, Request::End { .. }) => self.complete_transaction(pending.outcome),
                (None, _) => self.settle(&pending.outcome, Ok(())),
                (Some(error), _) => {
                    let error = error.clone();
                    self.settle(&pending.outcome, Err(error));
                }
            }
        }
        Next::Batches
    }

    /// Handles the response to the request in flight. Returns the producer's new identity if it has one.
    pub(crate) fn handle_response(
        &mut self,
        client_response: ClientResponse,
        now: Instant,
    ) -> Option<ProducerIdAndEpoch> {
        let pending = self.queue.take_in_flight()?;
        match pending.request.read(client_response) {
            Ok(success) => self.on_success(pending, success),
            Err(error) => {
                self.on_failure(pending, error, now);
                None
            }
        }
    }

    fn on_success(&mut self, pending: Pending, success: Success) -> Option<ProducerIdAndEpoch> {
        let identity = match &success {
            Success::Identity(identity) => Some(*identity),
            _ => None,
        };
        if identity.is_some() {
            self.producer.identity = identity;
        }
        match pending.request {
            Request::FindCoordinator { kind, .. } => {
                if let Success::Coordinator(broker, address) = success {
                    self.queue.set_coordinator(kind, Some((broker, address)));
                }
            }
            Request::InitProducerId { .. } => {
                self.enter(TransactionState::Ready, None);
                self.settle(&pending.outcome, Ok(()));
            }
            Request::AddPartitions { .. } => self.started = true,
            Request::AddOffsets { offsets, group } => {
                self.started = true;
                let request = Request::CommitOffsets { offsets, group };
                self.queue.push(Pending { request, ..pending });
            }
            Request::CommitOffsets { .. } => self.settle(&pending.outcome, Ok(())),
            Request::End { .. } => self.complete_transaction(pending.outcome),
        }
        identity
    }

    /// Completes the transaction. If an error requires an epoch bump, the call also waits for that.
    fn complete_transaction(&mut self, outcome: Outcome) {
        self.partitions = Partitions::default();
        self.started = false;
        let has_no_epoch = self.producer.identity.is_none();
        if std::mem::take(&mut self.needs_epoch_bump) || has_no_epoch {
            self.enter(TransactionState::Initializing, None);
            self.enqueue(Request::InitProducerId { current: self.producer.identity }, outcome);
        } else {
            self.enter(TransactionState::Ready, None);
            self.settle(&outcome, Ok(()));
        }
    }

    fn on_failure(&mut self, pending: Pending, error: ClientError, now: Instant) {
        let concurrent = ClientError::Broker(ResponseError::ConcurrentTransactions);
        let is_first = matches!(pending.request, Request::AddPartitions { .. }) && !self.started;
        // `retry.backoff.ms` does not grow for these requests.
        let backoff = match self.config.common.retry_backoff {
            backoff if error == concurrent && is_first => backoff.min(ADD_PARTITIONS_BACKOFF),
            backoff => backoff,
        };
        let reaction = reaction(&pending.request, error);
        if let Reaction::Abort(error)
        | Reaction::AbortForNewEpoch(error)
        | Reaction::Uninitialize(error)
        | Reaction::Stop(error) = &reaction
        {
            self.settle(&pending.outcome, Err(error.clone()));
        }
        match reaction {
            Reaction::Retry | Reaction::FindCoordinator => {
                if reaction == Reaction::FindCoordinator {
                    self.queue.set_coordinator(pending.request.coordinator(), None);
                }
                reached!(pending.request.is_end(), "producer: sends EndTxn again");
                self.queue.retry(pending, now + backoff);
            }
            Reaction::Abort(error) => self.enter_abortable_error(error),
            Reaction::AbortForNewEpoch(error) => self.abort_for_new_epoch(error),
            Reaction::Uninitialize(_) => self.enter(TransactionState::Uninitialized, None),
            Reaction::Stop(error) => self.enter_fatal_error(error),
        }
    }

    fn settle(&mut self, outcome: &Outcome, result: Result<()>) {
        self.call_completed |= outcome.set(result);
    }

    fn enter_abortable_error(&mut self, error: ClientError) {
        reached!(
            self.state == TransactionState::Committing,
            "producer: fails a commit that is under way, and must abort"
        );
        if self.state != TransactionState::Aborting {
            self.enter(TransactionState::AbortableError, Some(error));
        }
    }

    /// Makes the error abortable if the epoch can be bumped afterwards, and fatal otherwise.
    fn abort_for_new_epoch(&mut self, error: ClientError) {
        match self.protocol {
            Protocol::V2 => self.enter_abortable_error(error),
            Protocol::V1 if self.can_bump_epoch => {
                self.needs_epoch_bump = true;
                self.enter_abortable_error(error);
            }
            Protocol::V1 => self.enter_fatal_error(error),
        }
    }

    fn enter_fatal_error(&mut self, error: ClientError) {
        self.enter(TransactionState::FatalError, Some(error));
    }

    /// Makes a transition caused by a response or an error. A transition that Kafka does not allow is a fatal error.
    fn enter(&mut self, next: TransactionState, error: Option<ClientError>) {
        let before = self.state;
        if before == TransactionState::FatalError {
            return;
        }
        (self.state, self.error) = if before.may_become(next) {
            (next, error)
        } else {
            let text = format!("a producer that is {before:?} became {next:?}");
            (TransactionState::FatalError, Some(ClientError::IllegalState(text)))
        };
        if let Some(error) =
            self.error.as_ref().filter(|_| self.state == TransactionState::FatalError)
        {
            self.open_call.fail(error);
            self.call_completed = true;
        }
    }

    fn check_invariants(&self) {
        let state = self.state;
        let error = &self.error;
        assert_eq!(state.is_error(), error.is_some(), "{state:?} with {error:?}");
        let idle = matches!(
            state,
            TransactionState::Uninitialized
                | TransactionState::Initializing
                | TransactionState::Ready
        );
        let partitions = &self.partitions.all;
        assert!(!idle || partitions.is_empty(), "{state:?} with {partitions:?}");
    }
}

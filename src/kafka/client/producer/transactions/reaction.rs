//! Classifies transactional errors as retriable, abortable or fatal.

use super::requests::Request;
use crate::error::{ClientError, is_retriable};
use crate::prelude::*;

/// The consequence of an error in a response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Reaction {
    Retry,
    /// The coordinator has moved or is unresponsive: look it up again, then retry.
    FindCoordinator,
    /// The application must abort the transaction, and can then continue.
    Abort(ClientError),
    /// As `Abort`, followed by an epoch bump. Fatal if the coordinator does not support that.
    AbortForNewEpoch(ClientError),
    /// The producer is not authorized. The application may call `init_transactions` again.
    Uninitialize(ClientError),
    /// The producer can only be closed.
    Stop(ClientError),
}

/// Returns the reaction of `TransactionManager`'s request handlers to an error.
pub(super) fn reaction(request: &Request, error: ClientError) -> Reaction {
    use ResponseError as E;
    let code = match error {
        ClientError::Broker(code) => code,
        ClientError::Disconnect | ClientError::Timeout(_) => return Reaction::FindCoordinator,
        other => return Reaction::Stop(other),
    };
    let known = ClientError::Broker(code);
    let unexpected = ClientError::UnexpectedResponse { request: request.name(), code };
    match code {
        E::NotCoordinator | E::CoordinatorNotAvailable => Reaction::FindCoordinator,
        E::RequestTimedOut if matches!(request, Request::CommitOffsets { .. }) => {
            Reaction::FindCoordinator
        }
        _ if is_retriable(code) => Reaction::Retry,
        // An older coordinator returns INVALID_PRODUCER_EPOCH to a fenced producer.
        E::InvalidProducerEpoch | E::ProducerFenced => {
            Reaction::Stop(ClientError::Broker(E::ProducerFenced))
        }
        // If a failed abort were itself abortable, the application would loop forever.
        E::TransactionAbortable
            if matches!(request, Request::End { result: TransactionResult::Abort, .. }) =>
        {
            Reaction::Stop(unexpected)
        }
        E::TransactionAbortable | E::GroupAuthorizationFailed => Reaction::Abort(known),
        E::UnsupportedVersion => Reaction::Stop(known),
        _ => by_request(request, code, known, unexpected),
    }
}

/// Returns the reaction to errors that mean different things for different requests.
fn by_request(
    request: &Request,
    code: ResponseError,
    known: ClientError,
    unexpected: ClientError,
) -> Reaction {
    use ResponseError as E;
    match (request, code) {
        (
            Request::InitProducerId { .. },
            E::TransactionalIdAuthorizationFailed | E::ClusterAuthorizationFailed,
        ) => Reaction::Uninitialize(known),
        (Request::InitProducerId { .. }, _) => Reaction::Stop(unexpected),
        (_, E::TransactionalIdAuthorizationFailed) => Reaction::Stop(known),
        (Request::FindCoordinator { .. }, _) => Reaction::Stop(unexpected),
        (Request::CommitOffsets { .. }, E::UnknownMemberId | E::IllegalGeneration) => {
            Reaction::Abort(ClientError::CommitFailed)
        }
        (Request::CommitOffsets { .. }, E::FencedInstanceId) => Reaction::Abort(known),
        (Request::CommitOffsets { .. }, E::UnsupportedForMessageFormat) => Reaction::Stop(known),
        (Request::CommitOffsets { .. }, _) => Reaction::Stop(unexpected),
        (_, E::InvalidTxnState | E::InvalidProducerIdMapping) => Reaction::Stop(known),
        (_, E::UnknownProducerId) => Reaction::AbortForNewEpoch(known),
        (Request::AddPartitions { .. }, E::TopicAuthorizationFailed) => Reaction::Abort(known),
        (Request::AddPartitions { .. }, _) => Reaction::Abort(unexpected),
        (Request::AddOffsets { .. } | Request::End { .. }, _) => Reaction::Stop(unexpected),
    }
}

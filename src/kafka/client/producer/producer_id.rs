//! The request of an idempotent producer for its id. A transactional producer gets its id from the transaction
//! coordinator instead.

use crate::prelude::*;
use crate::{
    error::{ClientError, Result, code_error},
    network::ClientResponse,
    retry::Backoff,
};

pub(crate) struct ProducerIdRequest {
    in_flight: bool,
    /// End of the backoff after the last failure.
    retry_at: Instant,
    failures: u32,
    retry: Backoff,
    rng: ChaCha8Rng,
}

impl ProducerIdRequest {
    pub(crate) fn new(retry: Backoff, rng: ChaCha8Rng) -> Self {
        ProducerIdRequest {
            in_flight: false,
            retry_at: Instant::default(),
            failures: 0,
            retry,
            rng,
        }
    }

    /// Returns when the request may be sent; the far future while it is in flight.
    pub(crate) fn due_at(&self) -> Instant {
        if self.in_flight { Instant::FAR_FUTURE } else { self.retry_at }
    }

    pub(crate) fn begin(&mut self) -> InitProducerIdRequest {
        self.in_flight = true;
        InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(i32::MAX)
            .with_producer_id(kafka_protocol::messages::ProducerId(-1))
            .with_producer_epoch(-1)
    }

    /// Returns the producer id and epoch, `None` if the request must be retried, or a fatal error.
    pub(crate) fn handle_response(
        &mut self,
        client_response: ClientResponse,
        now: Instant,
    ) -> Result<Option<ProducerIdAndEpoch>> {
        self.in_flight = false;
        let read = client_response.read::<InitProducerIdResponse>();
        let identity = read.and_then(|(response, _)| read_identity(&response));
        match identity {
            Ok(identity) => {
                self.failures = 0;
                Ok(Some(identity))
            }
            Err(error) if error.is_retriable() => {
                self.retry_at = now + self.retry.delay(self.failures, &mut self.rng);
                self.failures += 1;
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

pub(crate) fn read_identity(response: &InitProducerIdResponse) -> Result<ProducerIdAndEpoch> {
    match code_error(response.error_code) {
        None => Ok(ProducerIdAndEpoch {
            id: ProducerId(response.producer_id.0),
            epoch: ProducerEpoch(response.producer_epoch),
        }),
        Some(code) => Err(ClientError::Broker(code)),
    }
}

//! Blocks of producer ids, so that no two brokers assign the same id (`ProducerIdControlManager`).

use kafka_protocol::messages::ProducerId as WireProducerId;
use retrial_types::ProducerId;

use super::{
    Controller, ControllerResponse, Effect, Rejection, Request, reject, state::ControllerResult,
    wire,
};
use crate::prelude::*;

/// Number of producer ids in one block (`ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE`).
pub const PRODUCER_ID_BLOCK: i64 = 1000;

impl Controller {
    /// Handles AllocateProducerIds, returning the next block of ids.
    pub fn handle_allocate_producer_ids(
        &mut self,
        now: Instant,
        request: Request<AllocateProducerIdsRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let broker = wire::broker(request.body.broker_id);
        let epoch = BrokerEpoch(request.body.broker_epoch);
        let response = AllocateProducerIdsResponse::default();
        let (records, response) = match self.allocate(broker, epoch) {
            Ok((first, record)) => {
                let length = i32::try_from(PRODUCER_ID_BLOCK).expect("the block size fits in i32");
                let first = WireProducerId(first.0);
                let response = response.with_producer_id_start(first);
                (vec![record], response.with_producer_id_len(length))
            }
            Err((code, _)) => (Vec::new(), response.with_error_code(code.code())),
        };
        let response = ControllerResponse::ProducerIds(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn allocate(
        &self,
        broker: BrokerId,
        epoch: BrokerEpoch,
    ) -> Result<(ProducerId, MetadataRecord), Rejection> {
        self.check_broker_epoch(broker, epoch)?;
        let first = self.image.next_producer_id();
        let Some(next) = first.0.checked_add(PRODUCER_ID_BLOCK) else {
            let message = "Exhausted all producerIds";
            return reject(ResponseError::UnknownServerError, message);
        };
        let next = ProducerId(next);
        Ok((first, MetadataRecord::ProducerIds { broker, epoch, next }))
    }
}

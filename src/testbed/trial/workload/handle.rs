//! Handles one record as the application does, with the faults that can happen meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use retrial_client::ProducerRecord;
use retrial_config::ProducerConfig;
use retrial_env::{Clock, Env};
use retrial_history::{EventId, ProgramEvent, RecordId};
use retrial_machines::sample;
use retrial_plan::EffectKind;
use retrial_types::{Offset, TopicName, TopicPartition};

use super::{consume::ConsumerApp, sending::RecordedProducer};

/// The minimum processing time, so that a machine that is killed when it starts a record never finishes it.
const MIN_PROCESSING_TIME: Duration = Duration::from_micros(1);

/// A record that the application has polled and not yet processed.
#[derive(Clone, Debug)]
pub(super) struct PolledRecord {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub id: Option<RecordId>,
    /// The poll that returned it.
    pub polled: EventId,
}

/// The handler failed, as the plan specifies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Thrown;

/// The state of a member's producer that survives restarts.
pub(super) struct Output {
    /// The member's name, which is the producer name in its record ids.
    pub name: Arc<str>,
    pub topic: TopicName,
    pub config: ProducerConfig,
    /// Number of records that it has sent.
    pub sent: AtomicU64,
}

impl Output {
    /// Sends the output for an input record. `processing` is the event that started processing it.
    async fn produce(
        &self,
        sending: &mut RecordedProducer,
        processing: EventId,
        record: &PolledRecord,
    ) {
        let number = self.sent.fetch_add(1, Ordering::Relaxed);
        let id = RecordId { producer: Arc::clone(&self.name), number, attempt: 1 };
        let value = record.id.as_ref().map_or_else(String::new, ToString::to_string);
        let made = ProducerRecord::new(self.topic.clone(), None, Some(Bytes::from(value)));
        sending.send(id, Some(processing), made).await;
    }
}

pub(super) struct Handler {
    pub program: Arc<ConsumerApp>,
    pub clock: Arc<dyn Clock>,
    pub rng: ChaCha8Rng,
}

impl Handler {
    /// Creates a handler with its own random stream.
    pub(crate) fn new(program: &Arc<ConsumerApp>, env: &Env, stream: &str) -> Self {
        let clock = Arc::clone(&env.clock);
        Handler { program: Arc::clone(program), clock, rng: env.rng.stream(stream) }
    }

    /// Handles a record. `sending` is the program's producer, for `effect = "produce"`.
    pub(crate) async fn handle(
        &mut self,
        record: &PolledRecord,
        sending: Option<&mut RecordedProducer>,
    ) -> Result<(), Thrown> {
        let PolledRecord { partition, offset, id, polled } = record.clone();
        let ConsumerApp { group, app, recorder, control, .. } = &*self.program;
        let event =
            ProgramEvent::Processing { partition: partition.clone(), offset, record: id.clone() };
        let begun = recorder.record(Some(polled), event);
        let takes = sample(&app.process, &mut self.rng).max(MIN_PROCESSING_TIME);
        self.clock.sleep_until(self.clock.now() + takes).await;
        while self.clock.now() < control.stalled_until() {
            self.clock.sleep_until(control.stalled_until()).await;
        }
        let poisoned =
            app.fails_on.iter().any(|it| it.partition == partition && it.offset == offset);
        if control.take_throw() || poisoned {
            let error = "HandlerException".into();
            recorder
                .record(Some(begun), ProgramEvent::ProcessingFailed { partition, offset, error });
            return Err(Thrown);
        }
        // The effect precedes `Processed`, so a program that is killed on that event has already had its effect.
        match (app.effect, sending.zip(self.program.output.as_ref())) {
            (EffectKind::Append | EffectKind::Upsert, _) => {
                let effect = ProgramEvent::Effect {
                    group: Arc::clone(group),
                    partition: partition.clone(),
                    offset,
                    record: id.clone(),
                };
                recorder.record(Some(begun), effect);
            }
            (EffectKind::Produce, Some((sending, output))) => {
                output.produce(sending, begun, record).await;
            }
            (EffectKind::Produce | EffectKind::None, _) => {}
        }
        recorder.record(Some(begun), ProgramEvent::Processed { partition, offset, record: id });
        Ok(())
    }
}

//! The records that real programs produce.

use std::{sync::Arc, time::Duration};

use retrial_history::{Change, EventId, Field, Medium, Output};
use retrial_machines::Machines;
use retrial_plan::Observable;
use retrial_types::Timestamp;

use crate::context::{Context, StartError, whole_match};
use crate::sink::{Process, SentRecord, Sink};

struct Topics(Context);

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    Ok(Arc::new(Topics(context.clone())))
}

impl Topics {
    /// True if only the last record of each key counts.
    fn is_keyed(&self, topic: &str) -> bool {
        let Context { machines, written, .. } = &self.0;
        machines.recorder.with(|it| it.setup.topics.get(topic).is_some_and(|it| it.compacted))
            || written.is_compacted(topic)
    }

    /// True if no clock has shown this time during the trial, so that the program has not left it to its client. Readers go by it,
    /// and so does retention. A negative one stands for none.
    fn is_chosen(&self, Timestamp(millis): Timestamp) -> bool {
        let Context { machines: Machines { world, .. }, plan, .. } = &self.0;
        let skew = (plan.clock_skew() + Duration::from_secs(1)).as_millis() as i64;
        let start = world.start_time().0;
        let now = start + (world.now().as_nanos() / 1_000_000) as i64;
        millis >= 0 && !(start - skew..=now + skew).contains(&millis)
    }
}

impl Sink for Topics {
    fn on_record(&self, by: &Process, record: &SentRecord<'_>, sent: EventId) {
        let SentRecord { id, topic, payload, timestamp } = *record;
        let key = payload.key.as_ref().filter(|_| self.is_keyed(topic));
        let change = match key.map(|key| key.escape_ascii().to_string().into()) {
            Some(key) if payload.value.is_some() => Change::Set(key),
            Some(key) => Change::Delete(key),
            None => Change::Append,
        };
        let mut declared = self.0.declared().map(|(_, it)| &it.observable);
        let effect = declared.find(|it| matches!(it, Observable::Topic(name) if name == topic));
        let mut decoder = self.0.decoder();
        decoder.record(topic, payload);
        if self.is_chosen(timestamp) {
            decoder.incidental(true).literal(Field::TIMESTAMP, &timestamp.0.to_string());
        }
        let output = Output {
            destination: format!("topic {topic}").into(),
            medium: Medium::Topic,
            by: by.machine.clone(),
            change,
            content: decoder.finish(),
            record: Some(id.clone()),
            effects: effect.map(whole_match).into_iter().collect(),
        };
        self.0.record(&by.machine, Some(sent), output);
    }
}

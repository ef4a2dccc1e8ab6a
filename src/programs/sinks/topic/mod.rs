//! The records that real programs produce.

use std::sync::Arc;

use retrial_history::{Change, EventId, Medium, Output};
use retrial_plan::Observable;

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
}

impl Sink for Topics {
    fn on_record(&self, by: &Process, record: &SentRecord<'_>, sent: EventId) {
        let SentRecord { id, topic, payload } = *record;
        let key = payload.key.as_ref().filter(|_| self.is_keyed(topic));
        let change = match key.map(|key| key.escape_ascii().to_string().into()) {
            Some(key) if payload.value.is_some() => Change::Set(key),
            Some(key) => Change::Delete(key),
            None => Change::Append,
        };
        let mut declared = self.0.declared().map(|(_, it)| &it.observable);
        let effect = declared.find(|it| matches!(it, Observable::Topic(name) if name == topic));
        let output = Output {
            destination: format!("topic {topic}").into(),
            medium: Medium::Topic,
            by: by.machine.clone(),
            change,
            content: self.0.decoder().record(topic, payload).finish(),
            record: Some(id.clone()),
            effects: effect.map(whole_match).into_iter().collect(),
        };
        self.0.record(&by.machine, Some(sent), output);
    }
}

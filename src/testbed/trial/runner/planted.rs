//! Renders the records and requests of a plan outside of a trial, to find the ids that their templates plant.

use retrial_attribution::PlantedIds;
use retrial_history::Content;
use retrial_payloads::Generated;
use retrial_plan::Plan;
use retrial_programs::PlannedRequest;
use retrial_sinks::{Decoder, SharedSchemas};
use retrial_types::SortedMap;
use retrial_wire::Payload;

use crate::workload::header;

pub(super) fn planted_ids(plan: &Plan) -> PlantedIds {
    let schemas = SharedSchemas::new(plan);
    let simulated = plan.producers.iter().filter(|(_, producer)| !producer.is_program());
    let generators: SortedMap<_, _> = simulated
        .map(|(name, producer)| (name.clone(), schemas.generator(name, producer)))
        .collect();
    PlantedIds::new(plan, |source, number, now| {
        let Some(generator) = generators.get(source) else {
            return PlannedRequest::new(source, &plan.callers[source], number, now)
                .content(&schemas);
        };
        // A record that cannot be made is never sent.
        let Ok(Generated { key, value, headers, .. }) = generator.generate(number, now) else {
            return Content::default();
        };
        let headers = headers.into_iter().map(|(name, value)| header(name, value)).collect();
        let payload = Payload { key: key.map(Into::into), value: value.map(Into::into), headers };
        Decoder::with_schemas(schemas.clone())
            .record(&plan.producers[source].topic, &payload)
            .finish()
    })
}

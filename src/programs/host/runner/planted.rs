//! Renders the records and requests of a plan outside of a trial, to find the ids that their templates plant.

use crate::PlannedRequest;
use retrial_history::Content;
use retrial_plan::Plan;
use retrial_plan::payloads::{Generated, Generator};
use retrial_propose::PlantedIds;
use retrial_sinks::{Decoder, SharedSchemas};
use retrial_types::SortedMap;
use retrial_wire::Payload;

use retrial_trial::plugin::header;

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

/// Returns the key of each of the first records of a simulated producer, and the partition to which a `send` step would send it if the topic
/// had this many; `None` if a record cannot be made.
pub fn keys_and_partitions(
    plan: &Plan,
    name: &str,
    records: u64,
    partitions: i32,
) -> Option<Vec<(Vec<u8>, i32)>> {
    let producer = plan.producers.get(name)?;
    let config = producer.client_config(name).ok()?;
    let generator =
        Generator::new(name, producer, &mut retrial_schemas::Schemas::new(plan).ok()?).ok()?;
    let all = (0..records).map(|number| {
        let key = generator.generate(number, i64::from(u32::MAX) << 8).ok()?.key;
        let hashed = retrial_client::partition_for_key(&config, key.as_deref(), partitions);
        Some((
            key.unwrap_or_default(),
            producer.partition.or(hashed).unwrap_or(number as i32 % partitions),
        ))
    });
    all.collect()
}

//! Tests of records, schemas and the registry.

mod records;
mod registry;
mod values;

use retrial_plan::{Format, Plan, ProducerPlan, SchemaPlan, TextTemplate};
use serde_json::json;

use crate::Schemas;
use retrial_plan::payloads::Generator;

/// Returns the schemas of a plan with a registry.
fn served() -> Schemas {
    let plan = json!({
        "title": "t",
        "cluster": { "brokers": 1, "controllers": 1 },
        "services": { "registry": { "kind": "schema-registry" } },
    });
    Schemas::new(&serde_json::from_value::<Plan>(plan).unwrap()).unwrap()
}

/// Returns a schema whose first file is the main one.
fn schema(files: &[(&str, &str)]) -> SchemaPlan {
    let texts = files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
    SchemaPlan { schema: files[0].0.to_owned(), message: None, files: texts.collect() }
}

/// Returns the bytes that a producer sends to `orders` for this text, or the error without its preamble.
fn encode(schemas: &mut Schemas, schema: &SchemaPlan, value: &str) -> Result<Vec<u8>, String> {
    let plan = ProducerPlan {
        topic: "orders".to_owned(),
        value: TextTemplate(value.to_owned()),
        value_format: Format::Schema(schema.clone().into()),
        ..ProducerPlan::default()
    };
    let record = Generator::new("shop", &plan, schemas).and_then(|it| it.generate(0, 0));
    let record = record.map_err(|invalid| invalid.message.replace("`value` of record 0: ", ""))?;
    Ok(record.value.unwrap())
}

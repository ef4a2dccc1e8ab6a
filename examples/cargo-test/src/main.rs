//! Charges the customer of each order. After an error it exits, and relies on being restarted.

use std::{env, error::Error};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::{ClientConfig, Message};

fn main() -> Result<(), Box<dyn Error>> {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", env::var("KAFKA_BOOTSTRAP_SERVERS")?)
        .set("group.id", "billing")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.offset.store", "false")
        .create()?;
    consumer.subscribe(&["orders"])?;
    // The client recovers from its own errors.
    for order in consumer.iter().filter_map(Result::ok) {
        let response = minreq::post("http://payments/charges")
            // A redelivered order has the same key, so the payment service charges it only once.
            .with_header("Idempotency-Key", format!("{}-{}", order.partition(), order.offset()))
            .with_body(order.payload().unwrap_or_default())
            .with_timeout(10)
            .send()?;
        if response.status_code >= 300 {
            return Err(format!("the charge failed with {}", response.status_code).into());
        }
        consumer.store_offset_from_message(&order)?;
    }
    Ok(())
}

//! Writes the orders of a day to Kafka.

use std::{env, time::Duration};

use rdkafka::{
    ClientConfig,
    producer::{FutureProducer, FutureRecord},
};
use tokio::task::JoinSet;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let producer: FutureProducer = ClientConfig::new()
        .set("bootstrap.servers", env::var("KAFKA_BOOTSTRAP_SERVERS")?)
        .set("linger.ms", "50")
        .create()?;
    let mut sends = JoinSet::new();
    for number in 0..200 {
        let producer = producer.clone();
        sends.spawn(async move {
            let key = format!("order-{number}");
            let record = FutureRecord::to("orders").key(&key).payload("5 EUR");
            if let Err((error, _)) = producer.send(record, Duration::from_secs(30)).await {
                eprintln!("{key} is lost: {error}");
            }
        });
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    // Unfinished tasks are dropped when main() returns.
    sends.join_all().await;
    Ok(())
}

//! Formats the coordinator's effects. A producer is shown as `id:epoch`.

use kafka_protocol::messages::{
    describe_transactions_response::TransactionState as DescribedTransaction,
    list_transactions_response::TransactionState as ListedTransaction,
};

use super::*;

fn producer(producer: ProducerIdAndEpoch) -> String {
    format!("{}:{}", producer.id, producer.epoch)
}

fn list<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> String {
    let names: Vec<_> = partitions.into_iter().map(ToString::to_string).collect();
    format!("[{}]", names.join(" "))
}

fn result(result: TransactionResult) -> &'static str {
    match result {
        TransactionResult::Commit => "commit",
        TransactionResult::Abort => "abort",
    }
}

pub fn response(response: &TransactionResponse) -> String {
    match response {
        TransactionResponse::InitProducerId(init) if init.error_code == 0 => {
            format!("init {}:{}", init.producer_id.0, init.producer_epoch)
        }
        TransactionResponse::InitProducerId(init) => {
            format!("init {}", error_name(init.error_code))
        }
        TransactionResponse::AddPartitions(added) => {
            let mut shown = "add".to_owned();
            for topic in &added.topic_results {
                for partition in &topic.results_by_partition {
                    let (name, number) = (topic.name.as_str(), partition.partition_index);
                    let error = error_name(partition.partition_error_code);
                    shown += &format!(" {name}-{number} {error}");
                }
            }
            shown
        }
        TransactionResponse::AddOffsets(added) => {
            format!("offsets {}", error_name(added.error_code))
        }
        TransactionResponse::EndTxn(end) if end.producer_id.0 >= 0 => {
            format!("end ok, then {}:{}", end.producer_id.0, end.producer_epoch)
        }
        TransactionResponse::EndTxn(end) => format!("end {}", error_name(end.error_code)),
    }
}

pub fn record(record: &Record) -> String {
    let decoded = decode(record.key.clone(), record.value.clone()).unwrap();
    let (id, metadata) = decoded.expect("a record of a transactional id");
    let Some(metadata) = metadata else { return format!("{id} removed") };
    let partitions = if metadata.partitions.is_empty() {
        String::new()
    } else {
        format!(" {}", list(&metadata.partitions))
    };
    format!("{id} {} {}{partitions}", metadata.state, producer(metadata.producer))
}

pub fn event(event: &Event) -> String {
    let Event::Transaction { transactional_id, change } = event else {
        panic!("{event:?} is not about a transaction")
    };
    match change {
        TransactionChange::ProducerSet { producer: to } => format!("initialized {}", producer(*to)),
        TransactionChange::Begun { producer: by } => format!("began by {}", producer(*by)),
        TransactionChange::PartitionsAdded { partitions } => format!("added {}", list(partitions)),
        TransactionChange::Decided { result: outcome, reason } => {
            let reason = match reason {
                DecisionReason::Requested => "",
                DecisionReason::Replaced => ", for a new producer",
                DecisionReason::Timeout => ", because it timed out",
            };
            format!("{} prepared{reason}", result(*outcome))
        }
        TransactionChange::MarkerRejected { partition, error } => {
            format!("{partition} has no marker after {error}")
        }
        TransactionChange::MarkerWritten { partition } => format!("{partition} has its marker"),
        TransactionChange::Completed { result: outcome } => {
            format!("{} completed", result(*outcome))
        }
        TransactionChange::Fenced { producer: old } => format!("fenced {}", producer(*old)),
        TransactionChange::Expired => format!("{transactional_id} expired"),
    }
}

pub fn markers(markers: &MarkersToSend) -> String {
    let MarkersToSend { producer: of, marker, partitions, transaction_version, .. } = markers;
    let outcome = result(marker.result);
    let (epoch, partitions) = (marker.coordinator_epoch, list(partitions));
    format!("{outcome} {} {partitions} epoch {epoch} v{transaction_version}", producer(*of))
}

pub fn described(transaction: &DescribedTransaction) -> String {
    if transaction.error_code != 0 {
        return error_name(transaction.error_code);
    }
    let topics = transaction.topics.iter().map(|topic| {
        let numbers: Vec<_> = topic.partitions.iter().map(ToString::to_string).collect();
        format!(" {}-{}", topic.topic.as_str(), numbers.join(","))
    });
    format!(
        "{} {}:{} timeout {} since {}{}",
        transaction.transaction_state,
        transaction.producer_id.0,
        transaction.producer_epoch,
        transaction.transaction_timeout_ms,
        transaction.transaction_start_time_ms,
        topics.collect::<String>()
    )
}

pub fn listed(transaction: &ListedTransaction) -> String {
    let id = transaction.transactional_id.as_str();
    format!("{id} {} {}", transaction.transaction_state, transaction.producer_id.0)
}

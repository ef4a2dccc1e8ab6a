//! Writes producers for kafka-python, which print the outcome of each send.

use std::fmt::Write as _;

use retrial_config::Side;
use retrial_plan::{AwaitSend, ClientLibrary, OnSendError, ProducerExit, ProducerPlan};

use retrial_types::SortedSet;

use super::python::{ADDRESS, arguments, expression, seconds};

/// `pauses` are numbers of records after which the program waits for a person.
pub(super) fn program(plan: &ProducerPlan, pauses: &SortedSet<u64>) -> String {
    let mut text = format!(
        "import os, time\n\
         from kafka import KafkaProducer\n\n\
         producer = KafkaProducer(\n    bootstrap_servers={ADDRESS:?},\n{})\n\n",
        arguments(ClientLibrary::KafkaPython, Side::Producer, &plan.config)
    );
    text.push_str(
        "def acknowledged(i, where):\n    \
             print(f\"{i} acknowledged: {where.topic}-{where.partition}@{where.offset}\")\n\n\
         def failed(i, error):\n    \
             print(f\"{i} failed: {type(error).__name__}\")\n\n",
    );
    let value = if plan.tombstones { "None".to_owned() } else { expression(&plan.value) };
    let mut arguments = format!("{:?}, value={value}", plan.topic);
    if let Some(key) = &plan.key {
        let _ = write!(arguments, ", key={}", expression(key));
    }
    if let Some(partition) = plan.partition {
        let _ = write!(arguments, ", partition={partition}");
    }
    let is_transactional = plan.config.contains_key("transactional.id");
    if is_transactional {
        text.push_str("producer.init_transactions()\n\n");
    }
    let _ = writeln!(text, "for i in range({}):", plan.records);
    let size = plan.app.records_per_transaction;
    if is_transactional {
        let _ = writeln!(text, "    if i % {size} == 0:\n        producer.begin_transaction()");
    }
    let waits = plan.app.await_send == AwaitSend::Each || plan.app.on_error != OnSendError::Ignore;
    if waits {
        let after = match plan.app.on_error {
            OnSendError::Ignore => "break",
            OnSendError::Stop => "raise",
            OnSendError::Resend => "continue  # send it again",
        };
        let _ = writeln!(
            text,
            "    while True:\n        try:\n            \
                 acknowledged(i, producer.send({arguments}).get())\n            break\n        \
             except Exception as error:\n            failed(i, error)\n            {after}"
        );
    } else {
        let _ = writeln!(text, "    future = producer.send({arguments})");
        text.push_str("    future.add_callback(acknowledged, i).add_errback(failed, i)\n");
    }
    if is_transactional {
        let or_last = match plan.app.exit {
            ProducerExit::Close => format!(" or i == {} - 1", plan.records),
            ProducerExit::Abandon => String::new(),
        };
        let _ = writeln!(text, "    if i % {size} == {size} - 1{or_last}:");
        if let Some(every) = plan.app.abort_every {
            let _ = writeln!(
                text,
                "        if (i // {size} + 1) % {every} == 0:\n            \
                     producer.abort_transaction()\n        else:\n            \
                     producer.commit_transaction()"
            );
        } else {
            text.push_str("        producer.commit_transaction()\n");
        }
    }
    text.push_str(&waiting(pauses));
    let _ = writeln!(text, "    time.sleep({})", seconds(&plan.every));
    if plan.app.flush {
        match plan.app.flush_timeout {
            None => text.push_str("producer.flush()\n"),
            Some(time) => {
                let seconds = time.0.as_secs_f64();
                let _ = writeln!(
                    text,
                    "try:\n    producer.flush(timeout={seconds})\nexcept Exception as error:\n    \
                         print(type(error).__name__)"
                );
            }
        }
    }
    text.push_str(match plan.app.exit {
        ProducerExit::Close => "producer.close()\n",
        ProducerExit::Abandon => "os._exit(0)  # without flush() or close()\n",
    });
    text
}

/// Returns the lines that wait for a person after these numbers of records.
fn waiting(pauses: &SortedSet<u64>) -> String {
    if pauses.is_empty() {
        return String::new();
    }
    let pauses: Vec<_> = pauses.iter().map(u64::to_string).collect();
    format!(
        "    if i + 1 in [{}]:\n        producer.flush()\n        \
             input(f\"{{i + 1}} records are sent. Do the next step, then press Enter: \")\n",
        pauses.join(", ")
    )
}

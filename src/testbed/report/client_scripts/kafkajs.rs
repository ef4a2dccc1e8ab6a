//! Writes consumers for kafkajs, which calls the program's handler.

use std::fmt::Write as _;

use retrial_config::Side;
use retrial_plan::{ClientLibrary, LoopStep, OnError};

use super::python::{ADDRESS, seconds};
use super::reading::{Ends, Reading};

/// Settings that kafkajs takes in `run()`, and the one that it takes in `subscribe()`.
const OF_RUN: [&str; 3] = ["autoCommit", "autoCommitInterval", "autoCommitThreshold"];
const OF_SUBSCRIBE: &str = "fromBeginning";

pub(super) fn program(reading: &Reading<'_>) -> String {
    let group = reading.group.unwrap_or_default();
    let mut of_consumer = String::new();
    let mut of_subscribe = String::new();
    let mut of_run = String::new();
    for (name, value) in settings(reading) {
        let place = match name {
            OF_SUBSCRIBE => &mut of_subscribe,
            name if OF_RUN.contains(&name) => &mut of_run,
            _ => &mut of_consumer,
        };
        let _ = write!(place, ", {name}: {value}");
    }
    let mut text = format!(
        "const {{ Kafka }} = require(\"kafkajs\")\n\n\
         const kafka = new Kafka({{ brokers: {ADDRESS:?}.split(\",\") }})\n\
         const consumer = kafka.consumer({{ groupId: {group:?}{of_consumer} }})\n\n"
    );
    text.push_str(&handler(reading));
    let topics = match &reading.pattern {
        Some(pattern) => format!("[new RegExp({pattern:?})]"),
        None => format!("{:?}", reading.topics),
    };
    let _ = writeln!(
        text,
        "async function main() {{\n  await consumer.connect()\n  \
             await consumer.subscribe({{ topics: {topics}{of_subscribe} }})\n  \
             await consumer.run({{\n{}  }})\n}}\n",
        run(reading, &of_run)
    );
    text.push_str(
        "// Ctrl-C ends the program in good order.\n\
         process.once(\"SIGINT\", () => consumer.disconnect().then(() => process.exit()))\n\
         main()\n",
    );
    text
}

/// Returns the settings by the names of kafkajs. Those that it does not have are left out.
fn settings(reading: &Reading<'_>) -> Vec<(&'static str, String)> {
    let settings = reading.config.iter().filter_map(|(name, value)| {
        let own = ClientLibrary::Kafkajs.own_name(Side::Consumer, name)?;
        let value = own.own_value(value);
        let is_plain = matches!(value, "true" | "false") || value.parse::<i64>().is_ok();
        Some((own.name, if is_plain { value.to_owned() } else { format!("{value:?}") }))
    });
    settings.collect()
}

fn handler(reading: &Reading<'_>) -> String {
    let mut text = format!(
        "async function handle(topic, partition, message) {{\n  \
             const place = `${{topic}}-${{partition}}@${{message.offset}}`\n  \
             await new Promise((done) => setTimeout(done, {}))\n",
        seconds(&reading.app.process) * 1000.0
    );
    for (ends, record) in reading.ends {
        let then = match ends {
            Ends::Crash => "process.exit(1) // as if killed",
            Ends::Fail => "throw new Error(place)",
        };
        let _ = writeln!(
            text,
            "  if (process.argv[2] === {:?} && place === \"{record}\") {then}",
            ends.argument()
        );
    }
    if !reading.app.fails_on.is_empty() {
        let records: Vec<_> = reading.app.fails_on.iter().map(ToString::to_string).collect();
        let _ = writeln!(text, "  if ({records:?}.includes(place)) throw new Error(place)");
    }
    text.push_str("  console.log(\"processed\", place)\n}\n\n");
    text
}

/// Returns the arguments of `run()`. A loop that commits gets whole batches.
fn run(reading: &Reading<'_>, settings: &str) -> String {
    let settings = settings.strip_prefix(", ").map_or(String::new(), |all| format!("    {all},\n"));
    let steps = &reading.app.steps;
    let handle = match reading.app.on_error {
        OnError::Skip => "await handle(topic, partition, message).catch(console.error)",
        OnError::Crash => "await handle(topic, partition, message).catch(() => process.exit(1))",
        _ => "await handle(topic, partition, message)",
    };
    let body = if steps.contains(&LoopStep::HandOff) {
        each_message("      handle(topic, partition, message) // without await\n")
    } else if steps.contains(&LoopStep::ProcessThenCommitRecord) {
        each_message(&format!(
            "      {handle}\n      const offset = String(BigInt(message.offset) + 1n)\n      \
                 await consumer.commitOffsets([{{ topic, partition, offset }}])\n"
        ))
    } else if steps.contains(&LoopStep::ProcessBatch) || steps.contains(&LoopStep::Commit) {
        let between = match steps.contains(&LoopStep::ProcessBatch) {
            true => "",
            false => "        resolveOffset(message.offset)\n        await heartbeat()\n",
        };
        let commit = match steps.contains(&LoopStep::Commit) {
            true => "      await commitOffsetsIfNecessary(uncommittedOffsets())\n",
            false => "",
        };
        format!(
            "    eachBatch: async ({{ batch, resolveOffset, heartbeat, commitOffsetsIfNecessary, uncommittedOffsets }}) => {{\n      \
                 const {{ topic, partition, messages }} = batch\n      \
                 for (const message of messages) {{\n        {handle}\n{between}      }}\n{commit}    }},\n"
        )
    } else {
        each_message(&format!("      {handle}\n"))
    };
    settings + &body
}

fn each_message(body: &str) -> String {
    format!("    eachMessage: async ({{ topic, partition, message }}) => {{\n{body}    }},\n")
}

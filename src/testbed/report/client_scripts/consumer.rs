//! Writes consumers for kafka-python and confluent-kafka, with the plan's order of calls and handling of errors.

use std::fmt::Write as _;

use retrial_config::Side;
use retrial_plan::{ClientLibrary, CommitEvery, EffectKind, LoopStep, OnError, ReaderPlan, SeekTo};
use retrial_types::TopicPartition;

use super::kafkajs;
use super::python::{ADDRESS, arguments, seconds};
use super::reading::{Ends, Reading};
use super::transactions::{self, after_error};

pub(super) fn program(reading: &Reading<'_>) -> String {
    if reading.library == ClientLibrary::Kafkajs {
        return kafkajs::program(reading);
    }
    let hands_off = reading.app.steps.contains(&LoopStep::HandOff);
    let polls_on = reading.app.steps.contains(&LoopStep::ProcessWhilePolling);
    let threads = if hands_off { "queue, threading, " } else { "" };
    let mut text = format!("import {threads}os, sys, time, traceback\n");
    if polls_on {
        text.push_str("from concurrent.futures import ThreadPoolExecutor\n");
    }
    match reading.library {
        ClientLibrary::Librdkafka => librdkafka(reading, &mut text),
        _ => kafka_python(reading, &mut text),
    }
    text.extend(reading.output.map(|output| output.declaration(reading.library)));
    process(reading, &mut text);
    let app = reading.app;
    if app.commit_every.is_some() {
        text.push_str("committed, handled = time.monotonic(), 0\n\n");
    }
    if hands_off {
        let _ = writeln!(
            text,
            "work = queue.Queue()\n\n\
             def worker():\n    while True:\n        process(work.get())\n\n\
             for _ in range({}):\n    threading.Thread(target=worker, daemon=True).start()\n",
            app.workers
        );
    }
    if polls_on {
        text.push_str("pool = ThreadPoolExecutor()\n\n");
    }
    text.push_str("try:\n    while True:\n");
    let body: String = app.steps.iter().map(|step| step_of(*step, reading)).collect();
    let goes_on =
        matches!(app.on_error, OnError::PollAgain | OnError::Abort | OnError::AbortWithoutRewind);
    if goes_on {
        text.push_str("        try:\n");
        text.push_str(&indented(&body, 12));
        text.push_str("        except Exception:\n");
        text.push_str(&indented(after_error(app.on_error), 12));
    } else {
        text.push_str(&indented(&body, 8));
    }
    text.push_str("except KeyboardInterrupt:\n    pass  # Ctrl-C ends the program in good order\n");
    if app.on_error == OnError::Crash {
        text.push_str(
            "except Exception:\n    traceback.print_exc()\n    os._exit(1)  # without close()\n",
        );
    }
    let commit = if app.commit_on_close { "consumer.commit()\n" } else { "" };
    text.push_str("finally:\n");
    text.push_str(&indented(&format!("{commit}consumer.close()\n"), 4));
    text
}

fn indented(lines: &str, by: usize) -> String {
    lines.lines().map(|line| format!("{:by$}{line}\n", "")).collect()
}

fn kafka_python(reading: &Reading<'_>, text: &mut String) {
    text.push_str("from kafka import KafkaConsumer, OffsetAndMetadata, TopicPartition\n\n");
    if reading.library == ClientLibrary::Java {
        text.push_str("# With poll(), kafka-python commits as the Java client does.\n");
    }
    text.push_str("consumer = KafkaConsumer(\n");
    let topics = reading.topics.iter().filter(|_| reading.reader.is_none());
    topics.for_each(|topic| text.push_str(&format!("    {topic:?},\n")));
    let _ = writeln!(text, "    bootstrap_servers={ADDRESS:?},");
    if let Some(group) = reading.group {
        let _ = writeln!(text, "    group_id={group:?},");
    }
    let _ = writeln!(text, "{})", arguments(reading.library, Side::Consumer, reading.config));
    if let Some(reader) = reading.reader {
        text.push_str(&placed(reader));
    }
    if let Some(pattern) = &reading.pattern {
        let _ = writeln!(text, "consumer.subscribe(pattern={pattern:?})");
    }
    text.push_str(
        "\ndef poll():\n    batches = consumer.poll(1000).values()\n    \
             return [record for batch in batches for record in batch]\n\n\
         def place(record):\n    \
             return f\"{record.topic}-{record.partition}@{record.offset}\"\n\n",
    );
}

fn librdkafka(reading: &Reading<'_>, text: &mut String) {
    let _ = writeln!(
        text,
        "from confluent_kafka import Consumer, TopicPartition\n\n\
         consumer = Consumer(\n    {{\n        \"bootstrap.servers\": {ADDRESS:?},\n        \
             \"group.id\": {:?},\n{}    }}\n)",
        reading.group.unwrap_or("none"),
        arguments(reading.library, Side::Consumer, reading.config)
    );
    match reading.reader {
        Some(reader) => {
            let assigned = reader.assign.iter().map(|at| {
                let offset = match reader.seek.get(at) {
                    Some(SeekTo::Beginning) => ", -2".to_owned(),
                    Some(SeekTo::End) => ", -1".to_owned(),
                    Some(SeekTo::Offset(offset)) => format!(", {offset}"),
                    // A person knows the offset only then.
                    Some(SeekTo::Time(_)) | None => String::new(),
                };
                format!("TopicPartition({:?}, {}{offset})", at.topic.as_str(), at.partition)
            });
            let assigned: Vec<_> = assigned.collect();
            let _ = writeln!(text, "consumer.assign([{}])", assigned.join(", "));
        }
        None => {
            let topics: Vec<_> = reading.topics.iter().chain(&reading.pattern).collect();
            let _ = writeln!(text, "consumer.subscribe({topics:?})");
        }
    }
    text.push_str(
        "\ndef poll():\n    record = consumer.poll(1)\n    \
             return [record] if record and not record.error() else []\n\n\
         def place(record):\n    \
             return f\"{record.topic()}-{record.partition()}@{record.offset()}\"\n\n",
    );
}

fn topic_partition(at: &TopicPartition) -> String {
    format!("TopicPartition({:?}, {})", at.topic.as_str(), at.partition)
}

/// Returns the calls of `assign()` and `seek()`.
fn placed(reader: &ReaderPlan) -> String {
    let assigned: Vec<_> = reader.assign.iter().map(topic_partition).collect();
    let mut text = format!("consumer.assign([{}])\n", assigned.join(", "));
    for (at, seek) in &reader.seek {
        let at = topic_partition(at);
        let _ = match seek {
            SeekTo::Beginning => writeln!(text, "consumer.seek_to_beginning({at})"),
            SeekTo::End => writeln!(text, "consumer.seek_to_end({at})"),
            SeekTo::Offset(offset) => writeln!(text, "consumer.seek({at}, {offset})"),
            SeekTo::Time(time) => {
                writeln!(text, "# consumer.seek({at}, ...) to the first record since {time}")
            }
        };
    }
    text
}

fn process(reading: &Reading<'_>, text: &mut String) {
    let _ =
        writeln!(text, "def process(record):\n    time.sleep({})", seconds(&reading.app.process));
    for (ends, record) in reading.ends {
        let _ = writeln!(
            text,
            "    if sys.argv[1:] == [{:?}] and place(record) == \"{record}\":",
            ends.argument()
        );
        text.push_str(match ends {
            Ends::Crash => "        os._exit(1)  # as if killed: no commit, no close()\n",
            Ends::Fail => "        raise RuntimeError(place(record))\n",
        });
    }
    if !reading.app.fails_on.is_empty() {
        let records: Vec<_> = reading.app.fails_on.iter().map(ToString::to_string).collect();
        let _ = writeln!(text, "    if place(record) in {records:?}:");
        text.push_str("        raise RuntimeError(place(record))\n");
    }
    if let Some(output) = reading.output.filter(|_| reading.app.effect == EffectKind::Produce) {
        let _ = writeln!(text, "    {}", output.send(reading.library));
    }
    text.push_str("    print(\"processed\", place(record), flush=True)\n\n");
}

/// Returns one step of the loop, not indented.
fn step_of(step: LoopStep, reading: &Reading<'_>) -> String {
    let tries_again = match reading.app.attempts {
        Some(attempts) => format!("for _ in range({attempts})"),
        None => "while True".to_owned(),
    };
    let retries = format!(
        "    {tries_again}:\n        try:\n            process(record)\n            break\n        \
         except Exception:\n            traceback.print_exc()  # try it again\n"
    );
    let handle = match reading.app.on_error {
        OnError::Skip => {
            "    try:\n        process(record)\n    except Exception:\n        traceback.print_exc()  # skip it\n"
        }
        OnError::Retry => &retries,
        OnError::Crash
        | OnError::Close
        | OnError::PollAgain
        | OnError::Abort
        | OnError::Release
        | OnError::Reject
        | OnError::AbortWithoutRewind => "    process(record)\n",
    };
    let counted = if reading.app.commit_every.is_some() { "    handled += 1\n" } else { "" };
    let each = format!("for record in batch:\n{handle}{counted}");
    let is_librdkafka = reading.library == ClientLibrary::Librdkafka;
    let commit =
        if is_librdkafka { "consumer.commit(asynchronous=False)" } else { "consumer.commit()" };
    match step {
        LoopStep::Poll => "batch = poll()\n".to_owned(),
        LoopStep::Next => {
            "batch = [next(consumer)]  # as `for record in consumer` does\n".to_owned()
        }
        LoopStep::Process => each,
        LoopStep::Commit => when_due(commit, reading.app.commit_every),
        LoopStep::CommitAsync if is_librdkafka => {
            when_due("consumer.commit()", reading.app.commit_every)
        }
        LoopStep::CommitAsync => when_due("consumer.commit_async()", reading.app.commit_every),
        LoopStep::ProcessThenCommit => format!("{each}    {commit}\n"),
        LoopStep::ProcessThenCommitRecord if is_librdkafka => {
            format!("{each}    consumer.commit(record, asynchronous=False)\n")
        }
        LoopStep::ProcessThenCommitRecord => format!(
            "{each}    at = TopicPartition(record.topic, record.partition)\n    \
             consumer.commit({{at: OffsetAndMetadata(record.offset + 1, \"\", -1)}})\n"
        ),
        LoopStep::StoreOffsets => {
            "for record in batch:\n    consumer.store_offsets(record)\n".to_owned()
        }
        LoopStep::ProcessWhilePolling if is_librdkafka => while_polling(
            "consumer.pause(consumer.assignment())",
            "consumer.poll(0.1)",
            "consumer.resume(consumer.assignment())",
        ),
        LoopStep::ProcessWhilePolling => while_polling(
            "consumer.pause(*consumer.assignment())",
            "consumer.poll(100)",
            "consumer.resume(*consumer.paused())",
        ),
        // `kafkajs` writes this one.
        LoopStep::ProcessBatch => each,
        LoopStep::HandOff => "for record in batch:\n    work.put(record)\n".to_owned(),
        LoopStep::BeginTransaction | LoopStep::SendOffsets | LoopStep::CommitTransaction => {
            transactions::step_of(step).to_owned()
        }
    }
}

/// Returns the lines that commit if there is a batch, or if so much was done.
fn when_due(call: &str, every: Option<CommitEvery>) -> String {
    let due = match every {
        None => return format!("if batch:\n    {call}\n"),
        Some(CommitEvery::Records(records)) => format!("handled >= {records}"),
        Some(CommitEvery::Time(time)) => {
            format!("time.monotonic() >= committed + {}", time.0.as_secs_f64())
        }
    };
    format!("if {due}:\n    {call}\n    committed, handled = time.monotonic(), 0\n")
}

/// Returns the lines that process the batch in a thread, while the loop polls with its partitions paused.
fn while_polling(pause: &str, poll: &str, resume: &str) -> String {
    format!(
        "{pause}\njob = pool.submit(lambda: [process(record) for record in batch])\n\
         while not job.done():\n    {poll}\n{resume}\njob.result()\n"
    )
}

//! Selects the thread that a moment is about. Each function returns a clause that says why not, if there is no single one.

use std::collections::BTreeSet;

use retrial_kernel::Runtime;

use crate::locate::moments::Role;
use crate::locate::stacks::{Frame, Stack};

const NO_STACK: &str = "its runtime shows no stack there";

/// The most lines that a message lists.
const MAX_LISTED: usize = 4;

/// What the names of Kafka's client libraries contain.
const CLIENTS: [&str; 4] = ["kafka", "kgo", "sarama", "franz"];

/// Returns the thread whose own code has caused a request.
///
/// That is the thread which writes it, if it runs the user's code. Many libraries write from a thread of their own. It is
/// then the thread that is within a matching call of that library, if all such threads are at one line.
pub(crate) fn caller(threads: &[Stack], role: Role) -> Result<&Stack, String> {
    let writer = threads.iter().find(|thread| thread.is_caller);
    if threads.is_empty() {
        return Err(NO_STACK.into());
    } else if let Some(writer) = writer.filter(|writer| writer.has_own_code()) {
        return Ok(writer);
    }
    let waiting = threads.iter().filter(|thread| match role {
        Role::Commit => is_in_client(thread, &["commit", "close", "endtransaction"]),
        Role::Send => is_in_client(thread, &["produce", "send", "flush", "write"]),
        Role::Call => writer.and_then(library_of).is_some_and(|own| is_in_library(thread, own)),
        Role::Stall => false,
    });
    only(waiting, "no frame of the program's own source is part of that call")
}

/// Returns the thread that is at a line of the user's code at which none is in `idle`, the threads of the same program when
/// it had no work. So neither a poll loop nor a wait for a shutdown counts.
pub(crate) fn stalled<'t>(threads: &'t [Stack], idle: &[Stack]) -> Result<&'t Stack, String> {
    let is_usual = |thread: &Stack| idle.iter().any(|other| other.is_at(thread));
    only(threads.iter().filter(|thread| !is_usual(thread)), "it waits only where it does when idle")
}

/// Returns the first of the threads with code of the user, if all of them are at its line.
fn only<'t>(
    threads: impl Iterator<Item = &'t Stack>,
    if_none: &'static str,
) -> Result<&'t Stack, String> {
    let threads: Vec<_> = threads.filter(|thread| thread.has_own_code()).collect();
    let first = *threads.first().ok_or(if_none)?;
    if threads.iter().all(|other| other.is_at(first)) {
        return Ok(first);
    }
    let lines = threads.iter().filter_map(|thread| thread.own_code().next());
    let lines: BTreeSet<_> = lines.map(|code| format!("{}:{}", code.file, code.line)).collect();
    let lines = Vec::from_iter(lines.into_iter().take(MAX_LISTED));
    Err(format!("several threads wait, at {}", lines.join(", ")))
}

/// Returns the frames that a thread's innermost line of own code has called.
fn callees(thread: &Stack) -> &[Frame] {
    let frames = thread.call();
    &frames[..frames.iter().position(|frame| frame.own.is_some()).unwrap_or(0)]
}

/// True if the user's code has called a function of a Kafka client with one of these verbs in its name.
fn is_in_client(thread: &Stack, verbs: &[&str]) -> bool {
    let has_any =
        |text: &str, words: &[&str]| words.iter().any(|word| text.to_lowercase().contains(word));
    let callees = callees(thread);
    if thread.runtime == Runtime::Python && callees.is_empty() {
        // An extension has no frame. librdkafka waits for its own threads, unlike a database's `commit()` or a file's `flush()`.
        let line = thread.own_code().next().map_or("", |code| &code.source);
        return thread.is_parked && verbs.iter().any(|verb| line.contains(&format!(".{verb}")));
    }
    callees.iter().any(|Frame { function, file, .. }| {
        let name = function.rsplit(['.', ':']).next().unwrap_or_default();
        // A Java future is the result of a send, and only its class says so.
        let is_future = verbs.contains(&"send") && function.contains(".FutureRecordMetadata.");
        (has_any(function, &CLIENTS) || has_any(file, &CLIENTS))
            && (has_any(name, verbs) || is_future)
    })
}

/// Returns what the frames of the library that runs this thread have in common: the file of its entry point in Go, and
/// its top packages on the JVM.
fn library_of(thread: &Stack) -> Option<&str> {
    let mut outermost = thread.frames.iter().rev();
    match thread.runtime {
        Runtime::Go => {
            let is_start = |frame: &&Frame| {
                frame.function == "runtime.goexit" || frame.function.contains(".gowrap")
            };
            outermost.find(|frame| !is_start(frame)).map(|frame| frame.file.as_str())
        }
        Runtime::Jvm => {
            let function = &outermost.find(|frame| !frame.function.starts_with("java."))?.function;
            Some(&function[..=function.match_indices('.').nth(2)?.0])
        }
        _ => None,
    }
}

fn is_in_library(thread: &Stack, library: &str) -> bool {
    callees(thread).iter().any(|frame| frame.file == library || frame.function.starts_with(library))
}

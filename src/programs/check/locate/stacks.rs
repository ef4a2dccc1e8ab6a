//! Parses the stacks that runtimes print. Lines of any other form, such as a program's own output, are ignored.

use retrial_harness::report::Code;
use retrial_kernel::{DumpedThread, Runtime, StackDump};

/// The most threads of a process, and the most frames of a thread, that are kept.
const MAX_THREADS: usize = 500;
const MAX_FRAMES: usize = 200;

/// Python names a thread by its `pthread_t`. In glibc that is the address of a struct of at most this size, which has the
/// thread's `clear_child_tid` word.
const PTHREAD_BYTES: u64 = 4096;

/// The stack of a thread or a goroutine.
#[derive(Clone, Debug)]
pub struct Stack {
    /// Its name, as its runtime gives it.
    pub name: String,
    pub(crate) runtime: Runtime,
    /// True if it has made the system call of the moment.
    pub(crate) is_caller: bool,
    /// True if it is known to wait for another thread, or to wake one.
    pub(crate) is_parked: bool,
    /// Innermost first.
    pub(crate) frames: Vec<Frame>,
}

#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub function: String,
    /// As the runtime gives it; empty if it is unknown.
    pub file: String,
    pub line: Option<u32>,
    /// Set if it is in the user's own code.
    pub own: Option<Code>,
    /// True if it would be, but its file is newer than the program.
    pub is_stale: bool,
}

impl Stack {
    /// Returns its frames as text, innermost first.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.frames.iter().map(|Frame { function, file, line, own, .. }| match (own, line) {
            (Some(Code { file, line, .. }), _) => format!("{function} ({file}:{line})"),
            (None, Some(line)) => format!("{function} ({file}:{line})"),
            (None, None) => function.clone(),
        })
    }

    /// Returns the frames of the call that it makes. Those beyond an event loop of Python belong to no task: the line that
    /// has started the loop is on the stack of all of them.
    pub(crate) fn call(&self) -> &[Frame] {
        let is_loop = |frame: &Frame| {
            let name = frame.function.as_str();
            (frame.file.contains("/asyncio/")
                && ["run", "_run", "_run_once", "run_forever", "run_until_complete"]
                    .contains(&name))
                || frame.file.ends_with("/trio/_core/_run.py")
        };
        &self.frames[..self.frames.iter().position(is_loop).unwrap_or(self.frames.len())]
    }

    /// Returns the user's frames of its call, innermost first.
    pub(crate) fn own_code(&self) -> impl Iterator<Item = &Code> {
        self.call().iter().filter_map(|frame| frame.own.as_ref())
    }

    /// True if both are at the same lines of the user's code.
    pub(crate) fn is_at(&self, other: &Stack) -> bool {
        self.own_code().eq(other.own_code())
    }

    pub(crate) fn has_own_code(&self) -> bool {
        self.own_code().next().is_some()
    }
}

impl Frame {
    /// `place` is `FILE:LINE`, or only describes the code.
    fn new(function: &str, place: &str) -> Frame {
        let parts =
            place.rsplit_once(':').and_then(|(file, line)| Some((file, line.parse().ok()?)));
        let (file, line) = parts.map_or(("", None), |(file, line)| (file, Some(line)));
        Frame {
            function: function.to_owned(),
            file: file.to_owned(),
            line,
            own: None,
            is_stale: false,
        }
    }
}

/// What a line of a dump is.
enum Line<'d> {
    /// The beginning of a stack, with the kernel's thread if the runtime names it.
    Header(&'d str, Option<&'d DumpedThread>),
    Frame(Frame),
}

/// Returns the stacks that have a frame.
pub(crate) fn parse(dump: &StackDump) -> Vec<Stack> {
    let (runtime, text) = (dump.runtime, dump.text.as_deref().unwrap_or_default());
    let stack = |name: &str, is_caller, is_parked| Stack {
        name: name.to_owned(),
        runtime,
        is_caller,
        is_parked,
        frames: Vec::new(),
    };
    let mut stacks = Vec::from_iter((runtime == Runtime::Node).then(|| stack("call", true, false)));
    for (previous, line) in [""].into_iter().chain(text.lines()).zip(text.lines()) {
        let parsed = match runtime {
            Runtime::Python => python(line, &dump.threads),
            Runtime::Jvm => jvm(line, &dump.threads),
            Runtime::Go => go(previous, line),
            Runtime::Node => node(line),
            Runtime::Native => gdb(line, &dump.threads),
        };
        match (parsed, stacks.last_mut()) {
            (Some(Line::Header(name, thread)), _) => {
                let (is_caller, is_parked) =
                    thread.map_or((false, false), |thread| (thread.is_caller, thread.is_parked));
                stacks.push(stack(name, is_caller, is_parked));
            }
            (Some(Line::Frame(frame)), Some(stack)) if stack.frames.len() < MAX_FRAMES => {
                stack.frames.push(frame);
            }
            _ => {}
        }
    }
    if runtime == Runtime::Go && dump.threads.iter().any(|thread| thread.is_caller) {
        // Goroutine 0 is the thread's own stack, and precedes the goroutine that it runs.
        let running = stacks.iter_mut().find(|stack| stack.name != "goroutine 0");
        running.into_iter().for_each(|stack| stack.is_caller = true);
    }
    stacks.into_iter().filter(|stack| !stack.frames.is_empty()).take(MAX_THREADS).collect()
}

/// Parses `Thread 0x00007f5c (most recent call first):` and `  File "/app/billing.py", line 5 in charge`.
fn python<'d>(line: &'d str, threads: &'d [DumpedThread]) -> Option<Line<'d>> {
    if let Some(header) = line.strip_suffix(" (most recent call first):") {
        let address = header.split_once("hread 0x")?.1.split(' ').next()?;
        let address = u64::from_str_radix(address, 16).ok()?;
        let own = address..address.saturating_add(PTHREAD_BYTES);
        let thread = threads.iter().find(|thread| own.contains(&thread.tid_address));
        return Some(Line::Header(header.trim_start_matches("Current "), thread));
    }
    let (file, rest) = line.strip_prefix("  File \"")?.rsplit_once("\", line ")?;
    let (number, function) = rest.split_once(" in ")?;
    Some(Line::Frame(Frame::new(function, &format!("{file}:{number}"))))
}

/// Parses `"main" #1 prio=5 nid=0x65 runnable` and `\tat shop.Billing.charge(Billing.java:5)`. Since Java 19 `nid` is decimal.
fn jvm<'d>(line: &'d str, threads: &'d [DumpedThread]) -> Option<Line<'d>> {
    if let Some((name, details)) = line.strip_prefix('"').and_then(|rest| rest.rsplit_once('"')) {
        let id = details.split(' ').find_map(|word| match word.strip_prefix("nid=0x") {
            Some(digits) => i32::from_str_radix(digits, 16).ok(),
            None => word.strip_prefix("nid=")?.parse().ok(),
        });
        return Some(Line::Header(name, threads.iter().find(|thread| Some(thread.id) == id)));
    }
    let (function, place) = line.strip_prefix("\tat ")?.strip_suffix(')')?.split_once('(')?;
    // A module precedes the file: `java.base@17.0.15/Thread.java:840`.
    Some(Line::Frame(Frame::new(function, place.rsplit('/').next()?)))
}

/// Parses `goroutine 1 [select]:`, and `main.charge(0xc0)` with the next line `\t/app/main.go:5 +0x1d`.
fn go<'d>(previous: &str, line: &'d str) -> Option<Line<'d>> {
    if let Some(rest) = line.strip_prefix("goroutine ").filter(|rest| rest.ends_with("]:")) {
        return Some(Line::Header(&line[..line.len() - rest.len() + rest.find(' ')?], None));
    }
    // The statement that has started a goroutine is no caller.
    let call = Some(previous).filter(|previous| !previous.starts_with("created by "))?;
    let place = line.strip_prefix('\t')?.split(" +0x").next()?.split(" fp=0x").next()?;
    Some(Line::Frame(Frame::new(call.rsplit_once('(')?.0, place)))
}

/// Parses `    at async charge (/app/billing.js:5:11)` and `    at file:///app/billing.mjs:5:11`.
fn node(line: &str) -> Option<Line<'_>> {
    let frame = line.strip_prefix("    at ")?.trim_start_matches("async ");
    let named = frame.strip_suffix(')').and_then(|frame| frame.split_once(" ("));
    let (function, place) = named.unwrap_or(("<anonymous>", frame));
    let without_column = place.rsplit_once(':').map_or(place, |(place, _)| place);
    Some(Line::Frame(Frame::new(function, without_column.trim_start_matches("file://"))))
}

/// Parses `Thread 1 (LWP 4711 "billing"):` and `#2  charge (order=...) at /app/billing.c:5`.
fn gdb<'d>(line: &'d str, threads: &'d [DumpedThread]) -> Option<Line<'d>> {
    if line.starts_with("Thread ") {
        let id = line.split_once("LWP ").or(line.split_once("process "))?.1;
        let id: i32 =
            id.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()?;
        let name = line.split('"').nth(1).unwrap_or("thread");
        return Some(Line::Header(name, threads.iter().find(|thread| thread.host_id == id)));
    }
    let frame = line.strip_prefix('#')?.split_once(' ')?.1.trim_start();
    let (call, place) = frame.rsplit_once(") at ").unwrap_or((frame, ""));
    Some(Line::Frame(Frame::new(call.rsplit_once(" (").map_or(call, |(name, _)| name), place)))
}

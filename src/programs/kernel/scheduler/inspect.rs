//! Asks the runtimes of a program for the stacks of their threads. The program never continues after that.
//!
//! | runtime | how |
//! |---|---|
//! | JVM | `SIGQUIT` prints a thread dump |
//! | Go | a fatal signal prints all goroutines, beginning with that of the thread which takes it |
//! | Python | a thread is made to call `Py_FatalError`, which prints all tracebacks |
//! | Node.js | nothing: the stack of an asynchronous call is gone when its request is written |
//! | any other | gdb(1) unwinds the stopped process |
//!
//! The simulation stands still meanwhile. Only the threads that a runtime needs get a turn, so the others stay where they are.

use std::{path::PathBuf, process::Stdio};

use retrial_trap::{Module, Pid};

use super::Scheduler;
use crate::{
    DumpedThread, Runtime, StackDump,
    abi::signal::Siginfo,
    errno::Errno,
    host_command,
    limits::Stop,
    routing,
    sandbox::Sandbox,
    signals::bit,
    tasks::{Thread, ThreadState},
    wait::On,
};

/// The most processes that are asked.
const MAX_PROCESSES: usize = 8;

/// The limits on the turns and on the virtual nanoseconds that a runtime gets. Both Go and the JVM sleep while they wait for
/// their other threads.
const MAX_TURNS: u32 = 200_000;
const MAX_TIME: u64 = 200_000_000;

/// The last line of a JVM's threads.
const END_OF_JVM_DUMP: &[u8] = b"JNI global ref";

/// Go programs often catch `SIGQUIT`, and none catches this.
const GO_SIGNAL: i32 = libc::SIGSTKFLT;

/// The limit in real seconds for gdb, and the exit code of timeout(1) if a command is missing.
const GDB_SECONDS: &str = "60";
const NOT_FOUND: i32 = 127;

/// A runtime, with what is needed to ask it.
#[derive(Clone, Copy)]
enum Probe {
    Python { fatal_error: u64 },
    Other(Runtime),
}

impl Probe {
    fn of(process: Pid) -> Probe {
        let executable = Module::executable(process);
        let export = |library: &str, symbol: &str| {
            let own = executable.as_ref().and_then(|module| module.export(symbol));
            own.or_else(|| Module::library(process, library)?.export(symbol))
        };
        if executable.as_ref().is_some_and(|module| module.has_section(".go.buildinfo")) {
            Probe::Other(Runtime::Go)
        } else if let Some(fatal_error) = export("libpython3.", "Py_FatalError") {
            Probe::Python { fatal_error }
        } else if export("libjvm.", "JNI_CreateJavaVM").is_some() {
            Probe::Other(Runtime::Jvm)
        } else if export("libnode.", "node_module_register").is_some() {
            Probe::Other(Runtime::Node)
        } else {
            Probe::Other(Runtime::Native)
        }
    }
}

impl Scheduler {
    /// Returns the stacks of the process of `caller`, a host's thread id, or else of all processes.
    pub(super) fn inspect(&mut self, caller: Option<Pid>) -> Vec<StackDump> {
        let tasks = &self.kernel.tasks;
        let has_caller = |process| {
            tasks
                .threads
                .iter()
                .any(|thread| thread.process == process && Some(thread.id) == caller)
        };
        let has_child = |process| tasks.processes.iter().any(|child| child.parent == Some(process));
        let processes = tasks.processes.iter().filter(|process| !process.is_zombie);
        let probes: Vec<_> = processes
            .filter(|process| caller.is_none() || has_caller(process.id))
            .take(MAX_PROCESSES)
            .map(|process| (process.id, Probe::of(process.id)))
            // A start script only waits for its child.
            .filter(|(process, probe)| {
                let is_script =
                    matches!(probe, Probe::Other(Runtime::Native)) && has_child(*process);
                caller.is_some() || !is_script
            })
            .collect();
        probes.into_iter().map(|(process, probe)| self.dump(process, probe, caller)).collect()
    }

    fn dump(&mut self, process: Pid, probe: Probe, caller: Option<Pid>) -> StackDump {
        let own = self.kernel.tasks.threads.iter().filter(|thread| thread.process == process);
        let mut threads: Vec<_> = own.map(|thread| describe(thread, caller)).collect();
        let link = PathBuf::from(format!("/proc/{process}/exe"));
        let executable = self.kernel.sandbox.path_of(&link).unwrap_or_default();
        let (runtime, text) = match probe {
            Probe::Python { fatal_error } => {
                (Runtime::Python, self.ask_python(process, caller, fatal_error))
            }
            Probe::Other(Runtime::Jvm) => (Runtime::Jvm, self.ask_jvm(process, caller)),
            Probe::Other(Runtime::Go) => {
                // A thread of a C library blocks all signals, and has no goroutine.
                let taker = self.thread_of(process, caller).filter(|index| {
                    routing::mask_of(&mut self.kernel.tasks, *index) & bit(GO_SIGNAL) == 0
                });
                threads.iter_mut().for_each(|thread| thread.is_caller &= taker.is_some());
                (Runtime::Go, self.ask_go(process, taker.or(self.thread_of(process, None))))
            }
            Probe::Other(Runtime::Node) => (Runtime::Node, Ok(String::new())),
            Probe::Other(runtime) => (runtime, self.ask_gdb(process)),
        };
        let text = text.map_err(|stop| match stop {
            Stop::Limit(why) => why,
            Stop::Host(Errno(error)) => std::io::Error::from_raw_os_error(error).to_string(),
        });
        StackDump {
            runtime,
            text,
            executable,
            threads,
            directories: Sandbox::project_directories(),
        }
    }

    /// Returns the index of this thread of a process, or else of its oldest.
    fn thread_of(&self, process: Pid, id: Option<Pid>) -> Option<usize> {
        let mut threads = self.kernel.tasks.threads.iter();
        threads.position(|thread| thread.process == process && id.is_none_or(|id| thread.id == id))
    }

    fn ask_python(
        &mut self,
        process: Pid,
        caller: Option<Pid>,
        fatal_error: u64,
    ) -> Result<String, Stop> {
        let index = self.thread_of(process, caller).ok_or(Errno(libc::ESRCH))?;
        let kernel = &mut self.kernel;
        let thread = &mut kernel.tasks.threads[index];
        let (ThreadState::Blocked(call, _) | ThreadState::Runnable(call, _)) = thread.state else {
            return Err(Errno(libc::EBUSY).into());
        };
        let id = thread.id;
        kernel.supervisor.set_free_calls(0);
        kernel.supervisor.hold(&call, process, Some(-i64::from(libc::EINTR)))?.call(fatal_error)?;
        (thread.state, kernel.tasks.current) = (ThreadState::Running, index);
        self.collect_output(|thread| thread.id == id, None)
    }

    fn ask_go(&mut self, process: Pid, taker: Option<usize>) -> Result<String, Stop> {
        let id = self.kernel.tasks.threads[taker.ok_or(Errno(libc::ESRCH))?].id;
        self.kernel.tasks.send_signal(process, Some(id), Siginfo::of_kernel(GO_SIGNAL))?;
        self.collect_output(|thread| thread.id == id, None)
    }

    /// A thread in native code counts as being at a safepoint, so those that do I/O need no turn.
    fn ask_jvm(&mut self, process: Pid, caller: Option<Pid>) -> Result<String, Stop> {
        self.kernel.tasks.signal_process(process, libc::SIGQUIT)?;
        let does_io = |thread: &Thread| matches!(&thread.state, ThreadState::Blocked(_, wait) if matches!(wait.on, On::Io));
        let may_run = |thread: &Thread| {
            thread.process == process && Some(thread.id) != caller && !does_io(thread)
        };
        self.collect_output(may_run, Some(END_OF_JVM_DUMP))
    }

    /// Runs some threads until they have printed `end`, or can do nothing more. Returns what they have printed.
    fn collect_output(
        &mut self,
        may_run: impl Fn(&Thread) -> bool,
        end: Option<&[u8]>,
    ) -> Result<String, Stop> {
        for thread in &mut self.kernel.tasks.threads {
            thread.is_stopped = !may_run(thread);
        }
        self.kernel.reporter.captured = Some(Vec::new());
        let (limit, mut searched) = (self.kernel.clock.now + MAX_TIME, 0_usize);
        for _ in 0..MAX_TURNS {
            self.wait_until_stopped()?;
            if self.exit.is_some() {
                break;
            }
            self.handle_new_calls();
            let printed = self.kernel.reporter.captured.as_deref().unwrap_or_default();
            let has_ended = end.is_some_and(|end| {
                let new = &printed[searched.saturating_sub(end.len())..];
                new.windows(end.len()).any(|window| window == end)
            });
            searched = printed.len();
            if has_ended || self.kernel.reporter.excess().is_some() {
                break;
            }
            self.retry_blocked_calls();
            if self.kernel.route_signals() {
                continue;
            }
            match (self.pick_runnable(), self.kernel.next_deadline()) {
                (Some(thread), _) => self.resume(thread)?,
                (None, Some(deadline))
                    if (self.kernel.clock.now + 1..limit).contains(&deadline) =>
                {
                    self.kernel.clock.now = deadline;
                }
                (None, _) => break,
            }
        }
        let printed = self.kernel.reporter.captured.replace(Vec::new()).unwrap_or_default();
        Ok(String::from_utf8_lossy(&printed).into_owned())
    }

    fn ask_gdb(&mut self, process: Pid) -> Result<String, Stop> {
        for thread in self.kernel.tasks.threads.iter_mut().filter(|one| one.process == process) {
            thread.is_stopped = true;
            if let ThreadState::Blocked(call, _) | ThreadState::Runnable(call, _) = &thread.state {
                self.kernel.supervisor.suspend(call, process)?;
            }
        }
        // The program's files are not trusted, so gdb loads no script from them.
        let settings = [
            "auto-load off",
            "debuginfod enabled off",
            &format!("sysroot /proc/{process}/root"),
            "filename-display absolute",
            "print frame-arguments none",
            "print address off",
            "width 0",
        ];
        let output = host_command("timeout")
            .args(["-s", "KILL", GDB_SECONDS, "gdb", "-nx", "-batch"])
            .args(settings.iter().flat_map(|setting| ["-iex".into(), format!("set {setting}")]))
            .args(["-ex", "thread apply all backtrace 200", &format!("/proc/{process}/exe")])
            .args(["-p", &process.to_string()])
            .stdin(Stdio::null())
            .output()?;
        match output.status.code() {
            Some(NOT_FOUND) => Err(Stop::Limit("the stacks of native code need gdb".into())),
            _ => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        }
    }
}

fn describe(thread: &Thread, caller: Option<Pid>) -> DumpedThread {
    DumpedThread {
        id: thread.virtual_tid,
        host_id: thread.id,
        tid_address: thread.clear_child_tid.address(),
        is_caller: Some(thread.id) == caller,
        is_parked: matches!(
            &thread.state,
            ThreadState::Blocked(call, _) | ThreadState::Runnable(call, _)
                if i64::from(call.number) == libc::SYS_futex
        ),
    }
}

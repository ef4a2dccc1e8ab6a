//! Recognises a program that can never continue by itself, which would otherwise look idle.

use syscalls::Sysno;

use crate::{
    abi::arguments::Fd,
    objects::{Object, Objects},
    tasks::{Tasks, Thread, ThreadState},
    wait::On,
};

/// The most threads that a message names.
const MAX_NAMED: usize = 8;

#[derive(Default)]
pub(crate) struct Deadlocks {
    /// The CPU time of all threads. It changes whenever one has run, so that one deadlock is reported once.
    reported_at: Option<u64>,
}

impl Deadlocks {
    /// Returns a message if no thread can run again unless a signal comes from outside. Called when all threads are
    /// blocked or stopped, and nothing has a deadline.
    ///
    /// The program is left as it is: one that waits for ever on purpose, until it is shut down, looks the same.
    pub fn check(&mut self, tasks: &Tasks, objects: &Objects) -> Option<String> {
        let waits = tasks.threads.iter().map(|thread| endless_wait(thread, tasks, objects));
        let waits: Vec<_> = waits.collect::<Option<_>>()?;
        let busy_time = tasks.threads.iter().map(|thread| thread.cpu_time).sum();
        if self.reported_at.replace(busy_time) == Some(busy_time) {
            return None;
        }
        let named = tasks.threads.iter().zip(&waits).take(MAX_NAMED);
        let mut named: Vec<_> =
            named.map(|(thread, wait)| format!("thread {} {wait}", thread.virtual_tid)).collect();
        if waits.len() > MAX_NAMED {
            named.push(format!("and {} more", waits.len() - MAX_NAMED));
        }
        let what = if tasks.threads.iter().any(|thread| thread.is_stopped) {
            "is stopped by a signal, and nothing can continue it"
        } else {
            "is deadlocked, or waits for ever on purpose"
        };
        Some(format!("{what} ({})", named.join(", ")))
    }
}

/// Describes a thread's wait; `None` unless only another thread of the program can end it.
fn endless_wait(thread: &Thread, tasks: &Tasks, objects: &Objects) -> Option<&'static str> {
    let (call, wait) = match &thread.state {
        _ if thread.is_stopped => return Some("is stopped"),
        ThreadState::Vforked(..) => return Some("waits for a child"),
        ThreadState::Blocked(call, wait) => (call, wait),
        _ => return None,
    };
    match wait.on {
        On::Futex(_) => Some("waits for a lock or condition"),
        On::Child => Some("waits for a child"),
        On::Io => {
            let transfers = [Sysno::read, Sysno::readv, Sysno::write, Sysno::writev];
            transfers.iter().find(|it| it.id() as u32 == call.number)?;
            let process = tasks.processes.iter().find(|one| one.id == thread.process)?;
            let object = process.descriptors.get(Fd(call.arguments[0] as i32))?.object;
            match objects[object].object {
                Object::Pipe(_) => Some("waits for a pipe"),
                Object::Eventfd(_) => Some("waits for an eventfd"),
                _ => None,
            }
        }
        _ => None,
    }
}

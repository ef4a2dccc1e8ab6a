//! Recognises a program that can never continue by itself, which would otherwise look idle.

use syscalls::Sysno;

use crate::{abi::arguments::Fd, kernel::Kernel, objects::Object, tasks::ThreadState, wait::On};

/// The most threads that a message names.
const MAX_NAMED: usize = 8;

impl Kernel {
    /// Tells the observer if no thread can run again unless a signal comes from outside. Called when all threads are
    /// blocked or stopped, and nothing has a deadline.
    ///
    /// The program is left as it is: one that waits for ever on purpose, until it is shut down, looks the same.
    pub fn check_deadlock(&mut self) {
        let waits: Option<Vec<_>> =
            (0..self.tasks.threads.len()).map(|at| self.endless_wait(at)).collect();
        let Some(waits) = waits.filter(|_| self.deadlocked_at != Some(self.busy_time())) else {
            return;
        };
        self.deadlocked_at = Some(self.busy_time());
        let named = self.tasks.threads.iter().zip(&waits).take(MAX_NAMED);
        let mut named: Vec<_> =
            named.map(|(thread, wait)| format!("thread {} {wait}", thread.virtual_tid)).collect();
        if waits.len() > MAX_NAMED {
            named.push(format!("and {} more", waits.len() - MAX_NAMED));
        }
        let what = if self.tasks.threads.iter().any(|thread| thread.is_stopped) {
            "is stopped by a signal, and nothing can continue it"
        } else {
            "is deadlocked, or waits for ever on purpose"
        };
        self.observer.on_deadlock(&format!("{what} ({})", named.join(", ")));
    }

    /// Changes whenever a thread has run, so that one deadlock is reported once.
    fn busy_time(&self) -> u64 {
        self.tasks.threads.iter().map(|thread| thread.cpu_time).sum()
    }

    /// Describes a thread's wait; `None` unless only another thread of the program can end it.
    fn endless_wait(&mut self, index: usize) -> Option<&'static str> {
        let thread = &self.tasks.threads[index];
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
                let process = self.tasks.processes.iter().find(|one| one.id == thread.process)?;
                let object = process.descriptors.get(Fd(call.arguments[0] as i32))?.object;
                match self.objects[object].object {
                    Object::Pipe(_) => Some("waits for a pipe"),
                    Object::Eventfd(_) => Some("waits for an eventfd"),
                    _ => None,
                }
            }
            _ => None,
        }
    }
}

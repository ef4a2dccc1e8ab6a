//! Signals (signal(7)): what is pending, which thread takes it, and what it does to a process.
//!
//! Pending signals are state of this crate, and the host has none. [`Kernel::send_signal`] only queues a signal. Before
//! each turn, [`Kernel::route_signals`] discards, stops, kills, or interrupts the blocked call of a thread that has a
//! handler to run. The host learns of a signal only in `delivery`, when that thread is resumed.
//!
//! Actions are recorded from rt_sigaction(2). Masks stay with the host, which changes them around handlers, and are
//! read from it only while a signal is pending.

mod calls;
mod delivery;
mod faults;
mod info;

use retrial_trap::{ExitStatus, Pid};

use crate::{abi::process::Change, errno::Errno, kernel::Kernel};

pub(crate) use self::{
    delivery::Mask,
    info::{Siginfo, USER},
};

/// The highest signal number.
const MAX_SIGNAL: i32 = 64;

/// The kernel's `SIGRTMIN`. From this number on, a signal that is already pending is queued again.
const FIRST_REAL_TIME: i32 = 32;

/// The most signals that a process can have pending (`RLIMIT_SIGPENDING`). Beyond it, real-time signals get `EAGAIN`.
const MAX_PENDING: usize = 1024;

/// The signals that no mask blocks and no handler catches.
const UNCATCHABLE: u64 = bit(libc::SIGKILL) | bit(libc::SIGSTOP);

/// The signals whose default action is to stop the process, and to do nothing.
const STOPPING: u64 =
    bit(libc::SIGSTOP) | bit(libc::SIGTSTP) | bit(libc::SIGTTIN) | bit(libc::SIGTTOU);
const HARMLESS: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);

/// Returns a signal's bit in a `sigset_t`.
const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Checks a signal number; `None` for 0, which only tests whether its target exists.
pub(crate) fn number(argument: u64) -> Result<Option<i32>, Errno> {
    match argument as i32 {
        0 => Ok(None),
        signal @ 1..=MAX_SIGNAL => Ok(Some(signal)),
        _ => Err(Errno(libc::EINVAL)),
    }
}

/// What a signal does when a thread takes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Effect {
    Handler,
    Nothing,
    Stop,
    Kill,
}

/// The actions of a process (sigaction(2)), as sets of signals.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Actions {
    pub caught: u64,
    pub ignored: u64,
    /// `SA_RESETHAND`.
    caught_once: u64,
    /// The `sa_flags` of `SIGCHLD`.
    child_flags: i32,
    /// The `struct sigaction` of `SIGSEGV`; see `faults`.
    on_fault: [u64; 4],
}

impl Actions {
    fn effect(&self, signal: i32) -> Effect {
        let has = |set: u64| set & bit(signal) != 0;
        if has(self.caught) {
            Effect::Handler
        } else if has(self.ignored | HARMLESS) {
            Effect::Nothing
        } else if has(STOPPING) {
            Effect::Stop
        } else {
            Effect::Kill
        }
    }

    /// execve(2) resets handlers, and leaves ignored signals ignored.
    pub fn on_exec(&mut self) {
        let on_fault = [u64::from(self.ignored & bit(libc::SIGSEGV) != 0), 0, 0, 0];
        *self = Actions { ignored: self.ignored, on_fault, ..Actions::default() };
    }

    /// True if the process is sent no signal for this change of a child.
    pub fn is_deaf_to(&self, change: Change) -> bool {
        let is_exit = matches!(change, Change::Exited(_));
        self.ignored & bit(libc::SIGCHLD) != 0
            || !is_exit && self.child_flags & libc::SA_NOCLDSTOP != 0
    }

    /// True if the process's children leave no zombies.
    pub fn discards_zombies(&self) -> bool {
        self.ignored & bit(libc::SIGCHLD) != 0 || self.child_flags & libc::SA_NOCLDWAIT != 0
    }
}

#[derive(Clone, Copy, Debug)]
struct Pending {
    info: Siginfo,
    /// The thread that it is directed at; `None` for the whole process.
    thread: Option<Pid>,
}

impl Pending {
    fn is_for(&self, thread: Pid) -> bool {
        self.thread.is_none_or(|target| target == thread)
    }
}

/// The signal state of a process.
#[derive(Default, Debug)]
pub(crate) struct Signals {
    pub actions: Actions,
    /// In the order in which they were sent.
    pending: Vec<Pending>,
    /// The number of signals that have been queued, for edge-triggered epoll on a signalfd.
    queued: u64,
}

impl Signals {
    /// Returns the state of a new child.
    pub fn inherited(&self) -> Self {
        Signals { actions: self.actions, ..Signals::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns the set of signals that are pending for a thread or its process.
    fn pending_for(&self, thread: Pid) -> u64 {
        let own = self.pending.iter().filter(|pending| pending.is_for(thread));
        own.fold(0, |set, pending| set | bit(pending.info.signal))
    }

    /// Returns the place of the signal of `set` that a thread takes first: its own before those of its process, and
    /// then the lowest number.
    fn first_for(&self, thread: Pid, set: u64) -> Option<usize> {
        let all = self.pending.iter().enumerate();
        let own = all.filter(|(_, one)| one.is_for(thread) && set & bit(one.info.signal) != 0);
        own.min_by_key(|(_, one)| (one.thread.is_none(), one.info.signal)).map(|(place, _)| place)
    }

    fn discard(&mut self, set: u64) {
        self.pending.retain(|pending| set & bit(pending.info.signal) == 0);
    }

    /// Discards the signals that are directed at a thread, or readdresses them if it has a new id.
    pub fn on_thread_gone(&mut self, thread: Pid, new_id: Option<Pid>) {
        self.pending.retain(|pending| pending.thread != Some(thread) || new_id.is_some());
        for pending in self.pending.iter_mut().filter(|pending| pending.thread == Some(thread)) {
            pending.thread = new_id;
        }
    }

    /// Returns the pending signal of a POSIX timer.
    pub fn of_timer(&mut self, timer: i32) -> Option<&mut Siginfo> {
        let mut infos = self.pending.iter_mut().map(|pending| &mut pending.info);
        infos.find(|info| info.timer() == Some(timer))
    }

    /// Discards the pending signal of a POSIX timer.
    pub fn discard_of_timer(&mut self, timer: i32) {
        self.pending.retain(|pending| pending.info.timer() != Some(timer));
    }
}

impl Kernel {
    /// Queues a signal for a process, or for one of its threads. A zombie ignores it.
    pub fn send_signal(
        &mut self,
        process: Pid,
        thread: Option<Pid>,
        info: Siginfo,
    ) -> Result<(), Errno> {
        let signal = info.signal;
        if signal == libc::SIGCONT {
            self.continue_process(process);
        }
        let target = self.tasks.find_process(process).filter(|target| !target.is_zombie);
        let Some(signals) = target.map(|target| &mut target.signals) else { return Ok(()) };
        if signal == libc::SIGCONT {
            signals.discard(STOPPING);
        } else if STOPPING & bit(signal) != 0 {
            signals.discard(bit(libc::SIGCONT));
        }
        let mut pending = signals.pending.iter();
        if signal < FIRST_REAL_TIME {
            if pending.any(|one| one.info.signal == signal && one.thread == thread) {
                return Ok(());
            }
        } else if pending.len() >= MAX_PENDING {
            return Err(Errno(libc::EAGAIN));
        }
        signals.pending.push(Pending { info, thread });
        signals.queued += 1;
        // For sigtimedwait(2) and signalfd(2).
        self.tasks.needs_retry = true;
        Ok(())
    }

    /// Sends a signal to the calling thread, as the kernel does with `SIGPIPE`.
    pub fn signal_caller(&mut self, signal: i32) -> Result<(), Errno> {
        let info = Siginfo::sent(signal, libc::SI_USER, self.process().virtual_pid);
        self.send_signal(self.thread().process, Some(self.thread().id), info)
    }

    /// Sends a process a signal from outside of its machine, as kill(1) does to a container.
    pub fn signal_process(&mut self, process: Pid, signal: i32) -> Result<(), Errno> {
        self.send_signal(process, None, Siginfo::sent(signal, libc::SI_USER, 0))
    }

    /// Removes and returns the first signal of `set` that is pending for the current thread.
    fn take_signal(&mut self, set: u64) -> Option<Siginfo> {
        let thread = self.thread().id;
        let process = self.process_mut();
        let place = process.signals.first_for(thread, set)?;
        let info = process.signals.pending.remove(place).info;
        process.timers.on_taken(&info);
        Some(info)
    }

    /// Acts on the pending signals that a thread can take. Returns true if it has stopped a process, or has killed one,
    /// whose exit must be awaited before anything else happens.
    pub fn route_signals(&mut self) -> bool {
        (0..self.tasks.processes.len()).any(|index| self.route_signals_of(index))
    }

    fn route_signals_of(&mut self, index: usize) -> bool {
        let process = &self.tasks.processes[index];
        let id = process.id;
        if process.signals.pending.iter().any(|pending| pending.info.signal == libc::SIGKILL) {
            self.kill_process(id, ExitStatus::Signal(libc::SIGKILL));
            return true;
        }
        if process.signals.is_empty() || process.family.is_stopped {
            return false;
        }
        let mut place = 0;
        while let Some(pending) = self.tasks.processes[index].signals.pending.get(place).copied() {
            place += 1;
            let signal = pending.info.signal;
            let Some(taker) = self.taker(id, pending.thread, signal) else { continue };
            let effect = self.tasks.processes[index].signals.actions.effect(signal);
            if effect == Effect::Handler {
                self.interrupt(taker);
                continue;
            }
            place -= 1;
            self.tasks.processes[index].signals.pending.remove(place);
            match effect {
                Effect::Kill => self.kill_process(id, ExitStatus::Signal(signal)),
                // No shell would continue an orphaned group, so only `SIGSTOP` stops it (POSIX, "Signal Actions").
                Effect::Stop
                    if signal == libc::SIGSTOP
                        || !self.tasks.is_orphaned(self.tasks.processes[index].family.group) =>
                {
                    self.stop_process(id, signal)
                }
                _ => continue,
            }
            return true;
        }
        false
    }

    /// Returns the index of the thread that takes a signal: the oldest that it may go to and that does not block it.
    fn taker(&mut self, process: Pid, target: Option<Pid>, signal: i32) -> Option<usize> {
        (0..self.tasks.threads.len()).find(|index| {
            let thread = &self.tasks.threads[*index];
            thread.process == process
                && target.is_none_or(|target| target == thread.id)
                && self.mask_of(*index) & bit(signal) == 0
        })
    }
}

//! Signals (signal(7)): what is pending, and what it does to a process.
//!
//! Pending signals are state of this crate, and the host has none. Sending only queues a signal. Before
//! each turn, [`crate::routing`] discards, stops, kills, or interrupts the blocked call of a thread that has a
//! handler to run. The host learns of a signal only when that thread is resumed.
//!
//! Actions are recorded from rt_sigaction(2). Masks stay with the host, which changes them around handlers, and are
//! read from it only while a signal is pending.

use retrial_trap::{HAS_VIRTUAL_TSC, Pid};

use crate::{
    abi::{
        process::Change,
        signal::{Sigaction, Siginfo},
    },
    errno::Errno,
};

/// The highest signal number.
pub(crate) const MAX_SIGNAL: i32 = 64;

/// The kernel's `SIGRTMIN`. From this number on, a signal that is already pending is queued again.
const FIRST_REAL_TIME: i32 = 32;

/// The most signals that a process can have pending (`RLIMIT_SIGPENDING`). Beyond it, real-time signals get `EAGAIN`.
const MAX_PENDING: usize = 1024;

/// The signals that no mask blocks and no handler catches.
pub(crate) const UNCATCHABLE: u64 = bit(libc::SIGKILL) | bit(libc::SIGSTOP);

/// The signals that the host's mask never has.
///
/// `SIGSEGV` is kept for the virtual time stamp counter, whose handler in `trap` must always receive it.
/// The program's own action is therefore only recorded, and that handler carries it out. The signal cannot be blocked,
/// which changes little: Linux kills a process that faults while it is.
pub(crate) const RESERVED: u64 = if HAS_VIRTUAL_TSC { bit(libc::SIGSEGV) } else { 0 };

/// The signals whose default action is to stop the process, and to do nothing.
const STOPPING: u64 =
    bit(libc::SIGSTOP) | bit(libc::SIGTSTP) | bit(libc::SIGTTIN) | bit(libc::SIGTTOU);
const HARMLESS: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);

/// Returns a signal's bit in a `sigset_t`.
pub(crate) const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Checks a signal number; `None` for 0, which only tests whether its target exists.
pub(crate) fn number(argument: i32) -> Result<Option<i32>, Errno> {
    match argument {
        0 => Ok(None),
        signal @ 1..=MAX_SIGNAL => Ok(Some(signal)),
        _ => Err(Errno(libc::EINVAL)),
    }
}

/// What a signal does when a thread takes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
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
    /// The action of `SIGSEGV`; see [`RESERVED`].
    on_fault: Sigaction,
}

impl Actions {
    pub fn effect(&self, signal: i32) -> Effect {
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

    /// Returns the effect of a signal that is being delivered, and applies `SA_RESETHAND`.
    pub fn on_delivery(&mut self, signal: i32) -> Effect {
        let effect = self.effect(signal);
        self.caught &= !(self.caught_once & bit(signal));
        effect
    }

    /// Returns the action of `SIGSEGV`, and sets any new one. With `is_fault`, the caller is about to carry it out.
    pub fn exchange_on_fault(&mut self, new: Option<Sigaction>, is_fault: bool) -> Sigaction {
        let old = self.on_fault;
        self.on_fault = new.unwrap_or(old);
        if is_fault && old.sa_flags as i32 & libc::SA_RESETHAND != 0 {
            self.on_fault.sa_handler = libc::SIG_DFL;
            self.caught &= !RESERVED;
        }
        old
    }

    /// execve(2) resets handlers, and leaves ignored signals ignored.
    pub fn on_exec(&mut self) {
        let is_ignored = self.ignored & bit(libc::SIGSEGV) != 0;
        let sa_handler = if is_ignored { libc::SIG_IGN } else { libc::SIG_DFL };
        let on_fault = Sigaction { sa_handler, ..Sigaction::default() };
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
pub(crate) struct Pending {
    pub info: Siginfo,
    /// The thread that it is directed at; `None` for the whole process.
    pub thread: Option<Pid>,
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

    pub fn pending(&self) -> &[Pending] {
        &self.pending
    }

    pub fn queued(&self) -> u64 {
        self.queued
    }

    pub fn set_action(&mut self, signal: i32, action: Sigaction) {
        let (handler, flags) = (action.sa_handler, action.sa_flags as i32);
        let actions = &mut self.actions;
        for (set, has) in [
            (&mut actions.caught, handler > libc::SIG_IGN),
            (&mut actions.ignored, handler == libc::SIG_IGN),
            (&mut actions.caught_once, flags & libc::SA_RESETHAND != 0),
        ] {
            *set = *set & !bit(signal) | if has { bit(signal) } else { 0 };
        }
        if signal == libc::SIGCHLD {
            actions.child_flags = flags;
        }
        if actions.effect(signal) == Effect::Nothing {
            self.discard(bit(signal));
        }
    }

    /// Queues a signal for the process, or for one of its threads. Returns false if it merges with a pending one.
    pub fn queue(&mut self, thread: Option<Pid>, info: Siginfo) -> Result<bool, Errno> {
        let signal = info.signal;
        if signal == libc::SIGCONT {
            self.discard(STOPPING);
        } else if STOPPING & bit(signal) != 0 {
            self.discard(bit(libc::SIGCONT));
        }
        let mut pending = self.pending.iter();
        if signal < FIRST_REAL_TIME {
            if pending.any(|one| one.info.signal == signal && one.thread == thread) {
                return Ok(false);
            }
        } else if pending.len() >= MAX_PENDING {
            return Err(Errno(libc::EAGAIN));
        }
        self.pending.push(Pending { info, thread });
        self.queued += 1;
        Ok(true)
    }

    /// Removes the signal at this place of [`Self::pending`].
    pub fn remove(&mut self, place: usize) -> Siginfo {
        self.pending.remove(place).info
    }

    /// Returns the set of signals that are pending for a thread or its process.
    pub fn pending_for(&self, thread: Pid) -> u64 {
        let own = self.pending.iter().filter(|pending| pending.is_for(thread));
        own.fold(0, |set, pending| set | bit(pending.info.signal))
    }

    /// Returns the place of the signal of `set` that a thread takes first: its own before those of its process, and
    /// then the lowest number.
    pub fn first_for(&self, thread: Pid, set: u64) -> Option<usize> {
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

/// What is known of a thread's signal mask without asking the host.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Mask {
    pub now: Option<u64>,
    /// The mask that the return from the running handler restores.
    pub after_handler: Option<u64>,
}

impl Mask {
    pub fn on_handler_return(&mut self) {
        self.now = self.after_handler.take();
    }
}

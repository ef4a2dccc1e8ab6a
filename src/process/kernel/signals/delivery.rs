//! How a signal reaches its handler: the masks of threads, interrupted calls, and the delivery itself.

use retrial_trap::{Pid, Syscall};
use syscalls::Sysno;

use super::{Effect, MAX_SIGNAL, Siginfo, UNCATCHABLE, bit, faults::RESERVED};
use crate::{
    abi::time::SECOND,
    errno::Errno,
    files,
    kernel::Kernel,
    tasks::ThreadState,
    wait::{On, Outcome, Wait},
};

/// Results that are internal to Linux. Both restart the call if no handler runs. If one does, the call fails with
/// `EINTR`, unless it is the first and the handler has `SA_RESTART`.
const ERESTARTSYS: i64 = -512;
const ERESTARTNOHAND: i64 = -514;

/// Restarts the call in any case.
const ERESTARTNOINTR: i64 = -513;

/// What is known of a thread's signal mask without asking the host.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Mask {
    now: Option<u64>,
    /// The mask that the return from the running handler restores.
    after_handler: Option<u64>,
}

impl Mask {
    pub(super) fn on_handler_return(&mut self) {
        self.now = self.after_handler.take();
    }
}

fn name(call: &Syscall) -> Option<Sysno> {
    Sysno::new(call.number as usize)
}

/// Returns the result of a blocked call that a handler interrupts; `None` for an unknown one. The cases are
/// those of signal(7), "Interruption of system calls and library functions by signal handlers".
fn interrupted_result(call: &Syscall, wait: &Wait) -> Option<i64> {
    Some(match name(call)? {
        // A transfer that has begun returns its length so far.
        _ if matches!(wait.on, On::Io) && wait.timeout_result > 0 => wait.timeout_result,
        _ if matches!(wait.on, On::Futex(futex) if futex.awaits_ownership()) => ERESTARTNOINTR,
        // Sleeps, and waits on a futex or socket with a timeout.
        _ if wait.deadline.is_some() || matches!(wait.on, On::Signal) => ERESTARTNOHAND,
        Sysno::ppoll | Sysno::pselect6 | Sysno::epoll_pwait | Sysno::epoll_pwait2 => ERESTARTNOHAND,
        Sysno::msgrcv | Sysno::msgsnd | Sysno::semop | Sysno::semtimedop => ERESTARTNOHAND,
        #[cfg(target_arch = "x86_64")]
        Sysno::poll | Sysno::select | Sysno::epoll_wait => ERESTARTNOHAND,
        _ => ERESTARTSYS,
    })
}

/// True for the calls that, if no descriptor is ready, look for signals even when their timeout is zero.
fn polls_signals(call: &Syscall) -> bool {
    matches!(name(call), Some(Sysno::ppoll | Sysno::pselect6))
}

impl Kernel {
    /// Returns the signals that a thread does not take now.
    pub(super) fn mask_of(&mut self, index: usize) -> u64 {
        let thread = &self.tasks.threads[index];
        let waits_in = match &thread.state {
            ThreadState::Vforked(..) => return !0,
            ThreadState::Blocked(call, _)
            | ThreadState::Runnable(call, Outcome::Return(ERESTARTNOHAND)) => Some(call),
            ThreadState::Runnable(call, Outcome::Return(0)) if polls_signals(call) => Some(call),
            _ => None,
        };
        let (process, id) = (thread.process, thread.id);
        waits_in.and_then(|call| self.mask_during(process, call)).unwrap_or_else(|| {
            *self.tasks.threads[index]
                .mask
                .now
                .get_or_insert_with(|| files::signal_mask(process, id))
        })
    }

    /// Returns the mask that replaces the thread's own while it waits in this call.
    fn mask_during(&self, process: Pid, call: &Syscall) -> Option<u64> {
        let word = |address| self.read_word_of(process, address);
        let address = match name(call)? {
            Sysno::rt_sigsuspend => call.arguments[0],
            Sysno::ppoll => call.arguments[3],
            Sysno::epoll_pwait | Sysno::epoll_pwait2 => call.arguments[4],
            Sysno::pselect6 => word(call.arguments[5])?,
            _ => return None,
        };
        Some(word(address)? & !(UNCATCHABLE | RESERVED))
    }

    /// Ends the wait of a thread that has a handler to run.
    pub(super) fn interrupt(&mut self, index: usize) {
        let thread = &self.tasks.threads[index];
        let (call, result) = match &thread.state {
            _ if self.syncs.iter().any(|wait| wait.virtual_tid == thread.virtual_tid) => return,
            ThreadState::Blocked(call, wait) => {
                let Some(result) = interrupted_result(call, wait) else { return };
                if let Some(deadline) = wait.deadline {
                    self.write_remainder(thread.process, call, deadline);
                }
                (*call, result)
            }
            ThreadState::Runnable(call, Outcome::Return(0)) if polls_signals(call) => {
                (*call, ERESTARTNOHAND)
            }
            _ => return,
        };
        self.tasks.threads[index].state = ThreadState::Runnable(call, Outcome::Return(result));
    }

    /// Tells an interrupted call how much of its timeout is left, if it is one that asks.
    fn write_remainder(&self, process: Pid, call: &Syscall, deadline: u64) {
        let [_, second, third, fourth, fifth, _] = call.arguments;
        let (address, unit) = match name(call) {
            Some(Sysno::nanosleep) => (second, 1),
            Some(Sysno::clock_nanosleep) if second as i32 & libc::TIMER_ABSTIME == 0 => (fourth, 1),
            Some(Sysno::ppoll) => (third, 1),
            Some(Sysno::pselect6) => (fifth, 1),
            #[cfg(target_arch = "x86_64")]
            Some(Sysno::select) => (fifth, crate::abi::time::MICROSECOND),
            _ => return,
        };
        let left = self.sleep_left(call, deadline);
        let words = [left / SECOND, left % SECOND / unit].map(u64::to_ne_bytes);
        // The address is null if the caller does not ask.
        let _ = retrial_trap::memory::write(process, address, words.as_flattened());
    }

    /// Resumes the current thread: its call returns `result`, or is passed through if there is none. The thread then
    /// runs the handlers of the signals that it takes.
    pub fn respond(&mut self, call: &Syscall, result: Option<i64>) -> Result<(), Errno> {
        let number = i64::from(call.number);
        let changes_mask = number == libc::SYS_rt_sigprocmask || number == libc::SYS_rt_sigreturn;
        if changes_mask {
            self.thread_mut().mask = Mask::default();
        }
        let is_interrupted = matches!(result, Some(ERESTARTSYS | ERESTARTNOHAND | ERESTARTNOINTR));
        let has_pending = self.process().signals.pending_for(self.thread().id) != 0;
        if is_interrupted || has_pending && (changes_mask || self.deliverable() != 0) {
            return self.deliver(call, result);
        }
        match result {
            Some(value) => self.supervisor.complete(call, value)?,
            None => self.supervisor.pass_through(call)?,
        }
        Ok(())
    }

    /// Returns the pending signals that the current thread takes, and that the host can act on.
    fn deliverable(&mut self) -> u64 {
        let (index, id, process) = (self.tasks.current, self.thread().id, self.thread().process);
        let open = self.process().signals.pending_for(id) & !self.mask_of(index);
        let signals = (1..=MAX_SIGNAL).filter(|signal| open & bit(*signal) != 0);
        let taken = signals.filter(|signal| {
            let state = &self.process().signals;
            let mut pending = state.pending.iter();
            let is_own = pending.any(|one| one.thread == Some(id) && one.info.signal == *signal);
            state.actions.effect(*signal) != Effect::Stop
                && (is_own || self.taker(process, None, *signal) == Some(index))
        });
        taken.fold(0, |set, signal| set | bit(signal))
    }

    /// Removes the next signal that makes the current thread run a handler or die, given its mask.
    fn next_to_deliver(&mut self, mask: u64) -> Option<(Siginfo, Effect)> {
        self.thread_mut().mask.now = Some(mask);
        loop {
            let set = self.deliverable();
            let info = self.take_signal(set)?;
            let actions = &mut self.process_mut().signals.actions;
            let effect = actions.effect(info.signal);
            actions.caught &= !(actions.caught_once & bit(info.signal));
            if effect != Effect::Nothing {
                return Some((info, effect));
            }
        }
    }

    /// As on Linux, each signal that is not blocked gets a frame on the stack before any handler runs.
    fn deliver(&mut self, call: &Syscall, result: Option<i64>) -> Result<(), Errno> {
        let process = self.thread().process;
        let waited = result == Some(ERESTARTNOHAND);
        let temporary = waited.then(|| self.mask_during(process, call)).flatten();
        let mut held = self.supervisor.hold(call, process, result)?;
        let mut mask = held.mask()?;
        let mut replaced = None;
        if let Some(temporary) = temporary {
            held.set_mask(temporary)?;
            replaced = Some(std::mem::replace(&mut mask, temporary));
        }
        while let Some((info, effect)) = self.next_to_deliver(mask) {
            self.thread_mut().mask = Mask { now: None, after_handler: replaced.or(Some(mask)) };
            if effect == Effect::Kill || replaced.is_none() && self.process().signals.is_empty() {
                return Ok(held.release(Some(info.to_words()))?);
            }
            held.enter_handler(info.to_words(), replaced.take())?;
            mask = held.mask()?;
        }
        if let Some(own) = replaced {
            held.set_mask(own)?;
            self.thread_mut().mask.now = Some(own);
        }
        Ok(held.release(None)?)
    }
}

//! How a signal reaches its handler: which thread takes it, interrupted calls, and the delivery itself.

use retrial_trap::{Pid, Supervisor, Syscall};
use syscalls::Sysno;
use zerocopy::IntoBytes as _;

use crate::{
    abi::{
        arguments::Ptr,
        signal::{Siginfo, SignalfdSiginfo},
        time::Timespec,
    },
    errno::Errno,
    files,
    memory::Memory,
    signals::{Effect, MAX_SIGNAL, Mask, RESERVED, UNCATCHABLE, bit},
    tasks::{Tasks, ThreadState},
    time::TIMER_SLACK,
    wait::{On, Outcome, Wait},
};

/// Results that are internal to Linux. Both restart the call if no handler runs. If one does, the call fails with
/// `EINTR`, unless it is the first and the handler has `SA_RESTART`.
const ERESTARTSYS: i64 = -512;
const ERESTARTNOHAND: i64 = -514;

/// Restarts the call in any case.
const ERESTARTNOINTR: i64 = -513;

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

/// Acts on the pending signals of the process with this index, up to the first that is to stop or kill it, which it
/// returns. `is_uninterruptible` selects threads by their virtual ids.
pub(crate) fn route(
    tasks: &mut Tasks,
    index: usize,
    now: u64,
    is_uninterruptible: impl Fn(i32) -> bool,
) -> Option<(Effect, i32)> {
    let process = &tasks.processes[index];
    let id = process.id;
    if process.signals.pending().iter().any(|pending| pending.info.signal == libc::SIGKILL) {
        return Some((Effect::Kill, libc::SIGKILL));
    }
    if process.signals.is_empty() || process.family.is_stopped {
        return None;
    }
    let mut place = 0;
    while let Some(pending) = tasks.processes[index].signals.pending().get(place).copied() {
        place += 1;
        let signal = pending.info.signal;
        let Some(taker) = taker(tasks, id, pending.thread, signal) else { continue };
        let effect = tasks.processes[index].signals.actions.effect(signal);
        if effect == Effect::Handler {
            if !is_uninterruptible(tasks.threads[taker].virtual_tid) {
                interrupt(tasks, taker, now);
            }
            continue;
        }
        place -= 1;
        tasks.processes[index].signals.remove(place);
        // No shell would continue an orphaned group, so only `SIGSTOP` stops it (POSIX, "Signal Actions").
        let may_stop =
            || signal == libc::SIGSTOP || !tasks.is_orphaned(tasks.processes[index].family.group);
        if effect == Effect::Kill || effect == Effect::Stop && may_stop() {
            return Some((effect, signal));
        }
    }
    None
}

/// Returns the index of the thread that takes a signal: the oldest that it may go to and that does not block it.
fn taker(tasks: &mut Tasks, process: Pid, target: Option<Pid>, signal: i32) -> Option<usize> {
    (0..tasks.threads.len()).find(|index| {
        let thread = &tasks.threads[*index];
        thread.process == process
            && target.is_none_or(|target| target == thread.id)
            && mask_of(tasks, *index) & bit(signal) == 0
    })
}

/// Removes and returns the first signal of `set` that is pending for the current thread.
pub(crate) fn take_signal(tasks: &mut Tasks, set: u64) -> Option<Siginfo> {
    let thread = tasks.thread().id;
    let process = tasks.process_mut();
    let place = process.signals.first_for(thread, set)?;
    let info = process.signals.remove(place);
    process.timers.on_taken(&info);
    Some(info)
}

/// Returns the signals that a thread does not take now.
pub(crate) fn mask_of(tasks: &mut Tasks, index: usize) -> u64 {
    let thread = &tasks.threads[index];
    let waits_in = match &thread.state {
        ThreadState::Vforked(..) => return !0,
        ThreadState::Blocked(call, _)
        | ThreadState::Runnable(call, Outcome::Return(ERESTARTNOHAND)) => Some(call),
        ThreadState::Runnable(call, Outcome::Return(0)) if polls_signals(call) => Some(call),
        _ => None,
    };
    let (process, id) = (thread.process, thread.id);
    waits_in.and_then(|call| mask_during(process, call)).unwrap_or_else(|| {
        *tasks.threads[index].mask.now.get_or_insert_with(|| files::signal_mask(process, id))
    })
}

/// Returns the mask that replaces the thread's own while it waits in this call.
fn mask_during(process: Pid, call: &Syscall) -> Option<u64> {
    let word = |address| Memory::of(process).read_optional(Ptr::<u64>::new(address)).ok()?;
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
fn interrupt(tasks: &mut Tasks, index: usize, now: u64) {
    let thread = &tasks.threads[index];
    let (call, result) = match &thread.state {
        ThreadState::Blocked(call, wait) => {
            let Some(result) = interrupted_result(call, wait) else { return };
            if let Some(deadline) = wait.deadline {
                write_remainder(Memory::of(thread.process), call, deadline.saturating_sub(now));
            }
            (*call, result)
        }
        ThreadState::Runnable(call, Outcome::Return(0)) if polls_signals(call) => {
            (*call, ERESTARTNOHAND)
        }
        _ => return,
    };
    tasks.threads[index].state = ThreadState::Runnable(call, Outcome::Return(result));
}

/// Tells an interrupted call how much of its timeout is left, without any slack, if it is one that asks.
fn write_remainder(memory: Memory, call: &Syscall, left: u64) {
    let [_, second, third, fourth, fifth, _] = call.arguments;
    let write = |address, left| memory.write(Ptr::new(address), &Timespec::from_nanos(left));
    // The address is null if the caller does not ask.
    let _ = match name(call) {
        Some(Sysno::nanosleep) => write(second, left.saturating_sub(TIMER_SLACK)),
        Some(Sysno::clock_nanosleep) if second as i32 & libc::TIMER_ABSTIME == 0 => {
            write(fourth, left)
        }
        Some(Sysno::ppoll) => write(third, left),
        Some(Sysno::pselect6) => write(fifth, left),
        #[cfg(target_arch = "x86_64")]
        Some(Sysno::select) => {
            memory.write(Ptr::new(fifth), &crate::abi::time::Timeval::from_nanos(left))
        }
        _ => return,
    };
}

/// Resumes the current thread: its call returns `result`, or is passed through if there is none. The thread then
/// runs the handlers of the signals that it takes.
pub(crate) fn respond(
    tasks: &mut Tasks,
    supervisor: &mut Supervisor,
    call: &Syscall,
    result: Option<i64>,
) -> Result<(), Errno> {
    let number = i64::from(call.number);
    let changes_mask = number == libc::SYS_rt_sigprocmask || number == libc::SYS_rt_sigreturn;
    if changes_mask {
        tasks.thread_mut().mask = Mask::default();
    }
    let is_interrupted = matches!(result, Some(ERESTARTSYS | ERESTARTNOHAND | ERESTARTNOINTR));
    let has_pending = tasks.process().signals.pending_for(tasks.thread().id) != 0;
    if is_interrupted || has_pending && (changes_mask || deliverable(tasks) != 0) {
        return deliver(tasks, supervisor, call, result);
    }
    match result {
        Some(value) => supervisor.complete(call, value)?,
        None => supervisor.pass_through(call)?,
    }
    Ok(())
}

/// Returns the pending signals that the current thread takes, and that the host can act on.
fn deliverable(tasks: &mut Tasks) -> u64 {
    let (index, id, process) = (tasks.current, tasks.thread().id, tasks.thread().process);
    let open = tasks.process().signals.pending_for(id) & !mask_of(tasks, index);
    let signals = (1..=MAX_SIGNAL).filter(|signal| open & bit(*signal) != 0);
    let taken = signals.filter(|signal| {
        let state = &tasks.process().signals;
        let mut pending = state.pending().iter();
        let is_own = pending.any(|one| one.thread == Some(id) && one.info.signal == *signal);
        state.actions.effect(*signal) != Effect::Stop
            && (is_own || taker(tasks, process, None, *signal) == Some(index))
    });
    taken.fold(0, |set, signal| set | bit(signal))
}

/// Removes the next signal that makes the current thread run a handler or die, given its mask.
fn next_to_deliver(tasks: &mut Tasks, mask: u64) -> Option<(Siginfo, Effect)> {
    tasks.thread_mut().mask.now = Some(mask);
    loop {
        let set = deliverable(tasks);
        let info = take_signal(tasks, set)?;
        let effect = tasks.process_mut().signals.actions.on_delivery(info.signal);
        if effect != Effect::Nothing {
            return Some((info, effect));
        }
    }
}

/// As on Linux, each signal that is not blocked gets a frame on the stack before any handler runs.
fn deliver(
    tasks: &mut Tasks,
    supervisor: &mut Supervisor,
    call: &Syscall,
    result: Option<i64>,
) -> Result<(), Errno> {
    let process = tasks.thread().process;
    let waited = result == Some(ERESTARTNOHAND);
    let temporary = waited.then(|| mask_during(process, call)).flatten();
    let mut held = supervisor.hold(call, process, result)?;
    let mut mask = held.mask()?;
    let mut replaced = None;
    if let Some(temporary) = temporary {
        held.set_mask(temporary)?;
        replaced = Some(std::mem::replace(&mut mask, temporary));
    }
    while let Some((info, effect)) = next_to_deliver(tasks, mask) {
        tasks.thread_mut().mask = Mask { now: None, after_handler: replaced.or(Some(mask)) };
        if effect == Effect::Kill || replaced.is_none() && tasks.process().signals.is_empty() {
            return Ok(held.release(Some(info.to_raw()))?);
        }
        held.enter_handler(info.to_raw(), replaced.take())?;
        mask = held.mask()?;
    }
    if let Some(own) = replaced {
        held.set_mask(own)?;
        tasks.thread_mut().mask.now = Some(own);
    }
    Ok(held.release(None)?)
}

/// True for a return from a handler that may unblock a signal, so that it is no free call.
pub(crate) fn may_unblock_signal(tasks: &Tasks, call: &Syscall) -> bool {
    i64::from(call.number) == libc::SYS_rt_sigreturn && !tasks.process().signals.is_empty()
}

impl Tasks {
    /// Reads up to `limit` bytes from a signalfd for this set; `None` if the read would block.
    pub fn read_signalfd(&mut self, set: u64, limit: usize) -> Result<Option<Vec<u8>>, Errno> {
        let count = limit / size_of::<SignalfdSiginfo>();
        if count == 0 {
            return Err(Errno(libc::EINVAL));
        }
        let taken = std::iter::from_fn(|| take_signal(self, set)).take(count);
        let records: Vec<_> = taken.map(Siginfo::for_signalfd).collect();
        Ok((!records.is_empty()).then(|| records.as_bytes().to_vec()))
    }

    /// Returns whether a signalfd is readable, and its edge. It shows the signals of whichever thread polls it.
    pub fn poll_signalfd(&self, set: u64) -> (bool, u64) {
        let signals = &self.process().signals;
        (signals.pending_for(self.thread().id) & set != 0, signals.queued())
    }
}

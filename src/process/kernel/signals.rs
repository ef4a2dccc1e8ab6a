//! Signals. The host kernel delivers them; this module interrupts the blocked calls of their targets.

use retrial_trap::{Pid, Syscall};

use crate::{
    errno::Errno,
    files::{Disposition, has_pending_signal, pending_signals},
    kernel::{Kernel, On, Outcome, ThreadState, Wait},
    time::SECOND,
};

/// An `ITIMER_REAL` timer, which raises `SIGALRM` (alarm(2), setitimer(2)).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Alarm {
    process: Pid,
    pub deadline: u64,
    /// The period in nanoseconds; 0 for a one-shot timer.
    interval: u64,
}

/// A microsecond, in nanoseconds.
const MICRO: u64 = 1_000;

impl Kernel {
    /// Replaces the calling process's alarm, and returns the previous one's remaining time in nanoseconds.
    fn set_alarm(&mut self, time: u64, interval: u64) -> u64 {
        let process = self.thread().process;
        let now = self.clock.now;
        let earlier = self.alarms.iter().find(|alarm| alarm.process == process);
        let left = earlier.map_or(0, |alarm| alarm.deadline.saturating_sub(now));
        self.alarms.retain(|alarm| alarm.process != process);
        if time > 0 {
            self.alarms.push(Alarm { process, deadline: now + time, interval });
        }
        left
    }

    #[cfg(target_arch = "x86_64")]
    pub fn alarm(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let left = self.set_alarm(call.arguments[0] * SECOND, 0);
        Ok(Outcome::Return(left.div_ceil(SECOND) as i64))
    }

    /// setitimer(2). Only `ITIMER_REAL` fires; the CPU-time timers, which profilers use, are ignored.
    pub fn setitimer(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [kind, new, old, ..] = call.arguments;
        if kind != 0 {
            return Ok(Outcome::Return(0));
        }
        let [interval, interval_micros, time, micros] = self.read_words(new)?;
        let interval = interval * SECOND + interval_micros * MICRO;
        let left = self.set_alarm(time * SECOND + micros * MICRO, interval);
        if old != 0 {
            self.write_words(old, &[0, 0, left / SECOND, left % SECOND / MICRO])?;
        }
        Ok(Outcome::Return(0))
    }

    /// Raises `SIGALRM` for each expired alarm.
    pub fn expire_alarms(&mut self) -> Result<(), Errno> {
        let now = self.clock.now;
        let due: Vec<Alarm> = self.alarms.extract_if(.., |alarm| alarm.deadline <= now).collect();
        for alarm in due {
            if alarm.interval > 0 {
                let deadline = alarm.deadline + alarm.interval;
                self.alarms.push(Alarm { deadline, ..alarm });
            }
            self.signal_process(alarm.process, libc::SIGALRM)?;
        }
        Ok(())
    }

    /// rt_sigtimedwait(2). Once a signal of the set is pending, the call is passed through to dequeue it.
    pub fn rt_sigtimedwait(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [wanted] = self.read_words(call.arguments[0])?;
        let deadline = self.deadline(call.arguments[2])?;
        let thread = self.thread();
        if pending_signals(thread.process, thread.id) & wanted != 0 {
            return Ok(Outcome::PassThrough);
        }
        Ok(Outcome::Block(Wait {
            on: On::Signal,
            deadline,
            timeout_result: -i64::from(libc::EAGAIN),
        }))
    }

    /// pause(2) and rt_sigsuspend(2). Once a signal is pending the call is passed through, because only the host kernel
    /// can run the handler.
    pub fn wait_for_signal(&mut self) -> Outcome {
        let thread = self.thread();
        if has_pending_signal(thread.process, thread.id) {
            return Outcome::PassThrough;
        }
        Outcome::Block(Wait { on: On::Signal, deadline: None, timeout_result: 0 })
    }

    pub fn kill(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let target = call.arguments[0] as i32;
        let signal = call.arguments[1] as i32;
        // Zero and negative pids name process groups, and all of the program's processes are in one.
        let targets: Vec<Pid> = self
            .processes
            .iter()
            .filter(|process| !process.is_zombie && (target <= 0 || process.virtual_pid == target))
            .map(|process| process.id)
            .collect();
        if targets.is_empty() {
            return Err(Errno(libc::ESRCH));
        }
        for process in targets {
            self.signal_process(process, signal)?;
        }
        Ok(Outcome::Return(0))
    }

    pub fn tkill(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        self.signal_thread(call.arguments[0] as i32, call.arguments[1] as i32)
    }

    pub fn tgkill(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        self.signal_thread(call.arguments[1] as i32, call.arguments[2] as i32)
    }

    fn signal_thread(&mut self, target: i32, signal: i32) -> Result<Outcome, Errno> {
        let thread = self.threads.iter().find(|one| one.virtual_tid == target);
        let thread = thread.ok_or(Errno(libc::ESRCH))?;
        let process = thread.process;
        let id = thread.id;
        let disposition = Disposition::of(process, id, signal);
        self.supervisor.signal(process, id, signal)?;
        match disposition {
            Disposition::Caught => self.interrupt_thread(id),
            Disposition::Fatal => self.expect_exit(process),
            Disposition::Blocked | Disposition::Ignored => {}
        }
        Ok(Outcome::Return(0))
    }

    /// Sends a signal to the calling thread.
    pub fn signal_caller(&mut self, signal: i32) -> Result<(), Errno> {
        let caller = self.thread();
        self.supervisor.signal(caller.process, caller.id, signal)?;
        Ok(())
    }

    /// Sends a process-directed signal, as kill(1) does.
    pub fn signal_process(&mut self, process: Pid, signal: i32) -> Result<(), Errno> {
        let disposition = Disposition::of(process, process, signal);
        self.supervisor.signal_process(process, signal)?;
        match disposition {
            Disposition::Fatal => self.expect_exit(process),
            _ => self.interrupt(process, signal),
        }
        Ok(())
    }

    /// Interrupts the first thread of the process that will handle the signal, if any.
    pub fn interrupt(&mut self, process: Pid, signal: i32) {
        let takes = self.threads.iter().find(|thread| {
            let disposition = Disposition::of(process, thread.id, signal);
            let waits =
                matches!(&thread.state, ThreadState::Blocked(_, Wait { on: On::Signal, .. }));
            // A thread that waits for a signal receives it even if its mask blocks it.
            let is_taken =
                disposition == Disposition::Caught || waits && disposition == Disposition::Blocked;
            thread.process == process && is_taken
        });
        if let Some(id) = takes.map(|thread| thread.id) {
            self.interrupt_thread(id);
        }
    }

    fn interrupt_thread(&mut self, id: Pid) {
        let Some(thread) = self.threads.iter_mut().find(|thread| thread.id == id) else { return };
        match thread.state {
            ThreadState::Blocked(call, Wait { on: On::Signal, .. }) => {
                thread.state = ThreadState::Runnable(call, Outcome::PassThrough);
            }
            _ => thread.unblock(-i64::from(libc::EINTR)),
        }
    }

    /// Marks the threads of a fatally signalled process as running, so that the scheduler waits for its exit.
    fn expect_exit(&mut self, process: Pid) {
        for thread in self.threads.iter_mut().filter(|thread| thread.process == process) {
            thread.state = ThreadState::Running;
        }
    }
}

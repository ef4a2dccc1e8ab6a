//! What a program learns about a signal: `siginfo_t` (sigaction(2)) and `struct signalfd_siginfo` (signalfd(2)).

use retrial_trap::{ExitStatus, RawSiginfo};

use crate::{
    abi::{process::Change, time::TICK},
    errno::Errno,
    kernel::Kernel,
};

/// The user who owns every process of a machine.
pub(crate) const USER: i32 = 1000;

/// The size of both structs, in bytes.
pub(super) const INFO_BYTES: usize = 128;

/// A signal and its origin.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Siginfo {
    pub signal: i32,
    errno: i32,
    pub code: i32,
    /// `si_pid`, or `si_timerid`.
    sender: i32,
    /// `si_uid`, or `si_overrun`.
    user: i32,
    /// `si_value`, or `si_status`.
    value: u64,
    /// `si_utime` and `si_stime`, in ticks.
    times: [u64; 2],
}

impl Siginfo {
    /// A signal from the process with this virtual pid.
    pub fn sent(signal: i32, code: i32, sender: i32) -> Self {
        Siginfo { signal, code, sender, user: USER, ..Siginfo::default() }
    }

    /// A signal from the kernel itself.
    pub fn of_kernel(signal: i32) -> Self {
        Siginfo { signal, code: libc::SI_KERNEL, ..Siginfo::default() }
    }

    /// The signal of a POSIX timer.
    pub fn of_timer(signal: i32, timer: i32, value: u64) -> Self {
        Siginfo { signal, code: libc::SI_TIMER, sender: timer, value, ..Siginfo::default() }
    }

    /// The news of a child, which has used `cpu_time` nanoseconds.
    pub fn of_child(signal: i32, child: i32, change: Change, cpu_time: u64) -> Self {
        let (code, status) = match change {
            Change::Exited(ExitStatus::Code(code)) => (libc::CLD_EXITED, code),
            Change::Exited(ExitStatus::Signal(signal)) => (libc::CLD_KILLED, signal),
            Change::Stopped(signal) => (libc::CLD_STOPPED, signal),
            Change::Continued => (libc::CLD_CONTINUED, libc::SIGCONT),
        };
        let times = [cpu_time / TICK, 0];
        Siginfo { value: status as u64, times, ..Siginfo::sent(signal, code, child) }
    }

    /// Returns the id of the POSIX timer that raised it.
    pub fn timer(&self) -> Option<i32> {
        (self.code == libc::SI_TIMER).then_some(self.sender)
    }

    /// Returns the number of further expirations of its timer.
    pub fn overrun(&self) -> i32 {
        self.user
    }

    /// Counts further expirations of its timer, up to `DELAYTIMER_MAX`.
    pub fn add_overruns(&mut self, count: u64) {
        self.user = self.user.saturating_add(count.try_into().unwrap_or(i32::MAX));
    }

    pub fn to_words(self) -> RawSiginfo {
        let pair = |low: i32, high: i32| u64::from(low as u32) | u64::from(high as u32) << 32;
        let [user_time, system_time] = self.times;
        let head = pair(self.signal, self.errno);
        [head, pair(self.code, 0), pair(self.sender, self.user), self.value, user_time, system_time]
    }

    /// Returns it as a `struct signalfd_siginfo`.
    pub(super) fn for_signalfd(self) -> [u8; INFO_BYTES] {
        use std::mem::offset_of as at;

        use libc::signalfd_siginfo as Record;
        let mut bytes = [0; INFO_BYTES];
        let mut put = |at: usize, field: &[u8]| bytes[at..at + field.len()].copy_from_slice(field);
        put(at!(Record, ssi_signo), &self.signal.to_ne_bytes());
        put(at!(Record, ssi_errno), &self.errno.to_ne_bytes());
        put(at!(Record, ssi_code), &self.code.to_ne_bytes());
        let (sender, user) = match self.timer() {
            Some(_) => (at!(Record, ssi_tid), at!(Record, ssi_overrun)),
            None => (at!(Record, ssi_pid), at!(Record, ssi_uid)),
        };
        put(sender, &self.sender.to_ne_bytes());
        put(user, &self.user.to_ne_bytes());
        if self.code > 0 {
            put(at!(Record, ssi_status), &(self.value as i32).to_ne_bytes());
            put(at!(Record, ssi_utime), &self.times[0].to_ne_bytes());
        } else {
            put(at!(Record, ssi_int), &(self.value as i32).to_ne_bytes());
            put(at!(Record, ssi_ptr), &self.value.to_ne_bytes());
        }
        bytes
    }
}

impl Kernel {
    /// Reads the `siginfo_t` that a sender supplies. The signal number comes from the call.
    pub(super) fn read_siginfo(&self, address: u64) -> Result<Siginfo, Errno> {
        let [head, code, origin, value, user_time, system_time] = self.read_words(address)?;
        Ok(Siginfo {
            signal: 0,
            errno: (head >> 32) as i32,
            code: code as i32,
            sender: origin as i32,
            user: (origin >> 32) as i32,
            value,
            times: [user_time, system_time],
        })
    }

    /// Writes a `siginfo_t`, unless the address is null.
    pub fn write_siginfo(&self, address: u64, info: Siginfo) -> Result<(), Errno> {
        let mut words = [0; INFO_BYTES / 8];
        words[..6].copy_from_slice(&info.to_words());
        if address == 0 { Ok(()) } else { self.write_words(address, &words) }
    }
}

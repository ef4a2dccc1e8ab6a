//! Signal sets and actions, and what a program learns about a signal (sigaction(2), signalfd(2)).

use linux_raw_sys::general;
use retrial_trap::{ExitStatus, RawSiginfo};

use super::{layout::layout, process::Change, time::TICK};

/// The user who owns every process of a machine.
pub(crate) const USER: i32 = super::USER as i32;

/// The kernel's `sigset_t`.
pub(crate) type Sigset = u64;

layout! {
    struct Sigaction = general::kernel_sigaction {
        sa_handler: usize = sa_handler_kernel,
        sa_flags: u64,
        sa_restorer: u64,
        sa_mask: Sigset,
    }

    struct Sigevent = general::sigevent {
        sigev_value: u64,
        sigev_signo: i32,
        sigev_notify: i32,
        thread: i32 = _sigev_un._tid,
        padding: u32 = _,
        /// Only libc uses the rest.
        rest: [u64; 5] = _sigev_un._sigev_thread._attribute,
    }

    /// A signal and its origin: the part of `siginfo_t` that has fields.
    struct Siginfo = general::siginfo__bindgen_ty_1__bindgen_ty_1 {
        signal: i32 = si_signo,
        errno: i32 = si_errno,
        code: i32 = si_code,
        padding: u32 = _,
        /// `si_pid`, or `si_timerid`.
        sender: i32 = _sifields._rt._pid,
        /// `si_uid`, or `si_overrun`.
        user: i32 = _sifields._rt._uid,
        /// `si_value`, or `si_status`.
        value: u64 = _sifields._rt._sigval,
        /// In ticks.
        user_time: u64 = _sifields._sigchld._utime,
        system_time: u64 = _sifields._sigchld._stime,
    }

    struct PaddedSiginfo = general::siginfo {
        info: Siginfo = __bindgen_anon_1,
        padding: [u8; 80] = _,
    }

    struct SignalfdSiginfo = libc::signalfd_siginfo {
        ssi_signo: i32,
        ssi_errno: i32,
        ssi_code: i32,
        ssi_pid: i32,
        ssi_uid: i32,
        ssi_fd: i32,
        ssi_tid: i32,
        ssi_band: i32,
        ssi_overrun: i32,
        ssi_trapno: i32,
        ssi_status: i32,
        ssi_int: i32,
        ssi_ptr: u64,
        ssi_utime: u64,
        rest: [u8; 64] = ssi_stime,
    }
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
        let user_time = cpu_time / TICK;
        Siginfo { value: status as u64, user_time, ..Siginfo::sent(signal, code, child) }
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

    pub fn to_raw(self) -> RawSiginfo {
        zerocopy::transmute!(self)
    }

    pub fn padded(self) -> PaddedSiginfo {
        PaddedSiginfo { info: self, ..PaddedSiginfo::default() }
    }

    pub fn for_signalfd(self) -> SignalfdSiginfo {
        let mut record = SignalfdSiginfo {
            ssi_signo: self.signal,
            ssi_errno: self.errno,
            ssi_code: self.code,
            ..SignalfdSiginfo::default()
        };
        match self.timer() {
            Some(_) => (record.ssi_tid, record.ssi_overrun) = (self.sender, self.user),
            None => (record.ssi_pid, record.ssi_uid) = (self.sender, self.user),
        }
        if self.code > 0 {
            (record.ssi_status, record.ssi_utime) = (self.value as i32, self.user_time);
        } else {
            (record.ssi_int, record.ssi_ptr) = (self.value as i32, self.value);
        }
        record
    }
}

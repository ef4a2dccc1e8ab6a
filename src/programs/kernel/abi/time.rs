//! The structs that hold times. Everywhere else, a time is a number of nanoseconds.

use linux_raw_sys::general;

use super::layout::layout;
use crate::errno::Errno;

pub(crate) const SECOND: u64 = 1_000_000_000;
pub(crate) const MICROSECOND: u64 = 1_000;

/// The unit of `clock_t`.
pub(crate) const TICK: u64 = SECOND / 100;

layout! {
    struct Timespec = general::__kernel_timespec {
        tv_sec: i64,
        tv_nsec: i64,
    }

    struct Timeval = general::__kernel_old_timeval {
        tv_sec: i64,
        tv_usec: i64,
    }

    struct Itimerspec = general::__kernel_itimerspec {
        it_interval: Timespec,
        it_value: Timespec,
    }

    struct Itimerval = general::__kernel_old_itimerval {
        it_interval: Timeval,
        it_value: Timeval,
    }

    struct Timezone = general::timezone {
        tz_minuteswest: i32,
        tz_dsttime: i32,
    }

    struct Tms = libc::tms {
        tms_utime: u64,
        tms_stime: u64,
        tms_cutime: u64,
        tms_cstime: u64,
    }

    struct Rusage = general::rusage {
        ru_utime: Timeval,
        ru_stime: Timeval,
        counters: [i64; 14] = ru_maxrss,
    }
}

impl Timespec {
    pub fn from_nanos(time: u64) -> Self {
        Timespec { tv_sec: (time / SECOND) as i64, tv_nsec: (time % SECOND) as i64 }
    }

    pub fn to_nanos(self) -> Result<u64, Errno> {
        nanoseconds(self.tv_sec, self.tv_nsec, 1)
    }
}

impl Timeval {
    /// Rounds down.
    pub fn from_nanos(time: u64) -> Self {
        Timeval { tv_sec: (time / SECOND) as i64, tv_usec: (time % SECOND / MICROSECOND) as i64 }
    }

    pub fn to_nanos(self) -> Result<u64, Errno> {
        nanoseconds(self.tv_sec, self.tv_usec, MICROSECOND)
    }
}

impl Rusage {
    /// The other fields are zero, since they would depend on the host.
    pub fn of(cpu_time: u64) -> Self {
        Rusage { ru_utime: Timeval::from_nanos(cpu_time), ..Rusage::default() }
    }
}

/// Converts seconds and a fraction in this unit to nanoseconds; `EINVAL` if either is out of range.
fn nanoseconds(seconds: i64, fraction: i64, unit: u64) -> Result<u64, Errno> {
    if fraction as u64 >= SECOND / unit || seconds < 0 {
        return Err(Errno(libc::EINVAL));
    }
    Ok((seconds as u64).saturating_mul(SECOND).saturating_add(fraction as u64 * unit))
}

//! The calls on interval timers, POSIX timers and timerfds, and `RLIMIT_CPU`.

use std::mem::offset_of;

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        process::Rlimit,
        signal::{Sigevent, Siginfo},
        time::{Itimerspec, Itimerval, MICROSECOND, SECOND, Timespec, Timeval},
    },
    errno::Errno,
    kernel::Kernel,
    memory::Memory,
    objects::{Object, Timerfd},
    signals,
    time::ClockId,
    timers::{Countdown, Setting, TimerId},
    wait::{Outcome, SyscallResult},
};

fn read_itimerspec(memory: Memory, address: Ptr<Itimerspec>) -> Result<Setting, Errno> {
    let read = |offset| memory.read::<Timespec>(address.field(offset))?.to_nanos();
    let interval = read(offset_of!(Itimerspec, it_interval))?;
    Ok(Setting { interval, time: read(offset_of!(Itimerspec, it_value))? })
}

fn read_itimerval(memory: Memory, address: Ptr<Itimerval>) -> Result<Setting, Errno> {
    let read = |offset| memory.read::<Timeval>(address.field(offset))?.to_nanos();
    let interval = read(offset_of!(Itimerval, it_interval))?;
    Ok(Setting { interval, time: read(offset_of!(Itimerval, it_value))? })
}

fn itimerspec(Setting { interval, time }: Setting) -> Itimerspec {
    Itimerspec { it_interval: Timespec::from_nanos(interval), it_value: Timespec::from_nanos(time) }
}

/// Times are rounded up, so that an armed timer does not look disarmed.
fn itimerval(Setting { interval, time }: Setting) -> Itimerval {
    let per_second = (SECOND / MICROSECOND) as i64;
    let [it_interval, it_value] = [interval, time]
        .map(|time| time.div_ceil(MICROSECOND) as i64)
        .map(|time| Timeval { tv_sec: time / per_second, tv_usec: time % per_second });
    Itimerval { it_interval, it_value }
}

impl Kernel {
    /// Raises the signals of the timers that have expired.
    pub fn expire_timers(&mut self) {
        for index in 0..self.tasks.processes.len() {
            for place in 0.. {
                let Some(clock) = self.tasks.processes[index].timers.clock_at(place) else { break };
                let now = self.clocks().timer_time(clock);
                let process = &mut self.tasks.processes[index];
                let expired = process.timers.expire(place, now, &mut process.signals);
                if let (id, Some((thread, info))) = (process.id, expired) {
                    // The signal is lost if the queue is full.
                    let _ = self.tasks.send_signal(id, thread, info);
                }
            }
        }
    }

    /// prlimit(2) for the `RLIMIT_CPU` of the process with this virtual pid, or with 0, of the caller.
    pub(super) fn prlimit_cpu(
        &mut self,
        target: i32,
        _resource: u32,
        new: Ptr<Rlimit>,
        old: Ptr<Rlimit>,
    ) -> SyscallResult {
        let thread = if target == 0 { self.thread() } else { self.tasks.thread_by_tid(target)? };
        let id = thread.process;
        let new = self.memory().read_optional(new)?;
        let timers = &mut self.tasks.find_process(id).ok_or(Errno(libc::ESRCH))?.timers;
        let before = timers.exchange_cpu_limit(id, new)?;
        self.memory().write_optional(old, &before)?;
        Ok(Outcome::Return(0))
    }

    /// This call and the next are intercepted only for `RLIMIT_CPU`.
    pub(super) fn getrlimit(&mut self, resource: u32, old: Ptr<Rlimit>) -> SyscallResult {
        self.prlimit_cpu(0, resource, Ptr::NULL, old)
    }

    pub(super) fn setrlimit(&mut self, resource: u32, new: Ptr<Rlimit>) -> SyscallResult {
        self.prlimit_cpu(0, resource, new, Ptr::NULL)
    }

    fn timer_setting(&mut self, id: TimerId) -> Result<Setting, Errno> {
        let timer = *self.process_mut().timers.get(id)?;
        Ok(timer.setting(self.clocks().timer_time(timer.clock)))
    }

    /// Arms a timer, or disarms it if the time is 0. Returns its previous setting.
    fn arm(&mut self, id: TimerId, new: Setting, is_absolute: bool) -> Result<Setting, Errno> {
        self.expire_timers();
        let clock = self.process_mut().timers.get(id)?.clock;
        let now = self.clocks().timer_time(clock);
        let origin = if is_absolute { self.clocks().time_on(clock) } else { 0 };
        let deadline = now.saturating_add(new.time.saturating_sub(origin));
        let armed = Countdown { deadline: Some(deadline), interval: new.interval };
        let timer = self.process_mut().timers.get(id)?;
        let before = timer.setting(now);
        timer.set(if new.time == 0 { Countdown::default() } else { armed });
        Ok(before)
    }

    fn interval_timer(&mut self, kind: i32) -> Result<TimerId, Errno> {
        let process = self.process_mut();
        process.timers.interval_timer(process.id, kind)
    }

    /// alarm(2). The remaining time is rounded to the nearest second, but never to 0.
    #[cfg(target_arch = "x86_64")]
    pub(super) fn alarm(&mut self, seconds: u32) -> SyscallResult {
        let timer = self.interval_timer(libc::ITIMER_REAL)?;
        let time = u64::from(seconds) * SECOND;
        let left = self.arm(timer, Setting { interval: 0, time }, false)?.time;
        Ok(Outcome::Return((left.saturating_add(SECOND / 2) / SECOND).max(left.min(1)) as i64))
    }

    pub(super) fn setitimer(
        &mut self,
        kind: i32,
        new: Ptr<Itimerval>,
        old: Ptr<Itimerval>,
    ) -> SyscallResult {
        let timer = self.interval_timer(kind)?;
        let setting =
            if new.is_null() { Setting::default() } else { read_itimerval(self.memory(), new)? };
        let before = self.arm(timer, setting, false)?;
        self.memory().write_optional(old, &itimerval(before))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn getitimer(&mut self, kind: i32, value: Ptr<Itimerval>) -> SyscallResult {
        let timer = self.interval_timer(kind)?;
        let setting = self.timer_setting(timer)?;
        self.memory().write(value, &itimerval(setting))?;
        Ok(Outcome::Return(0))
    }

    /// timer_create(2). glibc builds `SIGEV_THREAD` on `SIGEV_THREAD_ID`.
    pub(super) fn timer_create(
        &mut self,
        clock: i32,
        event: Ptr<Sigevent>,
        result: Ptr<i32>,
    ) -> SyscallResult {
        let clock = self.clocks().decode_for_timer(clock)?;
        let id = self.process().timers.next_id()?;
        let event = match event.non_null() {
            Some(event) => self.memory().read_prefix(event, offset_of!(Sigevent, rest))?,
            None => Sigevent {
                sigev_value: id as u64,
                sigev_signo: libc::SIGALRM,
                ..Sigevent::default()
            },
        };
        let mut thread = None;
        if event.sigev_notify == libc::SIGEV_THREAD_ID {
            let mut own =
                self.tasks.threads.iter().filter(|one| one.process == self.thread().process);
            let target = own.find(|one| one.virtual_tid == event.thread);
            thread = Some(target.ok_or(Errno(libc::EINVAL))?.id);
        }
        let info = match event.sigev_notify {
            libc::SIGEV_NONE => None,
            libc::SIGEV_SIGNAL | libc::SIGEV_THREAD | libc::SIGEV_THREAD_ID => {
                let signal = signals::number(event.sigev_signo)?.ok_or(Errno(libc::EINVAL))?;
                Some(Siginfo::of_timer(signal, id, event.sigev_value))
            }
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.memory().write(result, &id)?;
        self.process_mut().timers.create(clock, info, thread);
        Ok(Outcome::Return(0))
    }

    pub(super) fn timer_settime(
        &mut self,
        id: i32,
        flags: i32,
        new: Ptr<Itimerspec>,
        old: Ptr<Itimerspec>,
    ) -> SyscallResult {
        if new.is_null() {
            return Err(Errno(libc::EINVAL));
        }
        let setting = read_itimerspec(self.memory(), new)?;
        let is_absolute = flags & libc::TIMER_ABSTIME != 0;
        let before = self.arm(TimerId::Posix(id), setting, is_absolute)?;
        self.process_mut().signals.discard_of_timer(id);
        self.memory().write_optional(old, &itimerspec(before))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn timer_gettime(&mut self, id: i32, value: Ptr<Itimerspec>) -> SyscallResult {
        let setting = self.timer_setting(TimerId::Posix(id))?;
        self.memory().write(value, &itimerspec(setting))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn timer_getoverrun(&mut self, id: i32) -> SyscallResult {
        let timer = self.process_mut().timers.get(TimerId::Posix(id))?;
        Ok(Outcome::Return(timer.overrun.into()))
    }

    pub(super) fn timer_delete(&mut self, id: i32) -> SyscallResult {
        let process = self.process_mut();
        process.timers.delete(TimerId::Posix(id))?;
        process.signals.discard_of_timer(id);
        Ok(Outcome::Return(0))
    }

    pub(super) fn timerfd_create(&mut self, clock: i32, flags: i32) -> SyscallResult {
        let is_valid = flags & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) == 0;
        let clock = match clock {
            libc::CLOCK_REALTIME if is_valid => ClockId::Wall,
            libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME if is_valid => ClockId::Monotonic,
            libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => {
                return Err(Errno(libc::EPERM));
            }
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.open_object(Object::Timerfd(Timerfd { clock, countdown: Countdown::default() }), flags)
    }

    fn timerfd(&mut self, fd: Fd) -> Result<&mut Timerfd, Errno> {
        let object = self.object(fd)?;
        match &mut self.objects[object].object {
            Object::Timerfd(timer) => Ok(timer),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    pub(super) fn timerfd_settime(
        &mut self,
        fd: Fd,
        flags: i32,
        new: Ptr<Itimerspec>,
        old: Ptr<Itimerspec>,
    ) -> SyscallResult {
        let Setting { interval, time } = read_itimerspec(self.memory(), new)?;
        if flags & !(libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let now = self.clock.now;
        let Timerfd { clock, countdown: before } = *self.timerfd(fd)?;
        let is_absolute = flags & libc::TFD_TIMER_ABSTIME != 0;
        let deadline = if is_absolute {
            self.clocks().to_env_time(clock, time)
        } else {
            now.saturating_add(time)
        };
        self.timerfd(fd)?.countdown =
            Countdown { deadline: (time != 0).then_some(deadline), interval };
        self.tasks.needs_retry = true;
        self.memory().write_optional(old, &itimerspec(before.setting(now)))?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn timerfd_gettime(&mut self, fd: Fd, value: Ptr<Itimerspec>) -> SyscallResult {
        let countdown = self.timerfd(fd)?.countdown;
        self.memory().write(value, &itimerspec(countdown.setting(self.clock.now)))?;
        Ok(Outcome::Return(0))
    }
}

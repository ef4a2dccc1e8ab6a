//! Timers: alarm(2), setitimer(2), timer_create(2), timerfd_create(2) and `RLIMIT_CPU`. All times are in nanoseconds.

use retrial_trap::{Pid, Syscall};

use crate::{
    abi::{
        arguments::Fd,
        time::{MICROSECOND, SECOND},
    },
    errno::Errno,
    kernel::Kernel,
    objects::{Object, Timerfd},
    signals::{self, Siginfo, Signals},
    time::ClockId,
    wait::{Outcome, SyscallResult},
};

/// The most timers of one process. Beyond it, timer_create(2) fails with `EAGAIN`.
const MAX_TIMERS: usize = 512;

/// A timer's setting, on whichever clock it follows.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Countdown {
    /// The next expiration; `None` if disarmed.
    pub deadline: Option<u64>,
    /// The period; 0 for a one-shot timer.
    pub interval: u64,
}

impl Countdown {
    /// Returns the number of expirations since the last call, and rearms the timer; `None` if there were none.
    pub fn take_expirations(&mut self, now: u64) -> Option<u64> {
        let late = now.checked_sub(self.deadline?)?;
        self.deadline =
            late.checked_rem(self.interval).map(|part| (now - part).saturating_add(self.interval));
        Some(late.checked_div(self.interval).unwrap_or(0).saturating_add(1))
    }

    /// Returns the time until the next expiration; 0 if disarmed.
    pub fn left(mut self, now: u64) -> u64 {
        self.take_expirations(now);
        self.deadline.map_or(0, |deadline| deadline - now)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TimerId {
    /// `ITIMER_REAL`, `ITIMER_VIRTUAL` or `ITIMER_PROF`.
    Interval(i32),
    Posix(i32),
    /// The soft or the hard `RLIMIT_CPU`.
    CpuLimit,
}

#[derive(Clone, Copy, Debug)]
struct SignalTimer {
    id: TimerId,
    clock: ClockId,
    /// On the machine's clock, or in CPU time.
    countdown: Countdown,
    /// What it raises; `None` for `SIGEV_NONE`.
    info: Option<Siginfo>,
    /// The target of `SIGEV_THREAD_ID`.
    thread: Option<Pid>,
    /// True while its last signal is pending or was ignored. Further expirations are then only counted, so they need not
    /// wake the machine.
    is_unheard: bool,
    /// The overrun of the last signal that was taken.
    overrun: i32,
}

/// The timers of a process. A child inherits only its limit.
#[derive(Default, Debug)]
pub(crate) struct Timers {
    list: Vec<SignalTimer>,
    next_id: i32,
    /// The soft and the hard `RLIMIT_CPU`, in seconds; `None` until they are set.
    cpu_limit: Option<[u64; 2]>,
}

impl Timers {
    /// Returns the timers of a new child.
    pub fn inherited(&self, child: Pid) -> Timers {
        let mut timers = Timers::default();
        if let Some(limit) = self.cpu_limit {
            timers.limit_cpu_time(child, limit);
        }
        timers
    }

    /// From the soft limit on, the process gets `SIGXCPU` once a second, and at the hard one `SIGKILL` (getrlimit(2)).
    fn limit_cpu_time(&mut self, process: Pid, [soft, hard]: [u64; 2]) {
        self.cpu_limit = Some([soft, hard]);
        self.list.retain(|timer| timer.id != TimerId::CpuLimit);
        let soft = Some(soft).filter(|soft| *soft < hard);
        for (signal, seconds) in [(libc::SIGXCPU, soft), (libc::SIGKILL, Some(hard))] {
            let deadline = seconds.and_then(|seconds| seconds.checked_mul(SECOND));
            let info = Some(Siginfo::of_kernel(signal));
            let timer = SignalTimer::new(TimerId::CpuLimit, ClockId::Process(process), info);
            self.list
                .push(SignalTimer { countdown: Countdown { deadline, interval: SECOND }, ..timer });
        }
    }

    fn get(&mut self, id: TimerId) -> Option<&mut SignalTimer> {
        self.list.iter_mut().find(|timer| timer.id == id)
    }

    /// A thread has taken this signal.
    pub fn on_taken(&mut self, info: &Siginfo) {
        if let Some(timer) = info.timer().and_then(|id| self.get(TimerId::Posix(id))) {
            timer.overrun = info.overrun();
        }
        self.on_listened_for(info.signal);
    }

    /// The next signal with this number may have an effect.
    pub fn on_listened_for(&mut self, signal: i32) {
        for timer in &mut self.list {
            timer.is_unheard &= timer.info.is_none_or(|info| info.signal != signal);
        }
    }

    /// execve(2) deletes POSIX timers, and keeps interval timers.
    pub fn on_exec(&mut self, signals: &mut Signals) {
        self.list.retain(|timer| {
            let TimerId::Posix(id) = timer.id else { return true };
            signals.discard_of_timer(id);
            false
        });
    }

    /// Silences the timers that signal a thread that has exited.
    pub fn on_thread_gone(&mut self, thread: Pid) {
        for timer in self.list.iter_mut().filter(|timer| timer.thread == Some(thread)) {
            timer.info = None;
        }
    }

    /// Returns the expirations on the machine's clock that may have an effect.
    pub fn deadlines(&self) -> impl Iterator<Item = u64> {
        let heard = self.list.iter().filter(|timer| timer.info.is_some() && !timer.is_unheard);
        heard
            .filter(|timer| !timer.clock.is_cpu_time())
            .filter_map(|timer| timer.countdown.deadline)
    }

    /// True if a timer can expire that [`Self::deadlines`] does not know of.
    pub fn has_other_deadlines(&self) -> bool {
        let mut armed = self.list.iter().filter(|timer| timer.countdown.deadline.is_some());
        armed.any(|timer| timer.is_unheard || timer.clock.is_cpu_time())
    }
}

impl SignalTimer {
    fn new(id: TimerId, clock: ClockId, info: Option<Siginfo>) -> Self {
        let countdown = Countdown::default();
        SignalTimer { id, clock, countdown, info, thread: None, is_unheard: false, overrun: 0 }
    }
}

impl Kernel {
    /// Returns the time that the countdown of a timer on this clock is compared with.
    fn timer_time(&self, clock: ClockId) -> u64 {
        if clock.is_cpu_time() { self.time_on(clock) } else { self.clock.now }
    }

    /// Raises the signals of the timers that have expired.
    pub fn expire_timers(&mut self) {
        for index in 0..self.tasks.processes.len() {
            for place in 0..self.tasks.processes[index].timers.list.len() {
                let now = self.timer_time(self.tasks.processes[index].timers.list[place].clock);
                let process = &mut self.tasks.processes[index];
                let timer = &mut process.timers.list[place];
                let Some(count) = timer.countdown.take_expirations(now) else { continue };
                let Some(mut info) = timer.info else { continue };
                timer.is_unheard = true;
                if let Some(id) = info.timer() {
                    if let Some(pending) = process.signals.of_timer(id) {
                        pending.add_overruns(count);
                        continue;
                    }
                    info.add_overruns(count - 1);
                }
                let (id, thread) = (process.id, timer.thread);
                // The signal is lost if the queue is full.
                let _ = self.send_signal(id, thread, info);
            }
        }
    }

    /// prlimit(2) for the `RLIMIT_CPU` of the process with this virtual pid, or with 0, of the caller.
    pub fn cpu_limit(&mut self, target: u64, new: u64, old: u64) -> SyscallResult {
        let thread = if target as i32 == 0 {
            self.thread()
        } else {
            self.tasks.thread_by_tid(target as i32)?
        };
        let id = thread.process;
        let new = (new != 0).then(|| self.read_words(new)).transpose()?;
        let timers = &mut self.tasks.find_process(id).ok_or(Errno(libc::ESRCH))?.timers;
        let before = timers.cpu_limit.unwrap_or([libc::RLIM_INFINITY; 2]);
        match new {
            Some([soft, hard]) if soft > hard => return Err(Errno(libc::EINVAL)),
            Some([_, hard]) if hard > before[1] => return Err(Errno(libc::EPERM)),
            Some(limit) => timers.limit_cpu_time(id, limit),
            None => {}
        }
        if old != 0 {
            self.write_words(old, &before)?;
        }
        Ok(Outcome::Return(0))
    }

    /// Returns a timer's interval and remaining time.
    fn setting(&mut self, id: TimerId) -> Result<[u64; 2], Errno> {
        let timer = *self.process_mut().timers.get(id).ok_or(Errno(libc::EINVAL))?;
        let now = self.timer_time(timer.clock);
        // A signal that is due but has not been raised yet is still to come.
        let is_due = timer.countdown.deadline.is_some_and(|deadline| deadline <= now);
        Ok([timer.countdown.interval, timer.countdown.left(now).max(is_due.into())])
    }

    /// Arms a timer, or disarms it if `time` is 0. Returns its previous setting.
    fn arm(
        &mut self,
        id: TimerId,
        [interval, time]: [u64; 2],
        is_absolute: bool,
    ) -> Result<[u64; 2], Errno> {
        self.expire_timers();
        let before = self.setting(id)?;
        let clock = self.process_mut().timers.get(id).ok_or(Errno(libc::EINVAL))?.clock;
        let left = if is_absolute { time.saturating_sub(self.time_on(clock)) } else { time };
        let deadline = self.timer_time(clock).saturating_add(left);
        if let Some(timer) = self.process_mut().timers.get(id) {
            let armed = Countdown { deadline: Some(deadline), interval };
            timer.countdown = if time == 0 { Countdown::default() } else { armed };
            (timer.is_unheard, timer.overrun) = (false, 0);
        }
        Ok(before)
    }

    /// Returns one of the caller's three interval timers, which exist from their first use.
    fn interval_timer(&mut self, kind: i32) -> Result<TimerId, Errno> {
        let process = self.process_mut();
        let (clock, signal) = match kind {
            libc::ITIMER_REAL => (ClockId::Monotonic, libc::SIGALRM),
            libc::ITIMER_VIRTUAL => (ClockId::Process(process.id), libc::SIGVTALRM),
            libc::ITIMER_PROF => (ClockId::Process(process.id), libc::SIGPROF),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let id = TimerId::Interval(kind);
        if process.timers.get(id).is_none() {
            process.timers.list.push(SignalTimer::new(id, clock, Some(Siginfo::of_kernel(signal))));
        }
        Ok(id)
    }

    /// alarm(2). The remaining time is rounded to the nearest second, but never to 0.
    #[cfg(target_arch = "x86_64")]
    pub fn alarm(&mut self, call: &Syscall) -> SyscallResult {
        let timer = self.interval_timer(libc::ITIMER_REAL)?;
        let time = u64::from(call.arguments[0] as u32) * SECOND;
        let [_, left] = self.arm(timer, [0, time], false)?;
        Ok(Outcome::Return((left.saturating_add(SECOND / 2) / SECOND).max(left.min(1)) as i64))
    }

    pub fn setitimer(&mut self, call: &Syscall) -> SyscallResult {
        let [kind, new, old, ..] = call.arguments;
        let timer = self.interval_timer(kind as i32)?;
        let setting = if new == 0 { [0; 2] } else { self.read_setting(new, MICROSECOND)? };
        let before = self.arm(timer, setting, false)?;
        if old == 0 { Ok(Outcome::Return(0)) } else { self.write_setting(old, before, MICROSECOND) }
    }

    pub fn getitimer(&mut self, call: &Syscall) -> SyscallResult {
        let timer = self.interval_timer(call.arguments[0] as i32)?;
        let setting = self.setting(timer)?;
        self.write_setting(call.arguments[1], setting, MICROSECOND)
    }

    /// Reads a `struct itimerspec`, or with a unit of [`MICROSECOND`], a `struct itimerval`.
    fn read_setting(&self, address: u64, unit: u64) -> Result<[u64; 2], Errno> {
        let interval = self.read_time_in(address, unit)?;
        Ok([interval, self.read_time_in(address.wrapping_add(16), unit)?])
    }

    /// The reverse of [`Self::read_setting`]. Times are rounded up, so that an armed timer does not look disarmed.
    fn write_setting(&self, address: u64, setting: [u64; 2], unit: u64) -> SyscallResult {
        let units = SECOND / unit;
        let times =
            setting.map(|time| time.div_ceil(unit)).map(|time| [time / units, time % units]);
        self.write_words(address, times.as_flattened())?;
        Ok(Outcome::Return(0))
    }

    /// timer_create(2). glibc builds `SIGEV_THREAD` on `SIGEV_THREAD_ID`.
    pub fn timer_create(&mut self, call: &Syscall) -> SyscallResult {
        let [clock, event, result, ..] = call.arguments;
        let clock = self.clock_for_timer(clock)?;
        let timers = &self.process().timers;
        let id = timers.next_id;
        if timers.list.len() >= MAX_TIMERS || id == i32::MAX {
            return Err(Errno(libc::EAGAIN));
        }
        // `struct sigevent`: the value; the signal and the kind of notification; the thread.
        let [value, how, thread] = match event {
            0 => [id as u64, libc::SIGALRM as u64, 0],
            address => self.read_words(address)?,
        };
        let mut timer = SignalTimer::new(TimerId::Posix(id), clock, None);
        let kind = (how >> 32) as i32;
        if kind == libc::SIGEV_THREAD_ID {
            let mut own =
                self.tasks.threads.iter().filter(|one| one.process == self.thread().process);
            let target = own.find(|one| one.virtual_tid == thread as i32);
            timer.thread = Some(target.ok_or(Errno(libc::EINVAL))?.id);
        }
        match kind {
            libc::SIGEV_NONE => {}
            libc::SIGEV_SIGNAL | libc::SIGEV_THREAD | libc::SIGEV_THREAD_ID => {
                let signal = signals::number(how)?.ok_or(Errno(libc::EINVAL))?;
                timer.info = Some(Siginfo::of_timer(signal, id, value));
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        self.write_int(result, id)?;
        let timers = &mut self.process_mut().timers;
        timers.list.push(timer);
        timers.next_id += 1;
        Ok(Outcome::Return(0))
    }

    pub fn timer_settime(&mut self, call: &Syscall) -> SyscallResult {
        let [id, flags, new, old, ..] = call.arguments;
        if new == 0 {
            return Err(Errno(libc::EINVAL));
        }
        let setting = self.read_setting(new, 1)?;
        let is_absolute = flags as i32 & libc::TIMER_ABSTIME != 0;
        let before = self.arm(TimerId::Posix(id as i32), setting, is_absolute)?;
        self.process_mut().signals.discard_of_timer(id as i32);
        if old == 0 { Ok(Outcome::Return(0)) } else { self.write_setting(old, before, 1) }
    }

    pub fn timer_gettime(&mut self, call: &Syscall) -> SyscallResult {
        let setting = self.setting(TimerId::Posix(call.arguments[0] as i32))?;
        self.write_setting(call.arguments[1], setting, 1)
    }

    pub fn timer_getoverrun(&mut self, call: &Syscall) -> SyscallResult {
        let timer = self.process_mut().timers.get(TimerId::Posix(call.arguments[0] as i32));
        Ok(Outcome::Return(timer.ok_or(Errno(libc::EINVAL))?.overrun.into()))
    }

    pub fn timer_delete(&mut self, call: &Syscall) -> SyscallResult {
        let id = call.arguments[0] as i32;
        let process = self.process_mut();
        process.timers.get(TimerId::Posix(id)).ok_or(Errno(libc::EINVAL))?;
        process.timers.list.retain(|timer| timer.id != TimerId::Posix(id));
        process.signals.discard_of_timer(id);
        Ok(Outcome::Return(0))
    }

    pub fn timerfd_create(&mut self, call: &Syscall) -> SyscallResult {
        let [clock, flags, ..] = call.arguments;
        let is_valid = flags as i32 & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) == 0;
        let clock = match clock as i32 {
            libc::CLOCK_REALTIME if is_valid => ClockId::Wall,
            libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME if is_valid => ClockId::Monotonic,
            libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => {
                return Err(Errno(libc::EPERM));
            }
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.open_object(
            Object::Timerfd(Timerfd { clock, countdown: Countdown::default() }),
            flags as i32,
        )
    }

    fn timerfd(&mut self, descriptor: u64) -> Result<&mut Timerfd, Errno> {
        let object = self.object(Fd(descriptor as i32))?;
        match &mut self.objects[object].object {
            Object::Timerfd(timer) => Ok(timer),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    pub fn timerfd_settime(&mut self, call: &Syscall) -> SyscallResult {
        let [descriptor, flags, new, old, ..] = call.arguments;
        let [interval, time] = self.read_setting(new, 1)?;
        if flags as i32 & !(libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let now = self.clock.now;
        let Timerfd { clock, countdown: before } = *self.timerfd(descriptor)?;
        let is_absolute = flags as i32 & libc::TFD_TIMER_ABSTIME != 0;
        let deadline =
            if is_absolute { self.to_env_time(clock, time) } else { now.saturating_add(time) };
        self.timerfd(descriptor)?.countdown =
            Countdown { deadline: (time != 0).then_some(deadline), interval };
        self.tasks.needs_retry = true;
        let before = [before.interval, before.left(now)];
        if old == 0 { Ok(Outcome::Return(0)) } else { self.write_setting(old, before, 1) }
    }

    pub fn timerfd_gettime(&mut self, call: &Syscall) -> SyscallResult {
        let countdown = self.timerfd(call.arguments[0])?.countdown;
        let setting = [countdown.interval, countdown.left(self.clock.now)];
        self.write_setting(call.arguments[1], setting, 1)
    }
}

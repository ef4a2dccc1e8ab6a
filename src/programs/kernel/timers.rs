//! Timers: alarm(2), setitimer(2), timer_create(2), timerfd_create(2) and `RLIMIT_CPU`. All times are in nanoseconds.

use retrial_trap::Pid;

use crate::{
    abi::{process::Rlimit, signal::Siginfo, time::SECOND},
    errno::Errno,
    signals::Signals,
    time::ClockId,
};

/// The most timers of one process. Beyond it, timer_create(2) fails with `EAGAIN`.
const MAX_TIMERS: usize = 512;

/// A timer's setting as a program sees it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Setting {
    pub interval: u64,
    /// The time until the next expiration, or that of the expiration itself; 0 if disarmed.
    pub time: u64,
}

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

    pub fn setting(mut self, now: u64) -> Setting {
        self.take_expirations(now);
        Setting {
            interval: self.interval,
            time: self.deadline.map_or(0, |deadline| deadline - now),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TimerId {
    /// `ITIMER_REAL`, `ITIMER_VIRTUAL` or `ITIMER_PROF`.
    Interval(i32),
    Posix(i32),
    /// The soft or the hard `RLIMIT_CPU`.
    CpuLimit,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SignalTimer {
    id: TimerId,
    pub clock: ClockId,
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
    pub overrun: i32,
}

/// The timers of a process. A child inherits only its limit.
#[derive(Default, Debug)]
pub(crate) struct Timers {
    list: Vec<SignalTimer>,
    next_id: i32,
    /// The soft and the hard `RLIMIT_CPU`, in seconds; `None` until they are set.
    cpu_limit: Option<Rlimit>,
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
    fn limit_cpu_time(&mut self, process: Pid, limit: Rlimit) {
        let Rlimit { rlim_cur: soft, rlim_max: hard } = *self.cpu_limit.insert(limit);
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

    /// Returns `RLIMIT_CPU`, and then sets it if there is a new one.
    pub fn exchange_cpu_limit(
        &mut self,
        process: Pid,
        new: Option<Rlimit>,
    ) -> Result<Rlimit, Errno> {
        let unlimited = Rlimit { rlim_cur: libc::RLIM_INFINITY, rlim_max: libc::RLIM_INFINITY };
        let before = self.cpu_limit.unwrap_or(unlimited);
        match new {
            Some(new) if new.rlim_cur > new.rlim_max => return Err(Errno(libc::EINVAL)),
            Some(new) if new.rlim_max > before.rlim_max => return Err(Errno(libc::EPERM)),
            Some(new) => self.limit_cpu_time(process, new),
            None => {}
        }
        Ok(before)
    }

    pub fn get(&mut self, id: TimerId) -> Result<&mut SignalTimer, Errno> {
        self.list.iter_mut().find(|timer| timer.id == id).ok_or(Errno(libc::EINVAL))
    }

    /// Returns one of a process's three interval timers, which exist from their first use.
    pub fn interval_timer(&mut self, process: Pid, kind: i32) -> Result<TimerId, Errno> {
        let (clock, signal) = match kind {
            libc::ITIMER_REAL => (ClockId::Monotonic, libc::SIGALRM),
            libc::ITIMER_VIRTUAL => (ClockId::Process(process), libc::SIGVTALRM),
            libc::ITIMER_PROF => (ClockId::Process(process), libc::SIGPROF),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let id = TimerId::Interval(kind);
        if self.get(id).is_err() {
            self.list.push(SignalTimer::new(id, clock, Some(Siginfo::of_kernel(signal))));
        }
        Ok(id)
    }

    /// Returns the id that the next POSIX timer gets.
    pub fn next_id(&self) -> Result<i32, Errno> {
        let has_room = self.list.len() < MAX_TIMERS && self.next_id < i32::MAX;
        has_room.then_some(self.next_id).ok_or(Errno(libc::EAGAIN))
    }

    /// Creates the POSIX timer with [`Self::next_id`].
    pub fn create(&mut self, clock: ClockId, info: Option<Siginfo>, thread: Option<Pid>) {
        let timer = SignalTimer::new(TimerId::Posix(self.next_id), clock, info);
        self.list.push(SignalTimer { thread, ..timer });
        self.next_id += 1;
    }

    pub fn delete(&mut self, id: TimerId) -> Result<(), Errno> {
        self.get(id)?;
        self.list.retain(|timer| timer.id != id);
        Ok(())
    }

    /// Returns the clock of the timer at this place, in order of creation.
    pub fn clock_at(&self, place: usize) -> Option<ClockId> {
        self.list.get(place).map(|timer| timer.clock)
    }

    /// Returns the target and the signal that the timer at this place raises, if it has expired.
    pub fn expire(
        &mut self,
        place: usize,
        now: u64,
        signals: &mut Signals,
    ) -> Option<(Option<Pid>, Siginfo)> {
        let timer = &mut self.list[place];
        let count = timer.countdown.take_expirations(now)?;
        let mut info = timer.info?;
        timer.is_unheard = true;
        if let Some(id) = info.timer() {
            if let Some(pending) = signals.of_timer(id) {
                pending.add_overruns(count);
                return None;
            }
            info.add_overruns(count - 1);
        }
        Some((timer.thread, info))
    }

    /// A thread has taken this signal.
    pub fn on_taken(&mut self, info: &Siginfo) {
        if let Some(timer) = info.timer().and_then(|id| self.get(TimerId::Posix(id)).ok()) {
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

    pub fn setting(&self, now: u64) -> Setting {
        // A signal that is due but has not been raised yet is still to come.
        let is_due = self.countdown.deadline.is_some_and(|deadline| deadline <= now);
        let setting = self.countdown.setting(now);
        Setting { time: setting.time.max(is_due.into()), ..setting }
    }

    pub fn set(&mut self, countdown: Countdown) {
        (self.countdown, self.is_unheard, self.overrun) = (countdown, false, 0);
    }
}

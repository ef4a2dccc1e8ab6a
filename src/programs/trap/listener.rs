//! The seccomp notification descriptor, and the calls that wait on it (seccomp_unotify(2)).
//!
//! A thread may leave its call and make it again: when [`inject`](crate::inject) borrows it, and before Linux 5.19
//! whenever it is stopped or frozen. The host then gives the call a new id. This module hides that, so a [`Syscall`] is
//! received once and stays valid until it gets its response.

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    io,
    os::fd::{AsRawFd as _, BorrowedFd, OwnedFd},
};

use crate::{Pid, Syscall, filter::DIVERTED, memory};

/// `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`: program and supervisor alternate, so each wakes the other on its own CPU.
const SYNC_WAKE_UP: libc::c_ulong = 1;

/// How often a wait for one thread checks that it still exists.
const LIVENESS_CHECK_MS: i32 = 100;

/// A call that has not got its response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiting {
    /// The id under which the supervisor knows it.
    first_id: u64,
    /// As the host last reported it.
    pub latest: Syscall,
    /// A response that was sent while the thread was away.
    missed: Option<Option<i64>>,
}

#[derive(Debug)]
pub(crate) struct Listener {
    pub descriptor: OwnedFd,
    waiting: RefCell<BTreeMap<Pid, Waiting>>,
    /// Calls that arrived while waiting for a specific thread.
    queued: RefCell<VecDeque<Syscall>>,
}

impl Listener {
    pub fn new(descriptor: OwnedFd) -> Self {
        let request = libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS;
        // SAFETY: the argument is an integer. Kernels before 6.6 reject it, which is harmless.
        unsafe { libc::ioctl(descriptor.as_raw_fd(), request, SYNC_WAKE_UP) };
        Listener { descriptor, waiting: RefCell::default(), queued: RefCell::default() }
    }

    pub fn next_queued(&self) -> Option<Syscall> {
        self.queued.borrow_mut().pop_front()
    }

    /// Receives a call; `None` if it is not new, or its thread was killed meanwhile.
    pub fn receive(&self) -> io::Result<Option<Syscall>> {
        self.read()?.map_or(Ok(None), |call| self.register(call))
    }

    /// Waits for the imminent call of one thread, which is not registered, and queues those of others. Returns `None` if a
    /// signal has cancelled the call of a traced thread, which is then at its syscall-exit-stop.
    pub fn receive_from(&self, thread: Pid) -> io::Result<Option<Syscall>> {
        loop {
            let mut ready = pollfd(&self.descriptor);
            // SAFETY: the kernel changes only a live struct.
            unsafe { libc::poll(&raw mut ready, 1, LIVENESS_CHECK_MS) };
            if ready.revents & libc::POLLIN == 0 {
                // The host may have killed it. A thread that lives has memory, and only this address is bad.
                match memory::read(thread, 0, &mut [0]) {
                    Err(gone) if gone.raw_os_error() == Some(libc::ESRCH) => return Err(gone),
                    _ if has_trapped(thread) => return Ok(None),
                    _ => continue,
                }
            }
            match self.read()? {
                Some(call) if call.thread == thread => return Ok(Some(call)),
                Some(call) => self.queued.borrow_mut().extend(self.register(call)?),
                None => {}
            }
        }
    }

    /// Waits for a thread to make its call again. Returns false where [`Self::receive_from`] returns `None`.
    pub fn renew(&self, thread: Pid) -> io::Result<bool> {
        let Some(call) = self.receive_from(thread)? else { return Ok(false) };
        match self.register(call)? {
            None => Ok(true),
            Some(_) => Err(io::Error::other("a signal from outside interrupted the program")),
        }
    }

    /// Notes that a call waits. Returns it, without the mark of a diversion, if it is new.
    fn register(&self, mut call: Syscall) -> io::Result<Option<Syscall>> {
        let mut all = self.waiting.borrow_mut();
        // A thread that has had no response cannot have gone on to another call.
        let is_same = |known: &Waiting| Syscall { id: call.id, ..known.latest } == call;
        if let Some(known) = all.get_mut(&call.thread).filter(|known| is_same(known)) {
            known.latest = call;
            if let Some(result) = known.missed
                && self.send(call.id, result)?
            {
                all.remove(&call.thread);
            }
            return Ok(None);
        }
        all.insert(call.thread, Waiting { first_id: call.id, latest: call, missed: None });
        if call.arguments[0] >> 32 == u64::from(DIVERTED) {
            call.arguments[0] = u64::from(call.arguments[0] as u32);
        }
        Ok(Some(call))
    }

    fn read(&self) -> io::Result<Option<Syscall>> {
        // SAFETY: all fields are integers, and the kernel requires the struct to be zeroed.
        let mut notification: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        let request = libc::SECCOMP_IOCTL_NOTIF_RECV;
        // SAFETY: the pointer is to a live struct of the type that this ioctl writes.
        if unsafe { libc::ioctl(self.descriptor.as_raw_fd(), request, &raw mut notification) } == 0
        {
            return Ok(Some(Syscall {
                thread: notification.pid as Pid,
                number: notification.data.nr as u32,
                arguments: notification.data.args,
                return_address: notification.data.instruction_pointer,
                id: notification.id,
            }));
        }
        let error = io::Error::last_os_error();
        match error.raw_os_error() {
            Some(libc::ENOENT | libc::EINTR) => Ok(None),
            _ => Err(error),
        }
    }

    /// Returns a call as the host knows it now. Fails with `ESRCH` if it no longer waits.
    pub fn latest(&self, call: &Syscall) -> io::Result<Syscall> {
        let all = self.waiting.borrow();
        let known = all.get(&call.thread).filter(|known| known.first_id == call.id);
        known.map(|known| known.latest).ok_or_else(|| io::Error::from_raw_os_error(libc::ESRCH))
    }

    /// Returns the call of one of a process's threads.
    pub fn call_of(&self, process: Pid) -> Option<Syscall> {
        // SAFETY: the call takes no pointers, and the signal 0 is not sent.
        let is_its =
            |thread: Pid| unsafe { libc::syscall(libc::SYS_tgkill, process, thread, 0) } == 0;
        let all = self.waiting.borrow();
        let (_, known) =
            all.range(process..).chain(all.range(..process)).find(|it| is_its(*it.0))?;
        Some(Syscall { id: known.first_id, ..known.latest })
    }

    /// Completes a call with a result or a negated error number, or passes it through if there is none.
    pub fn respond(&self, call: &Syscall, result: Option<i64>) -> io::Result<()> {
        let mut all = self.waiting.borrow_mut();
        if let Some(known) = all.get_mut(&call.thread).filter(|known| known.first_id == call.id) {
            known.missed = Some(result);
            if self.send(known.latest.id, result)? {
                all.remove(&call.thread);
            }
        }
        Ok(())
    }

    /// Sends a response. Returns false if no thread waits for it.
    pub fn send(&self, id: u64, result: Option<i64>) -> io::Result<bool> {
        let (val, error, flags) = match result {
            None => (0, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            Some(error @ -4095..0) => (0, error as i32, 0),
            Some(value) => (value, 0, 0),
        };
        let mut response = libc::seccomp_notif_resp { id, val, error, flags };
        let request = libc::SECCOMP_IOCTL_NOTIF_SEND;
        // SAFETY: the pointer is to a live struct of the type that this ioctl reads.
        if unsafe { libc::ioctl(self.descriptor.as_raw_fd(), request, &raw mut response) } == 0 {
            return Ok(true);
        }
        let error = io::Error::last_os_error();
        if error.raw_os_error() == Some(libc::ENOENT) { Ok(false) } else { Err(error) }
    }

    /// Installs a descriptor in the caller under `number`, or else the lowest free one, and returns its number.
    pub fn add_fd(
        &self,
        call: &Syscall,
        descriptor: BorrowedFd,
        number: Option<i32>,
        closes_on_exec: bool,
    ) -> io::Result<i32> {
        let mut given = libc::seccomp_notif_addfd {
            id: self.latest(call)?.id,
            flags: if number.is_some() { libc::SECCOMP_ADDFD_FLAG_SETFD as u32 } else { 0 },
            srcfd: descriptor.as_raw_fd() as u32,
            newfd: number.unwrap_or(0) as u32,
            newfd_flags: if closes_on_exec { libc::O_CLOEXEC as u32 } else { 0 },
        };
        let request = libc::SECCOMP_IOCTL_NOTIF_ADDFD;
        loop {
            // SAFETY: the pointer is to a live struct of the type that this ioctl reads.
            let number =
                unsafe { libc::ioctl(self.descriptor.as_raw_fd(), request, &raw mut given) };
            if number >= 0 {
                return Ok(number);
            }
            let error = io::Error::last_os_error();
            match error.raw_os_error() {
                Some(libc::EINTR) => {}
                Some(libc::ENOENT | libc::ESRCH) if self.renew(call.thread)? => {
                    given.id = self.latest(call)?.id
                }
                _ => return Err(error),
            }
        }
    }

    /// Forgets the calls of a process that has exited or has a new image, before the host reuses its threads' ids.
    pub fn forget_process(&self, process: Pid) {
        // SAFETY: the call takes no pointers, and the signal 0 is not sent.
        let exists = |thread: Pid| unsafe { libc::syscall(libc::SYS_tkill, thread, 0) } == 0;
        self.waiting.borrow_mut().retain(|thread, _| *thread != process && exists(*thread));
    }
}

pub(crate) fn pollfd(descriptor: &OwnedFd) -> libc::pollfd {
    libc::pollfd { fd: descriptor.as_raw_fd(), events: libc::POLLIN, revents: 0 }
}

/// True if a thread has reached a new ptrace stop.
fn has_trapped(thread: Pid) -> bool {
    let options = libc::WSTOPPED | libc::WNOHANG | libc::__WALL;
    // SAFETY: all fields are integers, and the kernel writes into a live variable.
    unsafe {
        let mut info: libc::siginfo_t = std::mem::zeroed();
        libc::waitid(libc::P_PID, thread as libc::id_t, &raw mut info, options);
        info.si_code == libc::CLD_TRAPPED
    }
}

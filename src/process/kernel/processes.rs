//! The life cycle of threads and processes: clone(2), execve(2), exit(2) and wait(2).

use retrial_trap::{Call, Pid};

use crate::{
    Warden,
    errno::Errno,
    futex::Place,
    kernel::{Kernel, On, Process, Reply, Thread, ThreadState, Wait},
};

/// The virtual pid of the initial process. Its threads and children get the following ids.
pub(crate) const FIRST_NUMBER: i32 = 100;

/// The limits on threads and processes. Beyond them, clone(2) fails with `EAGAIN`.
const MOST_THREADS: usize = 4_000;
const MOST_PROCESSES: usize = 100;

/// The offset of `si_pid` in `siginfo_t`.
const NUMBER_IN_SIGINFO: u64 = 16;

/// A thread or process that is being cloned and has not made its first call.
#[derive(Clone, Debug)]
pub(crate) struct Birth {
    /// The host's id, if it is known yet.
    pub id: Option<Pid>,
    /// The virtual id, which the program sees.
    number: i32,
    /// The `CLONE_*` flags.
    flags: u64,
    parent: Pid,
    /// The thread that called clone(2).
    caller: Pid,
    /// The `parent_tid` and `child_tid` pointers of clone(2).
    parent_number: u64,
    child_number: u64,
}

impl Birth {
    fn has(&self, flag: i32) -> bool {
        self.flags & flag as u32 as u64 != 0
    }
}

impl Kernel {
    pub fn parent_number(&self) -> i64 {
        let parent = self.process().parent;
        let parent = self.processes.iter().find(|process| Some(process.id) == parent);
        parent.map_or(1, |parent| parent.number.into())
    }

    /// set_tid_address(2): returns the thread id. The address is ignored, because initial threads are not joined.
    pub fn set_tid_address(&mut self, _call: &Call) -> Result<Reply, Errno> {
        Ok(Reply::Value(self.thread().number.into()))
    }

    /// clone(2). On x86-64 the `child_tid` argument precedes `tls`; on ARM it follows.
    pub fn clone_process(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [flags, _stack, parent_number, fourth, fifth, _] = call.arguments;
        let child_number = if cfg!(target_arch = "x86_64") { fourth } else { fifth };
        self.birth(flags, parent_number, child_number)
    }

    /// clone3(2). The first fields of `struct clone_args` are `flags`, `pidfd`, `child_tid` and `parent_tid`.
    pub fn clone3(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [flags, _pidfd, child_number, parent_number] = self.read_numbers(call.arguments[0])?;
        self.birth(flags, parent_number, child_number)
    }

    #[cfg(target_arch = "x86_64")]
    pub fn fork(&mut self, lends_memory: bool) -> Result<Reply, Errno> {
        let lending = (libc::CLONE_VFORK | libc::CLONE_VM) as u64;
        self.birth(if lends_memory { lending } else { 0 }, 0, 0)
    }

    fn birth(&mut self, flags: u64, parent_number: u64, child_number: u64) -> Result<Reply, Errno> {
        let is_process = flags & libc::CLONE_THREAD as u64 == 0;
        let living = self.processes.iter().filter(|process| !process.has_ended).count();
        if self.threads.len() >= MOST_THREADS || is_process && living >= MOST_PROCESSES {
            return Err(Errno(libc::EAGAIN));
        }
        let caller = self.thread();
        let parent = caller.process;
        let caller = caller.id;
        let number = self.next_number;
        self.next_number += 1;
        Ok(Reply::Bear(Birth {
            id: None,
            number,
            flags,
            parent,
            caller,
            parent_number,
            child_number,
        }))
    }

    /// Runs the clone in the host kernel. For a new process, the parent's result is replaced by the virtual pid.
    pub fn bear(&mut self, mut birth: Birth, call: &Call) -> Result<(), Errno> {
        if birth.has(libc::CLONE_THREAD) {
            self.supervisor.let_run(call)?;
            self.births.push(birth);
            return Ok(());
        }
        self.supervisor.run_changed(call, call.arguments)?;
        // With `CLONE_VFORK` the parent blocks until the child execs or exits.
        if !birth.has(libc::CLONE_VFORK) {
            let id = self.supervisor.result(call.thread)?;
            if id < 0 {
                self.supervisor.return_from(call.thread, id)?;
                return Ok(());
            }
            birth.id = Some(id as Pid);
            self.supervisor.return_from(call.thread, birth.number.into())?;
        }
        self.births.push(birth);
        Ok(())
    }

    /// Registers a cloned thread or process when it makes its first call.
    pub fn bring_up(&mut self, birth: Birth, id: Pid) -> Result<(), Errno> {
        let number = birth.number;
        let process = if birth.has(libc::CLONE_THREAD) { birth.parent } else { id };
        if process == id {
            self.add_process(&birth, id, number)?;
        }
        // Overwrite the ids that the host kernel stored with the virtual one.
        for (flag, process, address) in [
            (libc::CLONE_PARENT_SETTID, birth.parent, birth.parent_number),
            (libc::CLONE_CHILD_SETTID, process, birth.child_number),
        ] {
            if birth.has(flag) {
                self.supervisor.write(process, address, &number.to_ne_bytes())?;
            }
        }
        let clears = if birth.has(libc::CLONE_CHILD_CLEARTID) { birth.child_number } else { 0 };
        self.threads.push(Thread {
            id,
            number,
            process,
            state: ThreadState::Running,
            clears,
            busy: 0,
            called_at: 0,
            started_at: self.clock.now,
            earlier: None,
            polled: Vec::new(),
        });
        if birth.has(libc::CLONE_VFORK) {
            self.set_state(birth.caller, ThreadState::Lent(id));
        }
        Ok(())
    }

    fn add_process(&mut self, birth: &Birth, id: Pid, number: i32) -> Result<(), Errno> {
        self.supervisor.watch(id)?;
        if self.warden.is_none() {
            self.warden = Some(Warden::of(self.supervisor.first() as u32, &[])?);
        }
        let parent = self.processes.iter().find(|process| process.id == birth.parent);
        let parent = parent.ok_or(Errno(libc::ESRCH))?;
        let descriptors = parent.descriptors.clone();
        self.objects.share(&descriptors);
        self.processes.push(Process {
            id,
            number,
            parent: Some(birth.parent),
            descriptors,
            has_ended: false,
        });
        Ok(())
    }

    fn set_state(&mut self, thread: Pid, state: ThreadState) {
        if let Some(thread) = self.threads.iter_mut().find(|one| one.id == thread) {
            thread.state = state;
        }
    }

    /// execve(2). On success the process loses its other threads and its close-on-exec descriptors.
    pub fn load(&mut self, call: &Call) -> Result<(), Errno> {
        let process = self.thread().process;
        let seeds = self.draw(16).try_into().expect("16 bytes were requested");
        if !self.supervisor.load(call, process, seeds)? {
            return Ok(());
        }
        let closed = self.process_mut().descriptors.close_on_exec();
        self.release_all(closed);
        self.threads.retain(|thread| thread.process != process || thread.id == call.thread);
        self.return_memory(process)
    }

    /// Resumes the parent that vfork(2) suspended for this process, if any.
    fn return_memory(&mut self, process: Pid) -> Result<(), Errno> {
        let child = self.processes.iter().find(|one| one.id == process);
        let Some(number) = child.map(|child| child.number.into()) else { return Ok(()) };
        for thread in &mut self.threads {
            if matches!(thread.state, ThreadState::Lent(to) if to == process) {
                // It is still the child's turn, even if a signal has killed it.
                self.supervisor.set_free_calls(0);
                self.supervisor.result(thread.id)?;
                self.supervisor.return_from(thread.id, number)?;
                thread.state = ThreadState::Running;
            }
        }
        Ok(())
    }

    /// exit(2): terminates the thread and wakes a thread that joins it.
    pub fn leave(&mut self, call: &Call) -> Result<(), Errno> {
        let Thread { process, clears, .. } = *self.thread();
        self.supervisor.let_run(call)?;
        let is_last = self.threads.iter().filter(|thread| thread.process == process).count() == 1;
        if is_last {
            // The process exits with its last thread, and the supervisor reports that separately.
            return Ok(());
        }
        if clears != 0 {
            self.supervisor.wait_for_departure(process, clears);
            self.wake(Place { process, address: clears, may_be_shared: true }, u32::MAX, 1);
        }
        self.threads.retain(|thread| thread.id != call.thread);
        Ok(())
    }

    pub fn process_ended(&mut self, id: Pid) -> Result<(), Errno> {
        self.threads.retain(|thread| thread.process != id);
        self.return_memory(id)?;
        let Some(process) = self.processes.iter_mut().find(|process| process.id == id) else {
            return Ok(());
        };
        process.has_ended = true;
        let parent = process.parent;
        let closed = process.descriptors.close_all();
        self.release_all(closed);
        self.news = true;
        match parent {
            None => {
                let exit = self.supervisor.exit()?.ok_or(Errno(libc::ECHILD))?;
                self.end(exit);
            }
            Some(parent) => self.interrupt(parent, libc::SIGCHLD),
        }
        Ok(())
    }

    pub fn wait4(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [child, _, options, _, _, _] = call.arguments;
        self.wait_for_child(child as i32, options as i32)
    }

    pub fn waitid(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [kind, child, information, options, _, _] = call.arguments;
        let child = if kind as u32 == libc::P_PID { child as i32 } else { -1 };
        let reply = self.wait_for_child(child, options as i32)?;
        if matches!(reply, Reply::Value(0)) && information != 0 {
            self.write_int(information + NUMBER_IN_SIGINFO, 0)?;
        }
        Ok(reply)
    }

    /// Waits for the child with this virtual pid to exit, or for any child if `child` is not positive.
    fn wait_for_child(&mut self, child: i32, options: i32) -> Result<Reply, Errno> {
        let parent = self.thread().process;
        let mut is_there = false;
        for process in &self.processes {
            if process.parent == Some(parent) && (child <= 0 || process.number == child) {
                if process.has_ended {
                    return Ok(Reply::Bury(process.id));
                }
                is_there = true;
            }
        }
        if !is_there {
            return Err(Errno(libc::ECHILD));
        }
        if options & libc::WNOHANG != 0 {
            return Ok(Reply::Value(0));
        }
        Ok(Reply::Wait(Wait { on: On::Child, deadline: None, late: 0 }))
    }

    /// Reaps a child in the host kernel, translating between its virtual and host pid.
    pub fn bury(&mut self, child: Pid, call: &Call) -> Result<(), Errno> {
        let ended =
            self.processes.iter().position(|one| one.id == child).ok_or(Errno(libc::ECHILD))?;
        let number = self.processes[ended].number;
        let mut arguments = call.arguments;
        let is_by_kind = i64::from(call.number) == libc::SYS_waitid;
        if is_by_kind {
            arguments[0] = libc::P_PID.into();
        }
        arguments[usize::from(is_by_kind)] = child as u64;
        self.supervisor.run_changed(call, arguments)?;
        let result = self.supervisor.result(call.thread)?;
        let [_, _, information, options, ..] = call.arguments;
        if is_by_kind && information != 0 {
            self.write_int(information + NUMBER_IN_SIGINFO, number)?;
        }
        let result = if result > 0 { number.into() } else { result };
        self.supervisor.return_from(call.thread, result)?;
        if !is_by_kind || options as i32 & libc::WNOWAIT == 0 {
            self.processes.remove(ended);
        }
        Ok(())
    }
}

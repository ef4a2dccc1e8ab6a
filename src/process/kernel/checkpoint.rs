//! Stops all programs of a simulation, so that a fork of this process can continue with copies of them.
//!
//! A kernel's state is plain data, which the fork copies. It only has to learn the host's ids of the copied threads.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    io,
    sync::{Arc, Weak},
};

use retrial_env::Lock;
use retrial_trap::{Pid, Syscall, Template};

use crate::{
    files,
    kernel::{Kernel, On, Outcome, ThreadState, Wait},
};

thread_local! {
    /// The kernels of the simulation on this thread.
    static KERNELS: RefCell<Vec<Weak<Lock<Kernel>>>> = RefCell::default();

    /// What a program has done since [`Checkpoint::adopt`] that the stopped originals would notice.
    static INTERFERENCE: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Records that a program changes state which a copy shares with its original, and which is not restored. `what` is a
/// verb phrase.
pub(crate) fn record_interference(what: &'static str) {
    INTERFERENCE.set(Some(what));
}

/// Makes a kernel part of this thread's checkpoints.
pub(crate) fn register(kernel: Kernel) -> Arc<Lock<Kernel>> {
    let kernel = Arc::new(Lock::new(kernel));
    KERNELS.with_borrow_mut(|all| {
        all.retain(|it| it.strong_count() > 0);
        all.push(Arc::downgrade(&kernel));
    });
    kernel
}

/// The stopped programs of the simulation on this thread.
///
/// Errors are clauses such as `billing/1 cannot be copied: it has several processes`. After one, the programs can neither
/// continue nor be dropped, and this process must exit.
pub struct Checkpoint(Vec<Frozen>);

struct Frozen {
    kernel: Arc<Lock<Kernel>>,
    template: Template,
    /// The calls of the copy's threads, while it exists.
    copy: Vec<Syscall>,
}

impl Checkpoint {
    /// Stops the programs. It must be called from a task of the simulation, and not by an observer.
    ///
    /// # Errors
    /// Fails if a program has state that a copy would share with it.
    pub fn take() -> Result<Checkpoint, String> {
        let kernels: Vec<_> =
            KERNELS.with_borrow(|all| all.iter().filter_map(Weak::upgrade).collect());
        let frozen = kernels.into_iter().map(|kernel| {
            let template = attempt(&kernel, |kernel| {
                if let Some(obstacle) = kernel.obstacle() {
                    return Err(io::Error::other(obstacle));
                }
                let threads = kernel.threads.iter_mut();
                let threads = threads.map(|it| (*it.state.call(), it.clear_child_tid));
                kernel.supervisor.freeze(&threads.collect::<Vec<_>>())
            })?;
            Ok(Frozen { kernel, template, copy: Vec::new() })
        });
        frozen.collect::<Result<_, _>>().map(Checkpoint)
    }

    /// Copies the programs. A fork of this process must then call [`Self::adopt`]. After it has exited, this one must
    /// call [`Self::discard`].
    ///
    /// # Errors
    /// Fails if the host refuses a call.
    pub fn copy(&mut self) -> Result<(), String> {
        for Frozen { kernel, template, copy } in &mut self.0 {
            *copy = attempt(kernel, |kernel| kernel.supervisor.copy(template))?;
        }
        Ok(())
    }

    /// Lets the simulation continue with the copies.
    ///
    /// # Errors
    /// Fails if the host refuses a call.
    pub fn adopt(self) -> Result<(), String> {
        INTERFERENCE.set(None);
        self.0.iter().try_for_each(|Frozen { kernel, copy, .. }| {
            attempt(kernel, |kernel| {
                // It guards the template, and is not a child of this process.
                std::mem::forget(kernel.reaper.take());
                kernel.continue_in(copy);
                kernel.supervisor.adopt(copy[0].thread)
            })
        })
    }

    /// Checks, after the simulation has continued with the copies, that they were independent of the originals.
    ///
    /// # Errors
    /// Fails if not. The simulation may then have taken another course, and the originals are unusable.
    pub fn check_independence() -> Result<(), String> {
        INTERFERENCE.get().map_or(Ok(()), |what| Err(format!("a program {what}")))
    }

    /// Kills the copies, and undoes what they have done to the programs' shared memory and descriptors.
    ///
    /// # Errors
    /// Fails if that cannot be undone.
    pub fn discard(&mut self) -> Result<(), String> {
        self.0.iter().try_for_each(|Frozen { kernel, template, copy }| {
            attempt(kernel, |kernel| kernel.supervisor.discard(template, copy[0].thread))
        })
    }

    /// Lets the simulation continue with the programs themselves.
    ///
    /// # Errors
    /// Fails if the host refuses a call.
    pub fn release(self) -> Result<(), String> {
        self.0.iter().try_for_each(|Frozen { kernel, template, .. }| {
            attempt(kernel, |kernel| {
                let calls = kernel.supervisor.thaw(template)?;
                kernel.continue_in(&calls);
                Ok(())
            })
        })
    }
}

/// Runs `action`, and names the machine in its error.
fn attempt<T>(
    kernel: &Lock<Kernel>,
    action: impl FnOnce(&mut Kernel) -> io::Result<T>,
) -> Result<T, String> {
    let mut kernel = kernel.lock();
    action(&mut kernel).map_err(|error| format!("{} cannot be copied: {error}", kernel.host))
}

impl ThreadState {
    fn call(&mut self) -> &mut Syscall {
        match self {
            ThreadState::Running => unreachable!("no thread runs while its kernel is not polled"),
            ThreadState::Intercepted(call)
            | ThreadState::Runnable(call, _)
            | ThreadState::Blocked(call, _)
            | ThreadState::Vforked(call, _) => call,
        }
    }
}

impl Kernel {
    /// Returns why the program cannot be copied.
    fn obstacle(&self) -> Option<&'static str> {
        let first = self.supervisor.first();
        let is_changing = self.threads.iter().any(|it| {
            matches!(it.state, ThreadState::Running | ThreadState::Runnable(_, Outcome::Clone(_)))
        });
        let mappings = files::shared_mappings(first);
        let obstacles = [
            (!self.sandbox.has_namespaces(), "user namespaces are not available"),
            (self.processes.len() > 1, "it has several processes"),
            (self.threads.first().is_none_or(|it| it.id != first), "its main thread has exited"),
            (is_changing, "it is starting a thread or exiting"),
            (self.disk.is_some(), "it has a simulated disk"),
            (self.file_observer.is_some(), "its SQLite database is observed"),
            (!self.files.inotify.is_empty(), "it uses inotify"),
            (!self.files.stand_ins.is_empty(), "it holds a file lock"),
            (self.files.fifos.has_waiters(), "it is opening a named pipe"),
            (
                mappings.iter().any(|it| it.path.starts_with(b"/SYSV")),
                "it uses System V shared memory",
            ),
        ];
        obstacles.into_iter().find(|(applies, _)| *applies).map(|(_, obstacle)| obstacle)
    }

    /// Makes each thread wait in the corresponding one of these calls, whose thread may have another id on the host.
    fn continue_in(&mut self, calls: &[Syscall]) {
        let ids: BTreeMap<Pid, Pid> =
            self.threads.iter().zip(calls).map(|(old, new)| (old.id, new.thread)).collect();
        let rename = |id: &mut Pid| *id = ids.get(id).copied().unwrap_or(*id);
        let rename_in = |wait: &mut Wait| {
            if let On::Futex(futex) = &mut wait.on {
                rename(&mut futex.key.process);
            }
        };
        for (thread, new) in self.threads.iter_mut().zip(calls) {
            let call = thread.state.call();
            // The arguments may have been translated.
            *call = new.with_arguments(call.arguments);
            rename(&mut thread.id);
            rename(&mut thread.process);
            if let ThreadState::Blocked(_, wait) = &mut thread.state {
                rename_in(wait);
            }
        }
        for process in &mut self.processes {
            rename(&mut process.id);
            process.signals.host_ids().chain(process.timers.host_ids()).for_each(rename);
        }
        self.clock.spinner.iter_mut().for_each(rename);
        self.files.call = None;
    }
}

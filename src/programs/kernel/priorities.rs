//! Nice values and scheduling policies (sched(7)). They are remembered, within the rights of an ordinary user, and have
//! no effect on which thread runs.

use crate::errno::Errno;

/// The scheduling attributes of a thread. The default is `SCHED_OTHER` with a nice value of 0.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Priority {
    pub nice: i32,
    pub policy: i32,
    /// `SCHED_RESET_ON_FORK`. It has nothing to reset, because an ordinary user can raise no priority.
    pub resets_on_fork: bool,
    /// How often it has yielded without another call, and its CPU time when it last did.
    pub yields: (u64, u64),
}

impl Priority {
    /// Returns the attributes of a new thread or process.
    pub fn inherited(self) -> Self {
        Priority { resets_on_fork: false, yields: (0, 0), ..self }
    }

    /// Changes the policy. `level` is the static priority, which only the real-time policies have.
    pub fn set_policy(
        &mut self,
        policy: i32,
        level: i32,
        resets_on_fork: bool,
    ) -> Result<(), Errno> {
        match (policy, level) {
            (libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE, 0) => {}
            (libc::SCHED_FIFO | libc::SCHED_RR, 1..=99) | (libc::SCHED_DEADLINE, 0) => {
                return Err(Errno(libc::EPERM));
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        let leaves_idle = self.policy == libc::SCHED_IDLE && policy != libc::SCHED_IDLE;
        if leaves_idle || self.resets_on_fork && !resets_on_fork {
            return Err(Errno(libc::EPERM));
        }
        (self.policy, self.resets_on_fork) = (policy, resets_on_fork);
        Ok(())
    }
}

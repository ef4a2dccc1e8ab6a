//! Message queues: msgget(2), msgop(2) and msgctl(2).

use std::collections::VecDeque;

use retrial_trap::Syscall;

use super::{PERMISSIONS_BYTES, READ, WRITE, pids, wait};
use crate::{
    errno::Errno,
    kernel::Kernel,
    wait::{Outcome, SyscallResult},
};

/// Linux's default limits on the bytes of a message (`MSGMAX`) and of a queue (`MSGMNB`).
const MAX_MESSAGE_BYTES: u64 = 8192;
const MAX_QUEUE_BYTES: u64 = 16_384;

/// The index of `msg_qbytes` among the words after `msg_perm`.
const CAPACITY_WORD: u64 = 5;

#[derive(Default)]
pub(super) struct Queue {
    /// Each message's type and text.
    messages: VecDeque<(i64, Vec<u8>)>,
    /// Their total length.
    bytes: u64,
    /// The limit on that, and on their number.
    capacity: u64,
    /// The time and the pid of the last send, and of the last receive.
    sent: (u64, i32),
    received: (u64, i32),
}

impl Queue {
    /// Returns the index of the message that msgrcv(2) takes.
    fn select(&self, wanted: i64, flags: i32) -> Option<usize> {
        let mut kinds = self.messages.iter().map(|(kind, _)| *kind);
        match wanted {
            0 => kinds.position(|_| true),
            1.. => kinds.position(|kind| (kind == wanted) == (flags & libc::MSG_EXCEPT == 0)),
            _ => {
                let (kind, index) = kinds.zip(0..).min()?;
                (kind.unsigned_abs() <= wanted.unsigned_abs()).then_some(index)
            }
        }
    }
}

impl Kernel {
    pub(super) fn msgget(&mut self, call: &Syscall) -> SyscallResult {
        let [key, flags, ..] = call.arguments;
        let now = self.unix_seconds();
        let create = || Ok(Queue { capacity: MAX_QUEUE_BYTES, ..Queue::default() });
        Ok(Outcome::Return(self.ipc.queues.get([key, flags], now, create)?.into()))
    }

    pub(super) fn msgsnd(&mut self, call: &Syscall) -> SyscallResult {
        let [id, address, length, flags, ..] = call.arguments;
        self.ipc.queues.check_not_removed(id, self.thread().previous_wait.is_some())?;
        let [kind] = self.read_words(address)?;
        if length > MAX_MESSAGE_BYTES || (kind as i64) < 1 {
            return Err(Errno(libc::EINVAL));
        }
        let text = self.read_bytes(address + 8, length as usize)?;
        let sent = (self.unix_seconds(), self.process().virtual_pid);
        let queue = &mut self.ipc.queues.access(id, WRITE)?.object;
        if queue.bytes + length > queue.capacity || queue.messages.len() as u64 >= queue.capacity {
            return wait(flags as i32, libc::EAGAIN, None);
        }
        queue.messages.push_back((kind as i64, text));
        queue.bytes += length;
        queue.sent = sent;
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub(super) fn msgrcv(&mut self, call: &Syscall) -> SyscallResult {
        let [id, address, capacity, wanted, flags, _] = call.arguments;
        let flags = flags as i32;
        self.ipc.queues.check_not_removed(id, self.thread().previous_wait.is_some())?;
        if (capacity as i64) < 0 {
            return Err(Errno(libc::EINVAL));
        } else if flags & libc::MSG_COPY != 0 {
            // As on a kernel without `CONFIG_CHECKPOINT_RESTORE`.
            return Err(Errno(libc::ENOSYS));
        }
        let received = (self.unix_seconds(), self.process().virtual_pid);
        let queue = &mut self.ipc.queues.access(id, READ)?.object;
        let Some(index) = queue.select(wanted as i64, flags) else {
            return wait(flags, libc::ENOMSG, None);
        };
        if queue.messages[index].1.len() as u64 > capacity && flags & libc::MSG_NOERROR == 0 {
            return Err(Errno(libc::E2BIG));
        }
        let (kind, mut text) = queue.messages.remove(index).unwrap_or_default();
        queue.bytes -= text.len() as u64;
        queue.received = received;
        self.tasks.needs_retry = true;
        text.truncate(capacity as usize);
        self.write_bytes(address, &[&kind.to_ne_bytes()[..], &text].concat())?;
        Ok(Outcome::Return(text.len() as i64))
    }

    pub(super) fn msgctl(&mut self, call: &Syscall) -> SyscallResult {
        let [id, command, address, ..] = call.arguments;
        match command as i32 {
            libc::IPC_STAT => {
                let entry = self.ipc.queues.access(id, READ)?;
                let Queue { ref messages, bytes, capacity, sent, received } = entry.object;
                let (count, last) = (messages.len() as u64, pids(sent.1, received.1));
                let words = [sent.0, received.0, entry.changed, bytes, count, capacity, last, 0, 0];
                let status = entry.status(self.sandbox.user(), &words);
                self.write_bytes(address, &status)?;
            }
            libc::IPC_SET => {
                let (mode, now) = (self.read_ipc_mode(address)?, self.unix_seconds());
                let [capacity] =
                    self.read_words(address + PERMISSIONS_BYTES + 8 * CAPACITY_WORD)?;
                let entry = self.ipc.queues.access(id, 0)?;
                if capacity > MAX_QUEUE_BYTES {
                    return Err(Errno(libc::EPERM));
                }
                (entry.mode, entry.changed, entry.object.capacity) = (mode, now, capacity);
            }
            libc::IPC_RMID => {
                self.ipc.queues.entries.remove(&(id as i32)).ok_or(Errno(libc::EINVAL))?;
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }
}

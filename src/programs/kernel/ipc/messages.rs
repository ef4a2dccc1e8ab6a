//! Message queues: msgget(2), msgop(2) and msgctl(2).

use std::{collections::VecDeque, mem::offset_of};

use super::table::{Caller, READ, Table, WRITE, read_mode, wait};
use crate::{
    abi::{arguments::Ptr, ipc::MsqidDs},
    errno::Errno,
    wait::{Outcome, SyscallResult},
};

/// Linux's default limits on the bytes of a message (`MSGMAX`) and of a queue (`MSGMNB`).
const MAX_MESSAGE_BYTES: u64 = 8192;
const MAX_QUEUE_BYTES: u64 = 16_384;

#[derive(Default)]
pub(crate) struct Queue {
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

impl Table<Queue> {
    pub fn open(&mut self, key: i32, flags: i32, now: u64) -> SyscallResult {
        let create = || Ok(Queue { capacity: MAX_QUEUE_BYTES, ..Queue::default() });
        Ok(Outcome::Return(self.get(key, flags, now, create)?.into()))
    }

    /// A message is its type, which its text follows.
    pub fn send(
        &mut self,
        caller: &mut Caller<'_>,
        id: i32,
        message: Ptr<i64>,
        length: u64,
        flags: i32,
    ) -> SyscallResult {
        self.check_not_removed(id, caller)?;
        let kind = caller.memory.read(message)?;
        if length > MAX_MESSAGE_BYTES || kind < 1 {
            return Err(Errno(libc::EINVAL));
        }
        let text = caller.memory.read_bytes(message.element(1).cast(), length as usize)?;
        let queue = &mut self.access(id, WRITE)?.object;
        if queue.bytes + length > queue.capacity || queue.messages.len() as u64 >= queue.capacity {
            return wait(flags, libc::EAGAIN, None);
        }
        queue.messages.push_back((kind, text));
        queue.bytes += length;
        queue.sent = (caller.now, caller.pid);
        caller.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub fn receive(
        &mut self,
        caller: &mut Caller<'_>,
        id: i32,
        message: Ptr<i64>,
        capacity: u64,
        wanted: i64,
        flags: i32,
    ) -> SyscallResult {
        self.check_not_removed(id, caller)?;
        if (capacity as i64) < 0 {
            return Err(Errno(libc::EINVAL));
        } else if flags & libc::MSG_COPY != 0 {
            // As on a kernel without `CONFIG_CHECKPOINT_RESTORE`.
            return Err(Errno(libc::ENOSYS));
        }
        let queue = &mut self.access(id, READ)?.object;
        let Some(index) = queue.select(wanted, flags) else {
            return wait(flags, libc::ENOMSG, None);
        };
        if queue.messages[index].1.len() as u64 > capacity && flags & libc::MSG_NOERROR == 0 {
            return Err(Errno(libc::E2BIG));
        }
        let (kind, mut text) = queue.messages.remove(index).unwrap_or_default();
        queue.bytes -= text.len() as u64;
        queue.received = (caller.now, caller.pid);
        caller.tasks.needs_retry = true;
        text.truncate(capacity as usize);
        caller.memory.write_bytes(message.cast(), &[&kind.to_ne_bytes()[..], &text].concat())?;
        Ok(Outcome::Return(text.len() as i64))
    }

    pub fn control(
        &mut self,
        caller: &mut Caller<'_>,
        id: i32,
        command: i32,
        address: Ptr<MsqidDs>,
    ) -> SyscallResult {
        match command {
            libc::IPC_STAT => {
                let entry = self.access(id, READ)?;
                let Queue { ref messages, bytes, capacity, sent, received } = entry.object;
                let status = MsqidDs {
                    msg_perm: entry.permissions(),
                    msg_stime: sent.0,
                    msg_rtime: received.0,
                    msg_ctime: entry.changed,
                    msg_cbytes: bytes,
                    msg_qnum: messages.len(),
                    msg_qbytes: capacity,
                    msg_lspid: sent.1,
                    msg_lrpid: received.1,
                    ..MsqidDs::default()
                };
                caller.memory.write(address, &status)?;
            }
            libc::IPC_SET => {
                let (mode, now) = (read_mode(caller.memory, address.cast())?, caller.now);
                let capacity =
                    caller.memory.read(address.field(offset_of!(MsqidDs, msg_qbytes)))?;
                let entry = self.access(id, 0)?;
                if capacity > MAX_QUEUE_BYTES {
                    return Err(Errno(libc::EPERM));
                }
                (entry.mode, entry.changed, entry.object.capacity) = (mode, now, capacity);
            }
            libc::IPC_RMID => {
                self.entries.remove(&id).ok_or(Errno(libc::EINVAL))?;
            }
            _ => return Err(Errno(libc::EINVAL)),
        }
        caller.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }
}

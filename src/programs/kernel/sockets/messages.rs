//! Receives into the caller's buffers, as the flags of recv(2) ask, and handles out-of-band data.

use super::{
    Kind, SocketId, Sockets, Stack, State,
    address::Family,
    inbox::{Envelope, Received},
};
use crate::{
    descriptors::ObjectId,
    errno::Errno,
    memory::{Iovec, Memory, total_length, without_first},
};

/// A call on a socket that may transfer its data in several steps.
#[derive(Clone, Copy)]
pub(crate) struct Transfer {
    pub object: ObjectId,
    pub id: SocketId,
    pub flags: i32,
    /// The bytes that were transferred before the call blocked.
    pub done: usize,
}

impl Transfer {
    pub fn has(self, flag: i32) -> bool {
        self.flags & flag != 0
    }
}

/// How far a receive has come, in bytes.
#[derive(Clone, Copy)]
pub(crate) enum Progress {
    Complete(usize),
    /// The caller waits for more, if it may.
    Partial(usize),
    /// A datagram was taken, but could not be copied.
    Failed(Errno),
}

/// The result of a receive, apart from its data.
pub(crate) struct Delivered {
    pub progress: Progress,
    pub envelope: Envelope,
    /// `msg_flags`.
    pub flags: i32,
}

impl Delivered {
    fn nothing(progress: Progress) -> Delivered {
        Delivered { progress, envelope: Envelope::default(), flags: 0 }
    }
}

impl Sockets {
    /// Takes the last byte that a socket has sent out of band. Between machines, it stays in the stream.
    pub fn mark_urgent(&mut self, id: SocketId) {
        if let Some(peer) = self.peer_of(id).map(|peer| &mut self[peer])
            && !peer.options.is_set(libc::SOL_SOCKET, libc::SO_OOBINLINE)
        {
            peer.urgent = peer.inbox.take_last_byte();
        }
    }

    fn take_urgent(&mut self, transfer: Transfer) -> Result<u8, Errno> {
        let socket = &mut self[transfer.id];
        let byte = match socket.urgent {
            _ if socket.kind != Kind::Stream => return Err(Errno(libc::EOPNOTSUPP)),
            Some(byte) => byte,
            None if socket.family != Family::Unix && matches!(socket.state, State::Idle) => {
                return Err(Errno(libc::ENOTCONN));
            }
            None => return Err(Errno(libc::EINVAL)),
        };
        socket.urgent.take_if(|_| !transfer.has(libc::MSG_PEEK));
        Ok(byte)
    }
}

impl Stack<'_> {
    /// Receives without blocking. Unless it peeks, the caller must release the rights.
    pub fn receive(
        &mut self,
        memory: Memory,
        transfer: Transfer,
        iovecs: &[Iovec],
    ) -> Result<Delivered, Errno> {
        if transfer.has(libc::MSG_OOB) {
            memory.scatter(iovecs, &[self.sockets.take_urgent(transfer)?])?;
            return Ok(Delivered {
                flags: libc::MSG_OOB,
                ..Delivered::nothing(Progress::Complete(1))
            });
        } else if transfer.has(libc::MSG_ERRQUEUE) {
            return Err(Errno(libc::EAGAIN));
        }
        let (id, total) = (transfer.id, total_length(iovecs)?);
        let (peeks, asks_length) = (transfer.has(libc::MSG_PEEK), transfer.has(libc::MSG_TRUNC));
        let waits_for_all = transfer.has(libc::MSG_WAITALL) && self.sockets[id].is_stream();
        // With `MSG_TRUNC`, TCP discards the data (tcp(7)).
        let discards = asks_length && self.sockets[id].is_tcp();
        let mut done = if peeks { 0 } else { transfer.done };
        loop {
            if done > 0 && self.is_drained_and_broken(id) {
                // The next call reports the error.
                return Ok(Delivered::nothing(Progress::Complete(done)));
            }
            let copy_out = |bytes: &[u8]| {
                if discards { Ok(()) } else { memory.scatter(&without_first(iovecs, done), bytes) }
            };
            let received = match self.try_receive(id, total.saturating_sub(done), peeks, copy_out) {
                Err(Errno(libc::EFAULT)) if done > 0 => {
                    return Ok(Delivered::nothing(Progress::Complete(done)));
                }
                received => received?,
            };
            let Some(Received { bytes, length, envelope, fault }) = received else {
                return Ok(Delivered::nothing(Progress::Partial(done)));
            };
            done += if asks_length { length } else { bytes.len() };
            let is_last = bytes.is_empty() || !envelope.rights.is_empty();
            let progress = match fault {
                Some(error) => Progress::Failed(error),
                _ if !waits_for_all || is_last || done >= total => Progress::Complete(done),
                _ if peeks && self.sockets[id].is_read_shut => Progress::Complete(done),
                _ if peeks => Progress::Partial(done),
                _ => continue,
            };
            let flags = if length > bytes.len() { libc::MSG_TRUNC } else { 0 };
            return Ok(Delivered { progress, envelope, flags });
        }
    }

    fn is_drained_and_broken(&mut self, id: SocketId) -> bool {
        self.make_progress(id);
        self.sockets[id].inbox.is_empty() && self.sockets[id].error.is_some()
    }
}

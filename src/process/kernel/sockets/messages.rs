//! The send(2) and recv(2) families.

use retrial_trap::Syscall;

use super::{
    Family, Kind, SocketId, State,
    control::ControlBuffer,
    delivery::Sending,
    inbox::{Envelope, Received},
};
use crate::{
    descriptors::ObjectId,
    errno::Errno,
    kernel::Kernel,
    memory::{Iovec, total_length, without_first},
    streams::{Direction, MAX_TRANSFER_BYTES},
    wait::{Outcome, SyscallResult},
};

/// The layout of `struct msghdr`, in bytes. In `struct mmsghdr`, the message's length follows it.
const NAME_LENGTH_OFFSET: u64 = 8;
const CONTROL_LENGTH_OFFSET: u64 = 40;
const MSGHDR_BYTES: u64 = 56;
const MMSGHDR_BYTES: u64 = 64;

/// The limit on the buffers of a message, and on the messages of a call (`UIO_MAXIOV`).
const MAX_PARTS: u64 = 1024;

/// `struct msghdr`.
struct Header {
    name: u64,
    name_length: u64,
    iovecs: Vec<Iovec>,
    control: u64,
    control_length: u64,
    flags: i32,
}

/// A call on a socket that may transfer its data in several steps.
#[derive(Clone, Copy)]
struct Transfer {
    object: ObjectId,
    id: SocketId,
    flags: i32,
    /// The bytes that were transferred before the call blocked.
    done: usize,
}

/// The result of a receive, apart from its data.
struct Delivered {
    outcome: Outcome,
    envelope: Envelope,
    /// `msg_flags`.
    flags: i32,
}

impl Delivered {
    fn nothing(outcome: Outcome) -> Delivered {
        Delivered { outcome, envelope: Envelope::default(), flags: 0 }
    }
}

impl Transfer {
    fn has(self, flag: i32) -> bool {
        self.flags & flag != 0
    }
}

impl Kernel {
    fn transfer(&mut self, number: u64, flags: u64) -> Result<Transfer, Errno> {
        let (object, id) = self.socket_at(number)?;
        Ok(Transfer { object, id, flags: flags as i32, done: self.transferred() })
    }

    fn read_header(&self, address: u64) -> Result<Header, Errno> {
        let [name, name_length, iovecs, count, control, control_length, flags] =
            self.read_words(address)?;
        if count > MAX_PARTS {
            return Err(Errno(libc::EMSGSIZE));
        }
        let iovecs = self.read_iovecs(iovecs, count)?;
        Ok(Header { name, name_length, iovecs, control, control_length, flags: flags as i32 })
    }

    /// write(2) and writev(2) on a socket.
    pub fn send_plain(&mut self, number: u64, iovecs: &[Iovec]) -> SyscallResult {
        let transfer = self.transfer(number, 0)?;
        self.send(transfer, iovecs, Sending::default())
    }

    pub fn sendto(&mut self, call: &Syscall) -> SyscallResult {
        let [number, address, length, flags, name, name_length] = call.arguments;
        let transfer = self.transfer(number, flags)?;
        let sending = self.sending_to(transfer.id, name, name_length)?;
        self.send(transfer, &[Iovec { address, length: length as usize }], sending)
    }

    fn sending_to(&self, id: SocketId, name: u64, length: u64) -> Result<Sending, Errno> {
        let socket = &self.sockets[id];
        if name == 0 || length as u32 == 0 || socket.is_tcp() {
            return Ok(Sending::default());
        }
        let to = socket.destination(&self.read_address(name, length)?)?;
        Ok(Sending { to: Some(to), ..Sending::default() })
    }

    pub fn sendmsg(&mut self, call: &Syscall) -> SyscallResult {
        let [number, header, flags, ..] = call.arguments;
        let transfer = self.transfer(number, flags)?;
        self.send_message(transfer, &self.read_header(header)?)
    }

    fn send_message(&mut self, transfer: Transfer, header: &Header) -> SyscallResult {
        let mut sending = self.sending_to(transfer.id, header.name, header.name_length)?;
        // Ancillary data go with the first byte.
        if transfer.done == 0 {
            let family = self.sockets[transfer.id].family;
            sending.control = self.read_control(family, header.control, header.control_length)?;
        }
        self.send(transfer, &header.iovecs, sending)
    }

    fn send(
        &mut self,
        transfer: Transfer,
        iovecs: &[Iovec],
        mut sending: Sending,
    ) -> SyscallResult {
        let Transfer { object, id, flags, done } = transfer;
        let socket = &self.sockets[id];
        if socket.kind != Kind::Stream {
            let length = total_length(iovecs)?;
            if transfer.has(libc::MSG_OOB) {
                return Err(Errno(libc::EOPNOTSUPP));
            } else if length > MAX_TRANSFER_BYTES {
                return Err(Errno(libc::EMSGSIZE));
            }
            return match self.try_send(id, &self.gather(iovecs, length)?, &sending)? {
                Some(sent) => Ok(Outcome::Return(sent as i64)),
                None => self.wait_for(object, Direction::Write, flags, 0),
            };
        }
        let outcome = self.write_whole(object, iovecs, flags, done, |kernel, bytes| {
            let sent = kernel.try_send(id, bytes, &sending)?;
            sending = Sending::default();
            Ok(sent)
        })?;
        if transfer.has(libc::MSG_OOB) && matches!(outcome, Outcome::Return(1..)) {
            self.mark_urgent(id);
        }
        Ok(outcome)
    }

    /// Takes the last byte that a socket has sent out of band. Between machines, it stays in the stream.
    fn mark_urgent(&mut self, id: SocketId) {
        if let Some(peer) = self.sockets.peer_of(id).map(|peer| &mut self.sockets[peer])
            && !peer.options.is_set(libc::SOL_SOCKET, libc::SO_OOBINLINE)
        {
            peer.urgent = peer.inbox.take_last_byte();
        }
    }

    pub fn sendmmsg(&mut self, call: &Syscall) -> SyscallResult {
        self.for_each_message(call, Direction::Write, |kernel, transfer, address| {
            let header = kernel.read_header(address)?;
            let outcome = kernel.send_message(transfer, &header)?;
            let length = total_length(&header.iovecs)? as i64;
            // Nothing may follow a message that was cut short.
            Ok((matches!(outcome, Outcome::Return(sent) if sent == length), outcome))
        })
    }

    /// recvmmsg(2). As on Linux, the timeout is checked only after a message has arrived.
    pub fn recvmmsg(&mut self, call: &Syscall) -> SyscallResult {
        let timeout = call.arguments[4];
        let timeout = if timeout == 0 { u64::MAX } else { self.read_time(timeout)? };
        let has_time = self.clock.now < self.thread().called_at.saturating_add(timeout);
        self.for_each_message(call, Direction::Read, |kernel, transfer, address| {
            Ok((has_time, kernel.receive_message(call, transfer, address)?))
        })
    }

    /// Transfers an array of `struct mmsghdr`. `transfer_one` does not block, and also returns whether to go on.
    fn for_each_message(
        &mut self,
        call: &Syscall,
        direction: Direction,
        transfer_one: impl Fn(&mut Kernel, Transfer, u64) -> Result<(bool, Outcome), Errno>,
    ) -> SyscallResult {
        let [number, messages, count, flags, ..] = call.arguments;
        let whole = self.transfer(number, flags)?;
        let each = Transfer { flags: whole.flags | libc::MSG_DONTWAIT, done: 0, ..whole };
        let mut done = whole.done;
        while (done as u64) < u64::from(count as u32).min(MAX_PARTS) {
            let address = messages.wrapping_add(done as u64 * MMSGHDR_BYTES);
            match transfer_one(self, each, address) {
                Ok((goes_on, Outcome::Return(length))) => {
                    self.write_int(address.wrapping_add(MSGHDR_BYTES), length as i32)?;
                    done += 1;
                    if !goes_on {
                        break;
                    }
                }
                Err(Errno(libc::EAGAIN)) if done == 0 || !whole.has(libc::MSG_WAITFORONE) => {
                    return self.wait_for(whole.object, direction, whole.flags, done);
                }
                Err(error) if done == 0 => return Err(error),
                _ => break,
            }
        }
        Ok(Outcome::Return(done as i64))
    }

    pub fn recvfrom(&mut self, call: &Syscall) -> SyscallResult {
        let [number, address, length, flags, name, name_length] = call.arguments;
        let transfer = self.transfer(number, flags)?;
        let delivered = self.receive(transfer, &[Iovec { address, length: length as usize }])?;
        let written = self.write_sender(transfer.id, &delivered, name, name_length);
        self.finish(transfer, delivered, written)
    }

    pub fn recvmsg(&mut self, call: &Syscall) -> SyscallResult {
        let [number, header, flags, ..] = call.arguments;
        let transfer = self.transfer(number, flags)?;
        self.receive_message(call, transfer, header)
    }

    fn receive_message(
        &mut self,
        call: &Syscall,
        transfer: Transfer,
        address: u64,
    ) -> SyscallResult {
        let header = self.read_header(address)?;
        let delivered = self.receive(transfer, &header.iovecs)?;
        if !matches!(delivered.outcome, Outcome::Return(_)) {
            return Ok(delivered.outcome);
        }
        let capacity = if header.control == 0 { 0 } else { header.control_length as usize };
        let mut control = ControlBuffer::new(capacity);
        self.fill_control(call, transfer.id, &delivered.envelope, transfer.flags, &mut control);
        let flags = delivered.flags
            | transfer.flags & libc::MSG_CMSG_CLOEXEC
            | if control.is_truncated { libc::MSG_CTRUNC } else { 0 };
        let length = control.bytes.len() as u64;
        let mut written = self
            .write_sender(transfer.id, &delivered, header.name, address + NAME_LENGTH_OFFSET)
            .and_then(|()| self.write_bytes(header.control, &control.bytes));
        // On a TCP socket, both fields are usually zero before and after.
        if written.is_ok() && (length, flags) != (header.control_length, header.flags) {
            let fields = [&length.to_ne_bytes()[..], &flags.to_ne_bytes()].concat();
            written = self.write_bytes(address + CONTROL_LENGTH_OFFSET, &fields);
        }
        self.finish(transfer, delivered, written)
    }

    /// Writes the sender's address, which is empty for TCP and for an unnamed Unix socket.
    fn write_sender(
        &self,
        id: SocketId,
        delivered: &Delivered,
        name: u64,
        length: u64,
    ) -> Result<(), Errno> {
        if name == 0 || !matches!(delivered.outcome, Outcome::Return(_)) {
            return Ok(());
        }
        let from = delivered.envelope.from.as_ref();
        let bytes = from.map(|from| from.encode(self.sockets[id].family));
        self.write_address(&bytes.unwrap_or_default(), name, length)
    }

    /// Releases what a consumed message held, whether or not its results could be `written`.
    fn finish(
        &mut self,
        transfer: Transfer,
        delivered: Delivered,
        written: Result<(), Errno>,
    ) -> SyscallResult {
        if !transfer.has(libc::MSG_PEEK) {
            self.release_rights(delivered.envelope.rights);
        }
        written.map(|()| delivered.outcome)
    }

    fn receive(&mut self, mut transfer: Transfer, iovecs: &[Iovec]) -> Result<Delivered, Errno> {
        let Transfer { object, id, flags, .. } = transfer;
        if transfer.has(libc::MSG_OOB) {
            return self.receive_urgent(transfer, iovecs);
        } else if transfer.has(libc::MSG_ERRQUEUE) {
            return Err(Errno(libc::EAGAIN));
        }
        let total = total_length(iovecs)?;
        let peeks = transfer.has(libc::MSG_PEEK);
        let waits_for_all =
            self.sockets[id].kind == Kind::Stream && transfer.has(libc::MSG_WAITALL);
        loop {
            let done = if peeks { 0 } else { transfer.done };
            if done > 0 && self.is_drained_and_broken(id) {
                // The next call reports the error.
                return Ok(Delivered::nothing(Outcome::Return(done as i64)));
            }
            let Some(received) = self.try_receive(id, total.saturating_sub(done), peeks)? else {
                return self.wait_for(object, Direction::Read, flags, done).map(Delivered::nothing);
            };
            let is_last = received.bytes.is_empty() || !received.envelope.rights.is_empty();
            let delivered =
                self.copy_out(transfer, &without_first(iovecs, done), done, received)?;
            let Outcome::Return(length) = delivered.outcome else { return Ok(delivered) };
            transfer.done = length as usize;
            if !waits_for_all || is_last || transfer.done >= total {
                return Ok(delivered);
            }
            if peeks && self.sockets[id].is_read_shut {
                return Ok(delivered);
            } else if peeks {
                let outcome = self.wait_for(object, Direction::Read, flags, transfer.done)?;
                return Ok(Delivered { outcome, ..delivered });
            }
        }
    }

    fn is_drained_and_broken(&mut self, id: SocketId) -> bool {
        self.make_progress(id);
        self.sockets[id].inbox.is_empty() && self.sockets[id].error.is_some()
    }

    /// Copies received data to the caller's buffers, after `done` earlier bytes.
    fn copy_out(
        &mut self,
        transfer: Transfer,
        iovecs: &[Iovec],
        done: usize,
        received: Received,
    ) -> Result<Delivered, Errno> {
        let Received { bytes, length, envelope } = received;
        let asks_length = transfer.has(libc::MSG_TRUNC);
        let count = done + if asks_length { length } else { bytes.len() };
        let flags = if length > bytes.len() { libc::MSG_TRUNC } else { 0 };
        let delivered = Delivered { outcome: Outcome::Return(count as i64), envelope, flags };
        // With `MSG_TRUNC`, TCP discards the data (tcp(7)).
        if !(asks_length && self.sockets[transfer.id].is_tcp())
            && let Err(error) = self.scatter(iovecs, &bytes)
        {
            return self.finish(transfer, delivered, Err(error)).map(Delivered::nothing);
        }
        Ok(delivered)
    }

    fn receive_urgent(&mut self, transfer: Transfer, iovecs: &[Iovec]) -> Result<Delivered, Errno> {
        let socket = &mut self.sockets[transfer.id];
        let byte = match socket.urgent {
            _ if socket.kind != Kind::Stream => return Err(Errno(libc::EOPNOTSUPP)),
            Some(byte) => byte,
            None if socket.family != Family::Unix && matches!(socket.state, State::Idle) => {
                return Err(Errno(libc::ENOTCONN));
            }
            None => return Err(Errno(libc::EINVAL)),
        };
        socket.urgent.take_if(|_| !transfer.has(libc::MSG_PEEK));
        self.scatter(iovecs, &[byte])?;
        Ok(Delivered { flags: libc::MSG_OOB, ..Delivered::nothing(Outcome::Return(1)) })
    }
}

//! The send(2) and recv(2) families, and the passing of descriptors.

use std::{mem::offset_of, os::fd::AsFd as _, sync::Arc};

use zerocopy::IntoBytes as _;

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        socket::{Mmsghdr, Msghdr},
        time::Timespec,
    },
    errno::Errno,
    kernel::Kernel,
    memory::{Iovec, Memory, total_length},
    sockets::{
        Delivered, Family, Progress, Recipient, Right, Sending, SocketId, Transfer, read_address,
        write_address,
    },
    streams::{CopyOut, Direction, MAX_TRANSFER_BYTES},
    wait::{Outcome, SyscallResult},
};

/// The limit on the buffers of a message, and on the messages of a call (`UIO_MAXIOV`).
const MAX_PARTS: usize = 1024;

/// Reads the header of a message, and the list of its buffers.
fn read_header(memory: Memory, address: Ptr<Msghdr>) -> Result<(Msghdr, Vec<Iovec>), Errno> {
    let header = memory.read(address)?;
    if header.msg_iovlen > MAX_PARTS {
        return Err(Errno(libc::EMSGSIZE));
    }
    Ok((header, memory.read_iovecs(header.msg_iov.cast(), header.msg_iovlen as u64)?))
}

impl Kernel {
    pub(super) fn sendto(
        &mut self,
        fd: Fd,
        buffer: Ptr<u8>,
        length: usize,
        flags: i32,
        name: Ptr<u8>,
        name_length: u32,
    ) -> SyscallResult {
        let transfer = self.transfer(fd, flags)?;
        let sending = self.sending_to(transfer.id, name, name_length)?;
        self.send(transfer, &[Iovec { address: buffer.address(), length }], sending)
    }

    pub(super) fn sendmsg(&mut self, fd: Fd, message: Ptr<Msghdr>, flags: i32) -> SyscallResult {
        let transfer = self.transfer(fd, flags)?;
        let (header, iovecs) = read_header(self.memory(), message)?;
        self.send_message(transfer, &header, &iovecs)
    }

    pub(super) fn sendmmsg(
        &mut self,
        fd: Fd,
        messages: Ptr<Mmsghdr>,
        count: u32,
        flags: i32,
    ) -> SyscallResult {
        let whole = self.transfer(fd, flags)?;
        self.for_each_message(whole, messages, count, Direction::Write, |kernel, each, message| {
            let (header, iovecs) = read_header(kernel.memory(), message)?;
            let outcome = kernel.send_message(each, &header, &iovecs)?;
            let length = total_length(&iovecs)? as i64;
            // Nothing may follow a message that was cut short.
            Ok((matches!(outcome, Outcome::Return(sent) if sent == length), outcome))
        })
    }

    pub(super) fn recvfrom(
        &mut self,
        fd: Fd,
        buffer: Ptr<u8>,
        length: usize,
        flags: i32,
        name: Ptr<u8>,
        name_length: Ptr<i32>,
    ) -> SyscallResult {
        let transfer = self.transfer(fd, flags)?;
        let iovecs = [Iovec { address: buffer.address(), length }];
        self.receive(transfer, &iovecs, |kernel, delivered| {
            kernel.write_sender(transfer.id, delivered, name, name_length)
        })
    }

    pub(super) fn recvmsg(&mut self, fd: Fd, message: Ptr<Msghdr>, flags: i32) -> SyscallResult {
        let transfer = self.transfer(fd, flags)?;
        self.receive_message(transfer, message)
    }

    /// As on Linux, the timeout is checked only after a message has arrived.
    pub(super) fn recvmmsg(
        &mut self,
        fd: Fd,
        messages: Ptr<Mmsghdr>,
        count: u32,
        flags: i32,
        timeout: Ptr<Timespec>,
    ) -> SyscallResult {
        let timeout =
            self.memory().read_optional(timeout)?.map_or(Ok(u64::MAX), Timespec::to_nanos)?;
        let has_time = self.clock.now < self.thread().called_at.saturating_add(timeout);
        let whole = self.transfer(fd, flags)?;
        self.for_each_message(whole, messages, count, Direction::Read, |kernel, each, message| {
            Ok((has_time, kernel.receive_message(each, message)?))
        })
    }

    /// write(2) and writev(2) on a socket.
    pub(super) fn send_plain(&mut self, fd: Fd, iovecs: &[Iovec]) -> SyscallResult {
        let transfer = self.transfer(fd, 0)?;
        self.send(transfer, iovecs, Sending::default())
    }

    /// Writes to a socket, as a pipe's writer would; see [`Self::try_send`].
    pub(super) fn write_socket(
        &mut self,
        id: SocketId,
        bytes: &[u8],
    ) -> Result<Option<usize>, Errno> {
        self.try_send(id, bytes, &Sending::default())
    }

    /// Reads from a socket, and discards any ancillary data. Returns no bytes at the end; `None` if it would block.
    pub(super) fn read_socket(
        &mut self,
        id: SocketId,
        limit: usize,
        peeks: bool,
        copy_out: impl CopyOut,
    ) -> Result<Option<Vec<u8>>, Errno> {
        let Some(received) = self.net().try_receive(id, limit, peeks, copy_out)? else {
            return Ok(None);
        };
        if !peeks {
            self.release_rights(received.envelope.rights);
        }
        received.fault.map_or(Ok(Some(received.bytes)), Err)
    }

    fn transfer(&mut self, fd: Fd, flags: i32) -> Result<Transfer, Errno> {
        let (object, id) = self.socket_at(fd)?;
        Ok(Transfer { object, id, flags, done: self.transferred() })
    }

    /// Transfers an array of messages. `transfer_one` does not block, and also returns whether to go on.
    fn for_each_message(
        &mut self,
        whole: Transfer,
        messages: Ptr<Mmsghdr>,
        count: u32,
        direction: Direction,
        transfer_one: impl Fn(&mut Kernel, Transfer, Ptr<Msghdr>) -> Result<(bool, Outcome), Errno>,
    ) -> SyscallResult {
        let each = Transfer { flags: whole.flags | libc::MSG_DONTWAIT, done: 0, ..whole };
        let mut done = whole.done;
        while done < MAX_PARTS.min(count as usize) {
            let address = messages.element(done);
            match transfer_one(self, each, address.field(offset_of!(Mmsghdr, msg_hdr))) {
                Ok((goes_on, Outcome::Return(length))) => {
                    let at = address.field(offset_of!(Mmsghdr, msg_len));
                    self.memory().write(at, &(length as u32))?;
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

    fn sending_to(&self, id: SocketId, name: Ptr<u8>, length: u32) -> Result<Sending, Errno> {
        let socket = &self.sockets[id];
        if name.is_null() || length == 0 || socket.is_tcp() {
            return Ok(Sending::default());
        }
        let to = socket.destination(&read_address(self.memory(), name, length)?)?;
        Ok(Sending { to: Some(to), ..Sending::default() })
    }

    fn send_message(
        &mut self,
        transfer: Transfer,
        header: &Msghdr,
        iovecs: &[Iovec],
    ) -> SyscallResult {
        let mut sending = self.sending_to(transfer.id, header.msg_name, header.msg_namelen)?;
        // Ancillary data go with the first byte.
        if transfer.done == 0 {
            let socket = &self.sockets[transfer.id];
            sending.control = socket.read_control(self.memory(), header, || self.credentials())?;
        }
        self.send(transfer, iovecs, sending)
    }

    fn send(
        &mut self,
        transfer: Transfer,
        iovecs: &[Iovec],
        mut sending: Sending,
    ) -> SyscallResult {
        let Transfer { object, id, flags, done } = transfer;
        if !self.sockets[id].is_stream() {
            let length = total_length(iovecs)?;
            if transfer.has(libc::MSG_OOB) {
                return Err(Errno(libc::EOPNOTSUPP));
            } else if length > MAX_TRANSFER_BYTES {
                return Err(Errno(libc::EMSGSIZE));
            }
            return match self.try_send(id, &self.memory().gather(iovecs, length)?, &sending)? {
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
            self.sockets.mark_urgent(id);
        }
        Ok(outcome)
    }

    /// Sends a datagram, or as much of a stream as fits. Returns the number of bytes; `None` if it would block.
    fn try_send(
        &mut self,
        id: SocketId,
        bytes: &[u8],
        sending: &Sending,
    ) -> Result<Option<usize>, Errno> {
        if self.sockets[id].family() != Family::Unix {
            let pid = self.process().virtual_pid;
            return self.net().try_send(id, bytes, sending, pid);
        }
        let to = match self.sockets.unix_recipient(id, bytes.len(), sending.to.as_ref())? {
            Recipient::Peer(peer) => peer,
            Recipient::Named(name) => {
                self.sockets.find_unix(id, name, |path| self.paths().open_own_file(path))?
            }
        };
        let Some(length) = self.sockets.unix_room(id, to, bytes.len())? else { return Ok(None) };
        // In a stream, descriptors need a byte to go with.
        let is_message = length > 0 || !self.sockets[id].is_stream();
        let fds = if is_message { &sending.control.descriptors[..] } else { &[] };
        let (rights, credentials) = (self.acquire_rights(fds)?, self.credentials());
        self.net().send_unix(id, to, &bytes[..length], rights, credentials);
        Ok(Some(length))
    }

    /// Receives or blocks. If the call returns, `report` writes its other results; the message is consumed even if that fails.
    fn receive(
        &mut self,
        transfer: Transfer,
        iovecs: &[Iovec],
        report: impl FnOnce(&mut Kernel, &Delivered) -> Result<(), Errno>,
    ) -> SyscallResult {
        let memory = self.memory();
        let delivered = self.net().receive(memory, transfer, iovecs)?;
        let mut result = match delivered.progress {
            Progress::Complete(done) => Ok(Outcome::Return(done as i64)),
            Progress::Partial(done) => {
                self.wait_for(transfer.object, Direction::Read, transfer.flags, done)
            }
            Progress::Failed(error) => Err(error),
        };
        if matches!(result, Ok(Outcome::Return(_))) {
            result = report(self, &delivered).and(result);
        }
        if !transfer.has(libc::MSG_PEEK) {
            self.release_rights(delivered.envelope.rights);
        }
        result
    }

    fn receive_message(&mut self, transfer: Transfer, message: Ptr<Msghdr>) -> SyscallResult {
        let memory = self.memory();
        let (header, iovecs) = read_header(memory, message)?;
        self.receive(transfer, &iovecs, |kernel, delivered| {
            let envelope = &delivered.envelope;
            let capacity = if header.msg_control.is_null() { 0 } else { header.msg_controllen };
            let mut control = kernel.sockets[transfer.id].control_for(envelope, capacity);
            let closes_on_exec = transfer.has(libc::MSG_CMSG_CLOEXEC);
            control.put_rights(&envelope.rights, |it| kernel.install_right(it, closes_on_exec));
            let name_length = message.field(offset_of!(Msghdr, msg_namelen));
            kernel.write_sender(transfer.id, delivered, header.msg_name, name_length)?;
            memory.write_bytes(header.msg_control, &control.bytes)?;
            let msg_flags = delivered.flags
                | transfer.flags & libc::MSG_CMSG_CLOEXEC
                | if control.is_truncated { libc::MSG_CTRUNC } else { 0 };
            let updated = Msghdr { msg_controllen: control.bytes.len(), msg_flags, ..header };
            // On a TCP socket, both fields are usually zero before and after.
            if updated.as_bytes() == header.as_bytes() {
                return Ok(());
            }
            let fields = offset_of!(Msghdr, msg_controllen)..offset_of!(Msghdr, end_padding);
            memory.write_bytes(message.field(fields.start), &updated.as_bytes()[fields])
        })
    }

    /// Writes the sender's address, which is empty for TCP and for an unnamed Unix socket.
    fn write_sender(
        &self,
        id: SocketId,
        delivered: &Delivered,
        name: Ptr<u8>,
        length: Ptr<i32>,
    ) -> Result<(), Errno> {
        if name.is_null() {
            return Ok(());
        }
        let from = delivered.envelope.from.as_ref();
        let bytes = from.map(|from| from.encode(self.sockets[id].family()));
        write_address(self.memory(), &bytes.unwrap_or_default(), name, length)
    }

    /// Takes hold of the caller's descriptors, for a message.
    fn acquire_rights(&mut self, fds: &[Fd]) -> Result<Vec<Right>, Errno> {
        self.sockets.check_room_for_rights(fds.len())?;
        let mut rights = Vec::new();
        for &fd in fds {
            rights.push(if self.is_host_fd(fd) {
                let copy = self.paths().duplicate_from_program(fd).ok_or(Errno(libc::EBADF))?;
                Right::Host(Arc::new(copy))
            } else {
                Right::Virtual(self.object(fd)?)
            });
        }
        for right in &rights {
            if let Right::Virtual(object) = right {
                self.objects.acquire(*object);
            }
        }
        Ok(rights)
    }

    /// Lets go of the descriptors of a message that has been received or discarded.
    pub(super) fn release_rights(&mut self, rights: Vec<Right>) {
        if !rights.is_empty() {
            let objects = self.sockets.release_rights(rights);
            self.release_all(objects);
        }
    }

    /// Gives the caller a descriptor for a right; `None` if it has too many.
    fn install_right(&mut self, right: &Right, closes_on_exec: bool) -> Option<Fd> {
        match right {
            Right::Virtual(object) => self.allocate_fd(*object, closes_on_exec, 0).ok(),
            Right::Host(file) => {
                let call = self.tasks.call.as_ref()?;
                self.supervisor.install_fd(call, file.as_fd(), closes_on_exec).ok().map(Fd)
            }
        }
    }
}

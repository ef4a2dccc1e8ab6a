//! The calls that create, name, connect, configure and shut down a socket.

use crate::{
    abi::{
        USER,
        arguments::{Fd, Ptr},
        socket::Ucred,
    },
    descriptors::ObjectId,
    errno::Errno,
    files,
    kernel::Kernel,
    objects::Object,
    sockets::{
        Family, Name, Socket, SocketFile, SocketId, TYPE_FLAGS, family_and_kind, read_address,
        write_address,
    },
    streams::Direction,
    wait::{Outcome, SyscallResult},
};

/// The most bytes of an option's value that are kept.
const MAX_VALUE_BYTES: usize = 256;

impl Kernel {
    /// Looks up the socket of a descriptor; `EBADF` or `ENOTSOCK` if it has none.
    pub(super) fn socket_at(&mut self, fd: Fd) -> Result<(ObjectId, SocketId), Errno> {
        if self.is_open_on_host(fd) {
            return Err(Errno(libc::ENOTSOCK));
        }
        let object = self.object(fd)?;
        Ok((object, self.objects.socket(object).ok_or(Errno(libc::ENOTSOCK))?))
    }

    /// Returns the credentials of the calling process, with virtual ids.
    pub(super) fn credentials(&self) -> Ucred {
        let (uid, gid) = (USER, USER);
        Ucred { pid: self.process().virtual_pid, uid, gid }
    }

    /// Closes a socket whose last descriptor is gone.
    pub(super) fn close_socket(&mut self, id: SocketId) {
        let rights = self.net().close(id);
        self.release_rights(rights);
    }

    /// Returns the first descriptor for a socket. A failure leaves the socket as it is.
    fn open_socket(&mut self, id: SocketId, flags: i32) -> SyscallResult {
        let outcome = self.open_object(Object::Stub, flags & TYPE_FLAGS)?;
        if let Outcome::Return(number) = outcome {
            self.attach(Fd(number as i32), id)?;
        }
        Ok(outcome)
    }

    /// Puts a socket behind a descriptor that was opened for a stub.
    fn attach(&mut self, fd: Fd, id: SocketId) -> Result<(), Errno> {
        let object = self.object(fd)?;
        self.objects[object].object = Object::Socket(id);
        Ok(())
    }

    pub(super) fn socket(&mut self, family: i32, flags: i32, protocol: i32) -> SyscallResult {
        let (family, kind) = family_and_kind(family, flags, protocol)?;
        let id = self.sockets.add(Socket::new(family, kind))?;
        self.open_socket(id, flags).inspect_err(|_| self.close_socket(id))
    }

    pub(super) fn socketpair(
        &mut self,
        family: i32,
        flags: i32,
        protocol: i32,
        fds: Ptr<Fd>,
    ) -> SyscallResult {
        let (Family::Unix, kind) = family_and_kind(family, flags, protocol)? else {
            return Err(Errno(libc::EOPNOTSUPP));
        };
        let (memory, credentials) = (self.memory(), self.credentials());
        let pair = self.net().add_pair(kind, credentials)?;
        let opened = self.open_pair([Object::Stub, Object::Stub], flags & TYPE_FLAGS, fds.cast());
        let fds = opened.and_then(|_| Ok([memory.read(fds)?, memory.read(fds.element(1))?]));
        let fds = fds.inspect_err(|_| pair.into_iter().for_each(|id| self.close_socket(id)))?;
        self.attach(fds[0], pair[0])?;
        self.attach(fds[1], pair[1])?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn bind(&mut self, fd: Fd, address: Ptr<u8>, length: u32) -> SyscallResult {
        let (object, id) = self.socket_at(fd)?;
        let address = read_address(self.memory(), address, length)?;
        let pid = self.process().virtual_pid;
        match Name::decode(self.sockets[id].family(), &address)? {
            _ if self.sockets[id].is_bound() => return Err(Errno(libc::EINVAL)),
            Name::Inet(address) => self.net().bind_inet(id, address)?,
            Name::Unix(name) => {
                let permissions = self.objects[object].permissions.unwrap_or(0o777);
                let mode = || permissions & !files::umask_of(self.process().id);
                let file =
                    SocketFile::create(&name, mode, |path| self.paths().open_own_file(path))?;
                self.sockets.bind_unix(id, name, file)?;
            }
            Name::Netlink(port) => drop(self.sockets[id].bind_netlink(port, pid)),
        }
        Ok(Outcome::Return(0))
    }

    pub(super) fn listen(&mut self, fd: Fd, backlog: u32) -> SyscallResult {
        let (_, id) = self.socket_at(fd)?;
        let credentials = self.credentials();
        self.net().listen(id, backlog, credentials)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn accept(&mut self, fd: Fd, address: Ptr<u8>, length: Ptr<i32>) -> SyscallResult {
        self.accept4(fd, address, length, 0)
    }

    pub(super) fn accept4(
        &mut self,
        fd: Fd,
        address: Ptr<u8>,
        length: Ptr<i32>,
        flags: i32,
    ) -> SyscallResult {
        let (object, id) = self.socket_at(fd)?;
        if flags & !TYPE_FLAGS != 0 {
            return Err(Errno(libc::EINVAL));
        }
        let Some(accepted) = self.net().first_waiting(id)? else {
            return self.wait_for(object, Direction::Read, 0, 0);
        };
        if !address.is_null() {
            write_address(self.memory(), &self.sockets[accepted].peer_name(), address, length)?;
        }
        // Without a free descriptor, the connection stays in the queue.
        self.open_socket(accepted, flags).inspect(|_| self.net().accept(id, accepted))
    }

    pub(super) fn connect(&mut self, fd: Fd, address: Ptr<u8>, length: u32) -> SyscallResult {
        let (object, id) = self.socket_at(fd)?;
        let address = read_address(self.memory(), address, length)?;
        if self.sockets[id].is_disconnected_by(&address)? {
            self.sockets[id].disconnect();
            return Ok(Outcome::Return(0));
        }
        let is_nonblocking = self.objects[object].is_nonblocking;
        let (is_connected, unfinished) = match self.sockets[id].destination(&address)? {
            Name::Unix(name) => {
                self.sockets.autobind_for_credentials(id)?;
                let peer =
                    self.sockets.find_unix(id, &name, |path| self.paths().open_own_file(path))?;
                let credentials = self.credentials();
                (self.net().connect_unix(id, peer, credentials)?, libc::EAGAIN)
            }
            name => (self.net().connect(id, name, is_nonblocking)?, libc::EINPROGRESS),
        };
        if is_connected {
            return Ok(Outcome::Return(0));
        }
        self.wait_for(object, Direction::Write, 0, 0).map_err(|_| Errno(unfinished))
    }

    pub(super) fn getsockname(&mut self, fd: Fd, name: Ptr<u8>, length: Ptr<i32>) -> SyscallResult {
        let (_, id) = self.socket_at(fd)?;
        write_address(self.memory(), &self.sockets[id].name(), name, length)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn getpeername(&mut self, fd: Fd, name: Ptr<u8>, length: Ptr<i32>) -> SyscallResult {
        let (_, id) = self.socket_at(fd)?;
        self.net().make_progress(id);
        if !self.sockets[id].has_peer() {
            return Err(Errno(libc::ENOTCONN));
        }
        write_address(self.memory(), &self.sockets[id].peer_name(), name, length)?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn getsockopt(
        &mut self,
        fd: Fd,
        level: i32,
        name: i32,
        address: Ptr<u8>,
        length: Ptr<i32>,
    ) -> SyscallResult {
        let (_, id) = self.socket_at(fd)?;
        let memory = self.memory();
        let capacity = usize::try_from(memory.read(length)?).map_err(|_| Errno(libc::EINVAL))?;
        self.net().make_progress(id);
        let mut value = self.sockets[id].option(level, name)?;
        value.truncate(capacity);
        memory.write_with_length(address, &value, length.cast(), value.len())?;
        Ok(Outcome::Return(0))
    }

    pub(super) fn setsockopt(
        &mut self,
        fd: Fd,
        level: i32,
        name: i32,
        address: Ptr<u8>,
        length: i32,
    ) -> SyscallResult {
        let (_, id) = self.socket_at(fd)?;
        let length = usize::try_from(length).map_err(|_| Errno(libc::EINVAL))?;
        let value = self.memory().read_bytes(address, length.min(MAX_VALUE_BYTES))?;
        self.sockets[id].set_option(level, name, value)?;
        self.sockets[id].apply_timeouts();
        Ok(Outcome::Return(0))
    }

    pub(super) fn shutdown(&mut self, fd: Fd, how: i32) -> SyscallResult {
        let (_, id) = self.socket_at(fd)?;
        self.net().shutdown(id, how)?;
        Ok(Outcome::Return(0))
    }
}

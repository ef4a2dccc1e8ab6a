//! Unix domain sockets (unix(7)): their names, and connections between them.
//!
//! A bound path is a real socket file, so that every file operation works on it. No host socket stands behind it: a
//! connection is made to the simulated socket that created the file's inode.

use std::{
    ffi::OsStr,
    fs::File,
    os::unix::{
        ffi::OsStrExt as _,
        fs::{FileTypeExt as _, MetadataExt as _},
    },
    path::Path,
};

use rustix::fs::{AtFlags, FileType, Mode, OFlags};

use super::{
    Kind, SocketFile, SocketId, Sockets, Stack, State,
    address::{Family, Name},
    inbox::{Envelope, Right},
};
use crate::{abi::socket::Ucred, errno::Errno};

/// How much smaller than the send buffer a Unix datagram must be, in bytes.
const UNIX_DATAGRAM_MARGIN: usize = 32;

/// The number of names for autobind, which have five hexadecimal digits.
const AUTOBIND_NAMES: u32 = 1 << 20;

/// Where a message goes.
pub(crate) enum Recipient<'a> {
    Peer(SocketId),
    /// See [`Sockets::find_unix`].
    Named(&'a [u8]),
}

fn is_abstract(name: &[u8]) -> bool {
    name.first() == Some(&0)
}

impl SocketFile {
    /// Creates the file for a name; `None` unless that is a path. `open` opens a file if it is the program's own.
    pub fn create(
        path: &[u8],
        mode: impl FnOnce() -> u32,
        open: impl FnOnce(&Path) -> Result<Option<File>, Errno>,
    ) -> Result<Option<SocketFile>, Errno> {
        if path.is_empty() || is_abstract(path) {
            return Ok(None);
        }
        let start = path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
        let (directory, name) = path.split_at(start);
        let directory = Path::new(OsStr::from_bytes(directory)).join(".");
        let directory = open(&directory)?.ok_or(Errno(libc::EACCES))?;
        let name = OsStr::from_bytes(name);
        let mode = Mode::from_raw_mode(mode());
        match rustix::fs::mknodat(&directory, name, FileType::Socket, mode, 0) {
            Err(rustix::io::Errno::EXIST) => return Err(Errno(libc::EADDRINUSE)),
            result => result?,
        }
        // This process's own umask has been applied too. No thread of the program runs, so the file is still the same.
        rustix::fs::chmodat(&directory, name, mode, AtFlags::empty())?;
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let handle = File::from(rustix::fs::openat(&directory, name, flags, Mode::empty())?);
        let found = handle.metadata()?;
        Ok(Some(SocketFile { identity: (found.dev(), found.ino()), _handle: handle }))
    }
}

impl Sockets {
    /// Binds a socket to a path or an abstract name. An empty name asks for autobind.
    pub fn bind_unix(
        &mut self,
        id: SocketId,
        mut name: Vec<u8>,
        file: Option<SocketFile>,
    ) -> Result<(), Errno> {
        if name.is_empty() {
            // There are fewer sockets than names, so this ends.
            while name.is_empty() || self.with_abstract_name(id, &name).is_some() {
                self.last_name = (self.last_name + 1) % AUTOBIND_NAMES;
                name = format!("\0{:05x}", self.last_name).into_bytes();
            }
        } else if !is_abstract(&name) {
            self[id].file = file;
        } else if self.with_abstract_name(id, &name).is_some() {
            return Err(Errno(libc::EADDRINUSE));
        }
        self[id].local = Some(Name::Unix(name));
        Ok(())
    }

    /// Each type of socket has its own abstract namespace; this looks in that of `id`.
    fn with_abstract_name(&self, id: SocketId, name: &[u8]) -> Option<SocketId> {
        let kind = self[id].kind;
        let found = self.table.iter().find(|(_, socket)| {
            // An accepted socket shares its listener's name without holding it.
            socket.kind == kind
                && !socket.is_accepted
                && matches!(&socket.local, Some(Name::Unix(own)) if own == name)
        });
        found.map(|(id, _)| *id)
    }

    /// Finds the socket that `id` reaches under this name. `open` is as for [`SocketFile::create`].
    pub fn find_unix(
        &self,
        id: SocketId,
        name: &[u8],
        open: impl FnOnce(&Path) -> Result<Option<File>, Errno>,
    ) -> Result<SocketId, Errno> {
        let refused = Errno(libc::ECONNREFUSED);
        if name.is_empty() {
            return Err(Errno(libc::EINVAL));
        }
        if is_abstract(name) {
            return self.with_abstract_name(id, name).ok_or(refused);
        }
        // The host's sockets do not exist for the program.
        let file = open(Path::new(OsStr::from_bytes(name)))?;
        let file = file.ok_or(Errno(libc::ENOENT))?.metadata()?;
        if file.mode() & libc::S_IWUSR == 0 {
            return Err(Errno(libc::EACCES));
        }
        let identity = file.file_type().is_socket().then_some((file.dev(), file.ino()));
        let mut sockets = self.table.iter();
        let bound = sockets.find(|(_, socket)| {
            socket.file.as_ref().is_some_and(|it| Some(it.identity) == identity)
        });
        match bound.ok_or(refused)? {
            (found, socket) if socket.kind == self[id].kind => Ok(*found),
            _ => Err(Errno(libc::EPROTOTYPE)),
        }
    }

    /// Fails unless the datagram socket `to` takes messages from `from`: once connected, it takes only its peer's.
    fn check_may_send(&self, from: SocketId, to: SocketId) -> Result<(), Errno> {
        match self[to].state {
            State::Local(peer) if peer != from => Err(Errno(libc::EPERM)),
            _ => Ok(()),
        }
    }

    /// With `SO_PASSCRED`, an unbound socket gets a name when it connects or sends.
    pub fn autobind_for_credentials(&mut self, id: SocketId) -> Result<(), Errno> {
        let socket = &self[id];
        if socket.local.is_none() && socket.options.is_set(libc::SOL_SOCKET, libc::SO_PASSCRED) {
            self.bind_unix(id, Vec::new(), None)?;
        }
        Ok(())
    }

    /// Checks that a socket may send `length` bytes to this address, or else to its peer.
    pub fn unix_recipient<'a>(
        &mut self,
        id: SocketId,
        length: usize,
        to: Option<&'a Name>,
    ) -> Result<Recipient<'a>, Errno> {
        if self[id].is_stream() {
            let peer = self.peer_of(id).filter(|_| !self[id].is_write_shut);
            return match (to.is_some(), self[id].is_connected()) {
                (true, true) => Err(Errno(libc::EISCONN)),
                (true, false) => Err(Errno(libc::EOPNOTSUPP)),
                (false, false) => Err(Errno(libc::ENOTCONN)),
                (false, true) => peer.map(Recipient::Peer).ok_or(Errno(libc::EPIPE)),
            };
        }
        self.autobind_for_credentials(id)?;
        let socket = &mut self[id];
        socket.check_error()?;
        if length + UNIX_DATAGRAM_MARGIN > socket.buffer_bytes(libc::SO_SNDBUF) {
            return Err(Errno(libc::EMSGSIZE));
        }
        if socket.is_write_shut {
            return Err(Errno(libc::EPIPE));
        }
        match to {
            Some(Name::Unix(name)) if socket.kind == Kind::Datagram => Ok(Recipient::Named(name)),
            _ if !socket.is_connected() => Err(Errno(libc::ENOTCONN)),
            _ => self.peer_of(id).map(Recipient::Peer).ok_or_else(|| {
                self[id].disconnect();
                Errno(libc::ECONNREFUSED)
            }),
        }
    }

    /// Returns how many of `length` bytes `to` takes from `id` now; `None` if the sender must wait.
    pub fn unix_room(
        &self,
        id: SocketId,
        to: SocketId,
        length: usize,
    ) -> Result<Option<usize>, Errno> {
        let room = self.room(id, to);
        if self[id].is_stream() {
            return Ok((room > 0 || length == 0).then_some(length.min(room)));
        }
        self.check_may_send(id, to)?;
        if self[to].is_read_shut {
            return Err(Errno(libc::EPIPE));
        }
        Ok((room > 0).then_some(length))
    }
}

impl Stack<'_> {
    /// Queues what [`Sockets::unix_room`] has allowed.
    pub fn send_unix(
        &mut self,
        id: SocketId,
        to: SocketId,
        bytes: &[u8],
        rights: Vec<Right>,
        credentials: Ucred,
    ) {
        self.sockets.rights_in_flight += rights.len();
        let from = self.sockets[id].local.clone();
        let envelope = Envelope { from, rights, credentials: Some(credentials), header: None };
        if self.sockets[id].is_stream() {
            self.sockets.append(to, bytes, envelope);
        } else {
            self.sockets.push_datagram(to, bytes, envelope);
        }
        *self.needs_retry = true;
    }

    /// Connects a socket. Returns false if it must wait for room in the listener's backlog.
    pub fn connect_unix(
        &mut self,
        id: SocketId,
        mut peer: SocketId,
        credentials: Ucred,
    ) -> Result<bool, Errno> {
        let (socket, target) = (&self.sockets[id], &self.sockets[peer]);
        let (peer_name, peer_credentials) = (target.local.clone(), target.peer_credentials);
        if !socket.needs_connection() {
            self.sockets.check_may_send(id, peer)?;
        } else if !target.is_listening() || target.is_read_shut {
            return Err(Errno(libc::ECONNREFUSED));
        } else if socket.is_connected() {
            return Err(Errno(libc::EISCONN));
        } else if socket.is_listening() {
            return Err(Errno(libc::EINVAL));
        } else if !target.has_room() {
            return Ok(false);
        } else {
            let own_name = socket.local.clone().unwrap_or(Name::unbound(Family::Unix));
            let mut accepted = target.offspring(State::Local(id), peer_name.clone(), own_name);
            accepted.peer_credentials = Some(credentials);
            peer = self.sockets.enqueue(peer, accepted)?;
            self.sockets[id].peer_credentials = peer_credentials;
        }
        let socket = &mut self.sockets[id];
        socket.state = State::Local(peer);
        socket.peer = peer_name;
        socket.edge += 1;
        *self.needs_retry = true;
        Ok(true)
    }
}

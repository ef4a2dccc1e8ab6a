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

use super::{Family, SocketId, State, address::Name};
use crate::{errno::Errno, files, kernel::Kernel};

/// The number of names for autobind, which have five hexadecimal digits.
const AUTOBIND_NAMES: u32 = 1 << 20;

/// The file that a socket is bound to.
pub(super) struct SocketFile {
    /// The host's device and inode number.
    identity: (u64, u64),
    /// Keeps the host from reusing the inode after the file is unlinked.
    _handle: File,
}

fn is_abstract(name: &[u8]) -> bool {
    name.first() == Some(&0)
}

impl Kernel {
    /// Binds a socket to a path or an abstract name. An empty name asks for autobind. `permissions` are the socket's.
    pub(super) fn bind_unix(
        &mut self,
        id: SocketId,
        mut name: Vec<u8>,
        permissions: u32,
    ) -> Result<(), Errno> {
        if name.is_empty() {
            // There are fewer sockets than names, so this ends.
            while name.is_empty() || self.with_abstract_name(id, &name).is_some() {
                self.sockets.last_name = (self.sockets.last_name + 1) % AUTOBIND_NAMES;
                name = format!("\0{:05x}", self.sockets.last_name).into_bytes();
            }
        } else if !is_abstract(&name) {
            self.sockets[id].file = Some(self.create_socket_file(&name, permissions)?);
        } else if self.with_abstract_name(id, &name).is_some() {
            return Err(Errno(libc::EADDRINUSE));
        }
        self.sockets[id].local = Some(Name::Unix(name));
        Ok(())
    }

    fn create_socket_file(&self, path: &[u8], permissions: u32) -> Result<SocketFile, Errno> {
        let start = path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
        let (directory, name) = path.split_at(start);
        let directory = Path::new(OsStr::from_bytes(directory)).join(".");
        let directory = self.open_own_file(&directory)?.ok_or(Errno(libc::EACCES))?;
        let name = OsStr::from_bytes(name);
        let mode = Mode::from_raw_mode(permissions & !files::umask_of(self.process().id));
        match rustix::fs::mknodat(&directory, name, FileType::Socket, mode, 0) {
            Err(rustix::io::Errno::EXIST) => return Err(Errno(libc::EADDRINUSE)),
            result => result?,
        }
        // This process's own umask has been applied too. No thread of the program runs, so the file is still the same.
        rustix::fs::chmodat(&directory, name, mode, AtFlags::empty())?;
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let handle = File::from(rustix::fs::openat(&directory, name, flags, Mode::empty())?);
        let found = handle.metadata()?;
        Ok(SocketFile { identity: (found.dev(), found.ino()), _handle: handle })
    }

    /// Each type of socket has its own abstract namespace; this looks in that of `id`.
    fn with_abstract_name(&self, id: SocketId, name: &[u8]) -> Option<SocketId> {
        let kind = self.sockets[id].kind;
        let found = self.sockets.table.iter().find(|(_, socket)| {
            // An accepted socket shares its listener's name without holding it.
            socket.kind == kind
                && !socket.is_accepted
                && matches!(&socket.local, Some(Name::Unix(own)) if own == name)
        });
        found.map(|(id, _)| *id)
    }

    /// Finds the socket that `id` reaches under this name.
    pub(super) fn find_unix(&self, id: SocketId, name: &[u8]) -> Result<SocketId, Errno> {
        let refused = Errno(libc::ECONNREFUSED);
        if name.is_empty() {
            return Err(Errno(libc::EINVAL));
        }
        if is_abstract(name) {
            return self.with_abstract_name(id, name).ok_or(refused);
        }
        // The host's sockets do not exist for the program.
        let file = self.open_own_file(Path::new(OsStr::from_bytes(name)))?;
        let file = file.ok_or(Errno(libc::ENOENT))?.metadata()?;
        if file.mode() & libc::S_IWUSR == 0 {
            return Err(Errno(libc::EACCES));
        }
        let identity = file.file_type().is_socket().then_some((file.dev(), file.ino()));
        let mut sockets = self.sockets.table.iter();
        let bound = sockets.find(|(_, socket)| {
            socket.file.as_ref().is_some_and(|it| Some(it.identity) == identity)
        });
        match bound.ok_or(refused)? {
            (found, socket) if socket.kind == self.sockets[id].kind => Ok(*found),
            _ => Err(Errno(libc::EPROTOTYPE)),
        }
    }

    /// Fails unless the datagram socket `to` takes messages from `from`: once connected, it takes only its peer's.
    pub(super) fn check_may_send(&self, from: SocketId, to: SocketId) -> Result<(), Errno> {
        match self.sockets[to].state {
            State::Local(peer) if peer != from => Err(Errno(libc::EPERM)),
            _ => Ok(()),
        }
    }

    /// With `SO_PASSCRED`, an unbound socket gets a name when it connects or sends.
    pub(super) fn autobind_for_credentials(&mut self, id: SocketId) -> Result<(), Errno> {
        let socket = &self.sockets[id];
        if socket.local.is_none() && socket.options.is_set(libc::SOL_SOCKET, libc::SO_PASSCRED) {
            self.bind_unix(id, Vec::new(), 0)?;
        }
        Ok(())
    }

    /// Connects a socket. Returns false if it must wait for room in the listener's backlog.
    pub(super) fn connect_unix(&mut self, id: SocketId, name: &[u8]) -> Result<bool, Errno> {
        self.autobind_for_credentials(id)?;
        let mut peer = self.find_unix(id, name)?;
        let (socket, target) = (&self.sockets[id], &self.sockets[peer]);
        let (peer_name, peer_credentials) = (target.local.clone(), target.peer_credentials);
        if !socket.needs_connection() {
            self.check_may_send(id, peer)?;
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
            accepted.peer_credentials = Some(self.credentials());
            peer = self.sockets.enqueue(peer, accepted)?;
            self.sockets[id].peer_credentials = peer_credentials;
        }
        let socket = &mut self.sockets[id];
        socket.state = State::Local(peer);
        socket.peer = peer_name;
        socket.edge += 1;
        self.tasks.needs_retry = true;
        Ok(true)
    }
}

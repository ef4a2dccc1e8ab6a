//! The socket calls: addresses, connections and options (socket(7)).

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    task::{Context, Poll},
};

use retrial_env::{Address, Lock};
use retrial_trap::Syscall;

use crate::{
    descriptors::{Object, ObjectId, PipeBuffer, PipeEnd},
    dns::unmap_ipv4,
    errno::Errno,
    kernel::{Kernel, Outcome},
    streams::MAX_TRANSFER_BYTES,
    tcp::Tcp,
    udp::Udp,
};

/// The first ephemeral port, as in Linux.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

/// The value reported for `SO_SNDBUF` and `SO_RCVBUF`.
const BUFFER_BYTES: i32 = 131_072;

/// The layout of `struct msghdr`: its size in words, the offset of `msg_flags`, and its size in bytes.
const MSGHDR_WORDS: usize = 7;
const MSG_FLAGS_OFFSET: u64 = 48;
const MSGHDR_BYTES: u64 = 56;

impl Kernel {
    pub fn socket(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [family, kind, ..] = call.arguments;
        let flags = kind & (libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) as u64;
        let kind = kind as i32 & 0xf;
        let is_ipv6 = family as i32 == libc::AF_INET6;
        let object = match (family as i32, kind) {
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM) => {
                Object::Tcp(Box::new(Tcp::new(is_ipv6)))
            }
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_DGRAM) => Object::Udp(Udp::new(is_ipv6)),
            // connect(2) fails with `ENOENT` for every path.
            (libc::AF_UNIX, _) => Object::Stub,
            _ => return Err(Errno(libc::EAFNOSUPPORT)),
        };
        self.open_object(object, flags)
    }

    pub fn socketpair(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [family, kind, _, address, ..] = call.arguments;
        if family as i32 != libc::AF_UNIX {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let queues = [(); 2].map(|()| Arc::new(Lock::new(PipeBuffer::default())));
        let [one, other] = queues;
        let first = PipeEnd {
            incoming: Some(Arc::clone(&one)),
            outgoing: Some(Arc::clone(&other)),
            is_socket: true,
        };
        let second = PipeEnd { incoming: Some(other), outgoing: Some(one), is_socket: true };
        self.open_pair([Object::Pipe(first), Object::Pipe(second)], kind, address)
    }

    fn tcp(&mut self, id: ObjectId) -> Result<&mut Tcp, Errno> {
        match &mut self.opened(id).object {
            Object::Tcp(tcp) => Ok(tcp),
            _ => Err(Errno(libc::EOPNOTSUPP)),
        }
    }

    /// Reads a `struct sockaddr`; `EAFNOSUPPORT` unless it is IPv4 or IPv6.
    fn read_address(&self, address: u64, length: u64) -> Result<SocketAddr, Errno> {
        let bytes = self.read_bytes(address, length.min(128) as usize)?;
        let family = bytes.first_chunk().map(|family| i32::from(u16::from_ne_bytes(*family)));
        let port = bytes.get(2..4).map_or(0, |port| u16::from_be_bytes([port[0], port[1]]));
        let ip = match family {
            Some(libc::AF_INET) => {
                let ip: Option<[u8; 4]> = bytes.get(4..8).and_then(|ip| ip.try_into().ok());
                ip.map(|ip| IpAddr::from(Ipv4Addr::from(ip)))
            }
            Some(libc::AF_INET6) => {
                let ip: Option<[u8; 16]> = bytes.get(8..24).and_then(|ip| ip.try_into().ok());
                ip.map(|ip| IpAddr::from(Ipv6Addr::from(ip)))
            }
            _ => return Err(Errno(libc::EAFNOSUPPORT)),
        };
        Ok(SocketAddr::new(ip.ok_or(Errno(libc::EINVAL))?, port))
    }

    /// Writes a `struct sockaddr`, truncated to the caller's buffer, and stores its full length.
    fn write_address(
        &self,
        socket: SocketAddr,
        is_ipv6: bool,
        address: u64,
        length: u64,
    ) -> Result<(), Errno> {
        if address == 0 || length == 0 {
            return Ok(());
        }
        let mut bytes = Vec::new();
        if is_ipv6 {
            let ip = match unmap_ipv4(socket.ip()) {
                IpAddr::V4(four) => four.to_ipv6_mapped(),
                IpAddr::V6(six) => six,
            };
            bytes.extend((libc::AF_INET6 as u16).to_ne_bytes());
            bytes.extend(socket.port().to_be_bytes());
            bytes.extend([0; 4]);
            bytes.extend(ip.octets());
            bytes.extend([0; 4]);
        } else {
            let IpAddr::V4(ip) = unmap_ipv4(socket.ip()) else { return Err(Errno(libc::EINVAL)) };
            bytes.extend((libc::AF_INET as u16).to_ne_bytes());
            bytes.extend(socket.port().to_be_bytes());
            bytes.extend(ip.octets());
            bytes.extend([0; 8]);
        }
        let capacity = self.read_int(length)?.max(0) as usize;
        self.write_bytes(address, &bytes[..capacity.min(bytes.len())])?;
        self.write_int(length, bytes.len() as i32)
    }

    /// Returns the source address for a connection to `peer`: loopback or this machine's address.
    fn own_ip(&self, peer: IpAddr) -> IpAddr {
        let own = self.hosts.address_of(&self.host).filter(|_| !unmap_ipv4(peer).is_loopback());
        IpAddr::V4(own.unwrap_or(Ipv4Addr::LOCALHOST))
    }

    /// Allocates the next ephemeral port.
    fn allocate_port(&mut self) -> u16 {
        self.ports = self.ports.wrapping_add(1) % (u16::MAX - FIRST_EPHEMERAL_PORT);
        FIRST_EPHEMERAL_PORT + self.ports
    }

    pub fn bind(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, address, length, ..] = call.arguments;
        let id = self.object(socket)?;
        let mut local = self.read_address(address, length)?;
        if local.port() == 0 {
            local.set_port(self.allocate_port());
        }
        match &mut self.opened(id).object {
            Object::Tcp(tcp) => tcp.local = Some(local),
            Object::Udp(udp) => udp.local = Some(local),
            _ => return Err(Errno(libc::EOPNOTSUPP)),
        }
        Ok(Outcome::Return(0))
    }

    pub fn listen(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let id = self.object(call.arguments[0])?;
        if self.tcp(id)?.is_listening() {
            return Ok(Outcome::Return(0));
        }
        let port = self.allocate_port();
        let any = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port);
        let tcp = self.tcp(id)?;
        let local = *tcp.local.get_or_insert(any);
        let waker = self.waker();
        let mut listening = self.env.network.listen(Address::new("0.0.0.0", local.port()));
        match listening.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(listener) => self.tcp(id)?.listen(listener?),
            Poll::Pending => return Err(Errno(libc::EADDRNOTAVAIL)),
        }
        Ok(Outcome::Return(0))
    }

    /// accept(2) and accept4(2). `flags` apply to the new socket.
    pub fn accept(&mut self, call: &Syscall, flags: u64) -> Result<Outcome, Errno> {
        let [socket, address, length, ..] = call.arguments;
        let id = self.object(socket)?;
        let waker = self.waker();
        let listening = self.tcp(id)?;
        let is_ipv6 = listening.is_ipv6;
        let own = listening.local;
        let Some((stream, from)) = listening.accept(&mut Context::from_waker(&waker))? else {
            return self.wait_for(id, 0);
        };
        let ip = self.hosts.address_of(&from.host).unwrap_or(Ipv4Addr::LOCALHOST);
        let peer = SocketAddr::new(ip.into(), from.port);
        let mut tcp = Tcp::accepted(stream, is_ipv6);
        tcp.peer = Some(peer);
        tcp.local = own.map(|own| SocketAddr::new(self.own_ip(peer.ip()), own.port()));
        self.connections += 1;
        tcp.number = self.observer.on_accept(self.connections, &from).then_some(self.connections);
        self.write_address(peer, is_ipv6, address, length)?;
        self.open_object(Object::Tcp(Box::new(tcp)), flags)
    }

    pub fn connect(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, address, length, ..] = call.arguments;
        let id = self.object(socket)?;
        if matches!(self.opened(id).object, Object::Stub) {
            return Err(Errno(libc::ENOENT));
        }
        let peer = self.read_address(address, length)?;
        let port = self.allocate_port();
        let local = SocketAddr::new(self.own_ip(peer.ip()), port);
        if let Object::Udp(udp) = &mut self.opened(id).object {
            udp.peer = Some(peer);
            udp.local.get_or_insert(local);
            return Ok(Outcome::Return(0));
        }
        let Some(machine) = self.hosts.machine_at(peer) else {
            self.observer.on_unreachable(&unmap_ipv4(peer.ip()).to_string(), Some(peer.port()));
            return Err(Errno(libc::ENETUNREACH));
        };
        let is_retry = self.thread().previous_wait.is_some();
        let waker = self.waker();
        let context = &mut Context::from_waker(&waker);
        if !self.tcp(id)?.is_new() {
            let tcp = self.tcp(id)?;
            return match tcp.is_connected(context) {
                Some(true) if is_retry => Ok(Outcome::Return(0)),
                Some(true) => Err(Errno(libc::EISCONN)),
                Some(false) => Err(tcp.take_error().unwrap_or(Errno(libc::ECONNABORTED))),
                None if is_retry => self.wait_for(id, 0),
                None => Err(Errno(libc::EALREADY)),
            };
        }
        let attempt = self.env.network.connect(machine.clone());
        self.connections += 1;
        let number = self.connections;
        let tcp = self.tcp(id)?;
        tcp.local.get_or_insert(local);
        tcp.peer = Some(peer);
        tcp.number = Some(number);
        tcp.connect(attempt);
        // The future is lazy: polling it starts the attempt.
        tcp.is_connected(context);
        self.observer.on_connect(number, &machine);
        // A non-blocking socket gets `EINPROGRESS` instead of `EAGAIN`.
        self.wait_for(id, 0).map_err(|_| Errno(libc::EINPROGRESS))
    }

    /// Closes a connection whose last descriptor is gone.
    pub fn close_connection(&mut self, tcp: Tcp) {
        if let Some(number) = tcp.number {
            self.observer.on_disconnect(number);
        }
    }

    pub fn getsockname(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, address, length, ..] = call.arguments;
        let id = self.object(socket)?;
        let none = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), 0);
        let (local, is_ipv6) = match &self.opened(id).object {
            Object::Tcp(tcp) => (tcp.local.unwrap_or(none), tcp.is_ipv6),
            Object::Udp(udp) => (udp.local.unwrap_or(none), udp.is_ipv6),
            _ => return self.write_unnamed(address, length),
        };
        self.write_address(local, is_ipv6, address, length)?;
        Ok(Outcome::Return(0))
    }

    /// Writes the address of an unnamed `AF_UNIX` socket, which is just the family.
    fn write_unnamed(&self, address: u64, length: u64) -> Result<Outcome, Errno> {
        self.write_bytes(address, &(libc::AF_UNIX as u16).to_ne_bytes())?;
        self.write_int(length, 2)?;
        Ok(Outcome::Return(0))
    }

    pub fn getpeername(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, address, length, ..] = call.arguments;
        let id = self.object(socket)?;
        let (peer, is_ipv6) = match &self.opened(id).object {
            Object::Tcp(tcp) => (tcp.peer, tcp.is_ipv6),
            Object::Udp(udp) => (udp.peer, udp.is_ipv6),
            Object::Pipe(_) => return self.write_unnamed(address, length),
            _ => (None, false),
        };
        let peer = peer.ok_or(Errno(libc::ENOTCONN))?;
        self.write_address(peer, is_ipv6, address, length)?;
        Ok(Outcome::Return(0))
    }

    pub fn getsockopt(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, level, name, value, length, _] = call.arguments;
        let id = self.object(socket)?;
        let waker = self.waker();
        let number = match (level as i32, name as i32) {
            (libc::SOL_SOCKET, libc::SO_ERROR) => match &mut self.opened(id).object {
                Object::Tcp(tcp) => {
                    tcp.is_connected(&mut Context::from_waker(&waker));
                    tcp.take_error().map_or(0, |Errno(error)| error)
                }
                _ => 0,
            },
            (libc::SOL_SOCKET, libc::SO_TYPE) => match self.opened(id).object {
                Object::Udp(_) => libc::SOCK_DGRAM,
                _ => libc::SOCK_STREAM,
            },
            (libc::SOL_SOCKET, libc::SO_DOMAIN) => match &self.opened(id).object {
                Object::Tcp(tcp) if tcp.is_ipv6 => libc::AF_INET6,
                Object::Tcp(_) | Object::Udp(_) => libc::AF_INET,
                _ => libc::AF_UNIX,
            },
            (libc::SOL_SOCKET, libc::SO_ACCEPTCONN) => match &self.opened(id).object {
                Object::Tcp(tcp) => tcp.is_listening().into(),
                _ => 0,
            },
            (libc::SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => BUFFER_BYTES,
            _ => 0,
        };
        let capacity = self.read_int(length)?.clamp(0, 4) as usize;
        self.write_bytes(value, &number.to_ne_bytes()[..capacity])?;
        self.write_int(length, capacity as i32)?;
        Ok(Outcome::Return(0))
    }

    /// setsockopt(2). Accepts every option, and implements only `SO_RCVTIMEO`.
    pub fn setsockopt(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, level, name, value, _, _] = call.arguments;
        let id = self.object(socket)?;
        if (level as i32, name as i32) == (libc::SOL_SOCKET, libc::SO_RCVTIMEO) {
            let [seconds, micros] = self.read_words(value)?;
            let timeout = seconds * 1_000_000_000 + micros * 1000;
            let timeout = (timeout > 0).then_some(timeout);
            match &mut self.opened(id).object {
                Object::Tcp(tcp) => tcp.timeout = timeout,
                Object::Udp(udp) => udp.timeout = timeout,
                _ => {}
            }
        }
        Ok(Outcome::Return(0))
    }

    pub fn shutdown(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, how, ..] = call.arguments;
        let id = self.object(socket)?;
        let waker = self.waker();
        if how as i32 != libc::SHUT_RD
            && let Object::Tcp(tcp) = &mut self.opened(id).object
        {
            tcp.shut_down(&mut Context::from_waker(&waker));
        }
        self.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub fn sendto(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, buffer, length, flags, address, address_length] = call.arguments;
        let id = self.object(socket)?;
        let bytes = self.read_bytes(buffer, (length as usize).min(MAX_TRANSFER_BYTES))?;
        self.send_message(id, &bytes, flags as i32, address, address_length)
    }

    fn send_message(
        &mut self,
        id: ObjectId,
        bytes: &[u8],
        flags: i32,
        address: u64,
        address_length: u64,
    ) -> Result<Outcome, Errno> {
        if address != 0 && matches!(self.opened(id).object, Object::Udp(_)) {
            let to = self.read_address(address, address_length)?;
            return Ok(Outcome::Return(self.send_datagram(id, bytes, to)? as i64));
        }
        self.send(id, bytes, flags)
    }

    pub fn recvfrom(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, buffer, length, flags, address, address_length] = call.arguments;
        let id = self.object(socket)?;
        self.write_sender(id, address, address_length)?;
        let iovec = crate::memory::Iovec { address: buffer, length: length as usize };
        self.receive(id, &[iovec], flags as i32)
    }

    /// Writes the address of the next datagram's sender.
    fn write_sender(&mut self, id: ObjectId, address: u64, length: u64) -> Result<(), Errno> {
        if let Object::Udp(udp) = &self.opened(id).object
            && let Some(sender) = udp.next_sender()
        {
            let is_ipv6 = udp.is_ipv6;
            self.write_address(sender, is_ipv6, address, length)?;
        }
        Ok(())
    }

    pub fn sendmsg(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, message, flags, ..] = call.arguments;
        self.send_msghdr(socket, message, flags as i32)
    }

    /// Sends what a `struct msghdr` describes.
    fn send_msghdr(&mut self, socket: u64, message: u64, flags: i32) -> Result<Outcome, Errno> {
        let id = self.object(socket)?;
        let [address, length, iovecs, count, _, _, _] = self.read_words::<MSGHDR_WORDS>(message)?;
        let iovecs = self.read_iovecs(iovecs, count)?;
        let bytes = self.gather(&iovecs, MAX_TRANSFER_BYTES)?;
        self.send_message(id, &bytes, flags, address, u64::from(length as u32))
    }

    /// sendmmsg(2): sends each message and stores the number of bytes sent in its `msg_len`.
    pub fn sendmmsg(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, messages, count, flags, ..] = call.arguments;
        let mut sent = 0;
        for index in 0..count.min(1024) {
            let message = messages + index * (MSGHDR_BYTES + 8);
            match self.send_msghdr(socket, message, flags as i32) {
                Ok(Outcome::Return(length)) => {
                    self.write_int(message + MSGHDR_BYTES, length as i32)?;
                    sent += 1;
                }
                other if sent == 0 => return other,
                _ => break,
            }
        }
        Ok(Outcome::Return(sent))
    }

    pub fn recvmsg(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [socket, message, flags, ..] = call.arguments;
        let id = self.object(socket)?;
        let [address, _, iovecs, count, _, _, _] = self.read_words::<MSGHDR_WORDS>(message)?;
        let iovecs = self.read_iovecs(iovecs, count)?;
        self.write_sender(id, address, message + 8)?;
        let outcome = self.receive(id, &iovecs, flags as i32)?;
        if let Outcome::Return(_) = outcome {
            // No control data, and no flags.
            self.write_words(message + MSG_FLAGS_OFFSET - 8, &[0])?;
            self.write_int(message + MSG_FLAGS_OFFSET, 0)?;
        }
        Ok(outcome)
    }
}

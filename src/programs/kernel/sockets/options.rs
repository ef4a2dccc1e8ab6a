//! getsockopt(2) and setsockopt(2).
//!
//! Every option of a socket's protocols keeps its value. Those that tune the network, such as `TCP_NODELAY`, have no
//! further effect, except for keep-alive and `TCP_USER_TIMEOUT`.

use std::{mem::offset_of, time::Duration};

use linux_raw_sys::net;
use retrial_sim::{KeepAlive, TcpTimeouts};
use zerocopy::IntoBytes as _;

use super::{Kind, Options, Socket, address::Family, control::DEFAULT_HOP_LIMIT};
use crate::{
    abi::{
        socket::{Linger, Ucred, prefix},
        time::{SECOND, Timeval},
    },
    errno::Errno,
    streams::Direction,
};

/// The default size of a socket buffer, and the most that a program may ask for (`net.core.wmem_max`), in bytes.
const BUFFER_BYTES: i32 = 212_992;

/// The default size of a TCP socket's buffers, in bytes.
const TCP_BUFFER_BYTES: i32 = 131_072;

/// The smallest send and receive buffer, in bytes.
const MIN_BUFFER_BYTES: (i32, i32) = (4_608, 2_304);

/// The size of `struct tcp_info` in Linux 6.1, and its states.
const TCP_INFO_BYTES: usize = offset_of!(net::tcp_info, tcpi_rcv_wnd);
const TCP_ESTABLISHED: u8 = 1;
const TCP_CLOSE: u8 = 7;
const TCP_CLOSE_WAIT: u8 = 8;
const TCP_LISTEN: u8 = 10;

impl Options {
    fn int(&self, level: i32, name: i32) -> Option<i32> {
        prefix(self.0.get(&(level, name))?).ok()
    }

    /// True if the option has been set to something other than 0.
    pub fn is_set(&self, level: i32, name: i32) -> bool {
        self.int(level, name).is_some_and(|value| value != 0)
    }

    /// True if `SO_LINGER` is on, with a time of 0.
    pub fn resets_on_close(&self) -> bool {
        let linger = self.0.get(&(libc::SOL_SOCKET, libc::SO_LINGER));
        linger.is_some_and(|it| {
            prefix(it).is_ok_and(|it: Linger| it.l_onoff != 0 && it.l_linger == 0)
        })
    }
}

/// True for the options whose value is read back as 0 or 1.
fn is_flag(level: i32, name: i32) -> bool {
    use libc::*;
    matches!(
        (level, name),
        (SOL_SOCKET, SO_REUSEADDR | SO_REUSEPORT | SO_KEEPALIVE | SO_BROADCAST | SO_OOBINLINE)
            | (SOL_SOCKET, SO_PASSCRED | SO_DONTROUTE | SO_TIMESTAMP)
            | (IPPROTO_TCP, TCP_NODELAY | TCP_CORK | TCP_QUICKACK)
            | (IPPROTO_IP, IP_PKTINFO | IP_MULTICAST_LOOP)
            | (IPPROTO_IPV6, IPV6_V6ONLY | IPV6_RECVPKTINFO)
    )
}

/// Decodes a `struct timeval` as nanoseconds. A negative time does not wait at all, and 0 waits for ever.
fn timeout_of(value: &[u8]) -> Result<Option<u64>, Errno> {
    let time: Timeval = prefix(value)?;
    let micros = time.tv_usec as u64;
    if micros >= 1_000_000 {
        return Err(Errno(libc::EDOM));
    }
    let Ok(seconds) = u64::try_from(time.tv_sec) else { return Ok(Some(0)) };
    let timeout = seconds.checked_mul(SECOND).and_then(|time| time.checked_add(micros * 1000));
    Ok(timeout.filter(|timeout| *timeout > 0))
}

impl Socket {
    /// Fails unless the option is one of this socket's protocols, in Linux 6.1.
    fn check_option(&self, level: i32, name: i32, wrong_level: i32) -> Result<(), Errno> {
        let last = match level {
            libc::SOL_SOCKET => 75,
            _ if self.family == Family::Unix => return Err(Errno(libc::EOPNOTSUPP)),
            libc::SOL_NETLINK if self.family == Family::Netlink => 12,
            libc::IPPROTO_IP if self.is_inet() => 50,
            libc::IPPROTO_IPV6 if self.family == Family::Ipv6 => 78,
            libc::IPPROTO_TCP if self.is_tcp() => 37,
            libc::IPPROTO_UDP if self.is_inet() && !self.is_tcp() => 1,
            _ => return Err(Errno(wrong_level)),
        };
        if (1..=last).contains(&name) { Ok(()) } else { Err(Errno(libc::ENOPROTOOPT)) }
    }

    /// Returns the value of an integer option, or Linux's default for it.
    pub(super) fn int_option(&self, level: i32, name: i32) -> i32 {
        use libc::*;
        self.options.int(level, name).unwrap_or_else(|| match (level, name) {
            (SOL_SOCKET, SO_TYPE) => match self.kind {
                Kind::Stream => SOCK_STREAM,
                Kind::Datagram => SOCK_DGRAM,
                Kind::Seqpacket => SOCK_SEQPACKET,
                Kind::Raw => SOCK_RAW,
            },
            (SOL_SOCKET, SO_DOMAIN) => self.family.number(),
            (SOL_SOCKET, SO_PROTOCOL) if self.is_tcp() => IPPROTO_TCP,
            (SOL_SOCKET, SO_PROTOCOL) if self.is_inet() => IPPROTO_UDP,
            (SOL_SOCKET, SO_ACCEPTCONN) => self.is_listening().into(),
            (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) if self.is_tcp() => TCP_BUFFER_BYTES,
            (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) => BUFFER_BYTES,
            (SOL_SOCKET, SO_RCVLOWAT | SO_SNDLOWAT)
            | (IPPROTO_TCP, TCP_QUICKACK)
            | (IPPROTO_IP, IP_MULTICAST_TTL | IP_MULTICAST_LOOP)
            | (IPPROTO_IPV6, IPV6_MULTICAST_HOPS | IPV6_MULTICAST_LOOP) => 1,
            (IPPROTO_IP, IP_TTL) | (IPPROTO_IPV6, IPV6_UNICAST_HOPS) => DEFAULT_HOP_LIMIT,
            (IPPROTO_TCP, TCP_MAXSEG) => 1460,
            // net.ipv4.tcp_keepalive_time, as cloud providers advise. No trial waits for the default of two hours.
            (IPPROTO_TCP, TCP_KEEPIDLE) => 60,
            (IPPROTO_TCP, TCP_KEEPINTVL) => 75,
            (IPPROTO_TCP, TCP_KEEPCNT) => 9,
            _ => 0,
        })
    }

    pub(super) fn tcp_timeouts(&self) -> TcpTimeouts {
        use libc::*;
        let option = |name| self.int_option(IPPROTO_TCP, name).unsigned_abs();
        let keep_alive = self.options.is_set(SOL_SOCKET, SO_KEEPALIVE).then(|| KeepAlive {
            idle: Duration::from_secs(option(TCP_KEEPIDLE).into()),
            interval: Duration::from_secs(option(TCP_KEEPINTVL).into()),
            probes: option(TCP_KEEPCNT),
        });
        let user_timeout = Duration::from_millis(option(TCP_USER_TIMEOUT).into());
        TcpTimeouts { keep_alive, user_timeout: Some(user_timeout).filter(|it| !it.is_zero()) }
    }

    /// Returns `SO_SNDBUF` or `SO_RCVBUF`.
    pub(super) fn buffer_bytes(&self, name: i32) -> usize {
        self.int_option(libc::SOL_SOCKET, name) as usize
    }

    pub fn option(&mut self, level: i32, name: i32) -> Result<Vec<u8>, Errno> {
        use libc::*;
        self.check_option(level, name, EOPNOTSUPP)?;
        if let Some(value) = self.options.0.get(&(level, name)) {
            return Ok(value.clone());
        }
        Ok(match (level, name) {
            (SOL_SOCKET, SO_ERROR) => self.error.take().map_or(0, |it| it.0).to_ne_bytes().into(),
            (SOL_SOCKET, SO_PEERCRED) => {
                let nobody = Ucred { pid: 0, uid: u32::MAX, gid: u32::MAX };
                self.peer_credentials.unwrap_or(nobody).as_bytes().into()
            }
            (SOL_SOCKET, SO_PEERSEC) => return Err(Errno(ENOPROTOOPT)),
            (SOL_SOCKET, SO_BINDTODEVICE | SO_PEERGROUPS) | (IPPROTO_IP, IP_OPTIONS) => Vec::new(),
            (SOL_SOCKET, SO_LINGER) => vec![0; size_of::<Linger>()],
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => vec![0; size_of::<Timeval>()],
            (IPPROTO_TCP, TCP_CONGESTION) => [&b"cubic"[..], &[0; 11]].concat(),
            (IPPROTO_TCP, TCP_INFO) => {
                let mut info = vec![0; TCP_INFO_BYTES];
                info[offset_of!(net::tcp_info, tcpi_state)] = match self.is_connected() {
                    true if self.is_read_shut => TCP_CLOSE_WAIT,
                    true => TCP_ESTABLISHED,
                    false if self.is_listening() => TCP_LISTEN,
                    false => TCP_CLOSE,
                };
                info
            }
            _ => self.int_option(level, name).to_ne_bytes().into(),
        })
    }

    pub fn set_option(&mut self, level: i32, name: i32, mut value: Vec<u8>) -> Result<(), Errno> {
        use libc::*;
        self.check_option(level, name, ENOPROTOOPT)?;
        let int = match value[..] {
            [byte] if level == IPPROTO_IP => Ok(byte.into()),
            _ => prefix::<i32>(&value),
        };
        let int = match (level, name) {
            (SOL_SOCKET, SO_TYPE | SO_DOMAIN | SO_PROTOCOL | SO_ERROR | SO_ACCEPTCONN)
            | (SOL_SOCKET, SO_PEERCRED | SO_SNDLOWAT)
            | (IPPROTO_TCP, TCP_INFO) => return Err(Errno(ENOPROTOOPT)),
            (SOL_SOCKET, SO_SNDBUFFORCE | SO_RCVBUFFORCE | SO_MARK) => return Err(Errno(EPERM)),
            (IPPROTO_IPV6, IPV6_V6ONLY) if self.local.is_some() => return Err(Errno(EINVAL)),
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => timeout_of(&value).map(|_| None)?,
            (SOL_SOCKET, SO_LINGER) => {
                value = prefix::<Linger>(&value)?.as_bytes().into();
                None
            }
            (SOL_SOCKET, SO_BINDTODEVICE) | (IPPROTO_TCP, TCP_CONGESTION) => None,
            // Linux doubles the size, to allow for its overhead.
            (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) => {
                let least = if name == SO_SNDBUF { MIN_BUFFER_BYTES.0 } else { MIN_BUFFER_BYTES.1 };
                Some((2 * (int? as u32).min(BUFFER_BYTES as u32) as i32).max(least))
            }
            (IPPROTO_IP, IP_TTL) | (IPPROTO_IPV6, IPV6_UNICAST_HOPS | IPV6_TCLASS) => match int? {
                -1 => {
                    self.options.0.remove(&(level, name));
                    return Ok(());
                }
                int @ 0..=255 => Some(int),
                _ => return Err(Errno(EINVAL)),
            },
            (IPPROTO_TCP, TCP_KEEPIDLE | TCP_KEEPINTVL) if !(1..=32_767).contains(&int?) => {
                return Err(Errno(EINVAL));
            }
            (IPPROTO_TCP, TCP_KEEPCNT) if !(1..=127).contains(&int?) => return Err(Errno(EINVAL)),
            (IPPROTO_TCP, TCP_USER_TIMEOUT) if int? < 0 => return Err(Errno(EINVAL)),
            _ if is_flag(level, name) => Some((int? != 0).into()),
            (SOL_SOCKET | IPPROTO_TCP, _) => Some(int?),
            _ => int.ok().filter(|_| value.len() <= size_of::<i32>()),
        };
        self.options.0.insert((level, name), int.map_or(value, |int| int.to_ne_bytes().into()));
        Ok(())
    }

    /// Returns `SO_RCVTIMEO` or `SO_SNDTIMEO`, in nanoseconds; `None` waits indefinitely.
    pub fn timeout(&self, direction: Direction) -> Option<u64> {
        let name = if direction == Direction::Read { libc::SO_RCVTIMEO } else { libc::SO_SNDTIMEO };
        timeout_of(self.options.0.get(&(libc::SOL_SOCKET, name))?).ok()?
    }
}

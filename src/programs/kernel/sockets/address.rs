//! Socket addresses, and their encoding as `struct sockaddr` (ip(7), ipv6(7), unix(7), netlink(7)).

use std::{
    mem::offset_of,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use linux_raw_sys::net::{__kernel_sockaddr_storage, sockaddr_un};
use zerocopy::IntoBytes as _;

use crate::{
    abi::{
        arguments::Ptr,
        socket::{SockaddrIn, SockaddrIn6, SockaddrNl, field, prefix},
    },
    errno::Errno,
    memory::Memory,
};

const MAX_ADDRESS_BYTES: usize = size_of::<__kernel_sockaddr_storage>();

/// The size of `struct sockaddr_in6` in RFC 2133, which Linux still accepts.
const MIN_IPV6_BYTES: usize = offset_of!(SockaddrIn6, sin6_scope_id);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Family {
    Unix,
    Ipv4,
    Ipv6,
    Netlink,
}

/// The address of a socket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Name {
    /// An IPv4-mapped address is held as IPv4.
    Inet(SocketAddr),
    /// A path, an abstract name with its leading NUL, or nothing for an unnamed socket.
    Unix(Vec<u8>),
    /// A port id; 0 is the kernel.
    Netlink(u32),
}

/// Returns the `sa_family` of an address.
pub(super) fn family_of(bytes: &[u8]) -> Result<i32, Errno> {
    Ok(prefix::<u16>(bytes)?.into())
}

impl Family {
    pub(super) fn number(self) -> i32 {
        match self {
            Family::Unix => libc::AF_UNIX,
            Family::Ipv4 => libc::AF_INET,
            Family::Ipv6 => libc::AF_INET6,
            Family::Netlink => libc::AF_NETLINK,
        }
    }

    /// The wildcard address.
    pub(super) fn any(self) -> IpAddr {
        if self == Family::Ipv6 {
            Ipv6Addr::UNSPECIFIED.into()
        } else {
            Ipv4Addr::UNSPECIFIED.into()
        }
    }
}

impl Name {
    /// The name of a socket that is not bound.
    pub fn unbound(family: Family) -> Name {
        match family {
            Family::Unix => Name::Unix(Vec::new()),
            Family::Ipv4 | Family::Ipv6 => Name::Inet(SocketAddr::new(family.any(), 0)),
            Family::Netlink => Name::Netlink(0),
        }
    }

    /// Decodes an address that was given to a socket of this family.
    pub fn decode(family: Family, bytes: &[u8]) -> Result<Name, Errno> {
        let inet = |ip: IpAddr, port| Ok(Name::Inet(SocketAddr::new(ip.to_canonical(), port)));
        match (family, family_of(bytes)?) {
            (Family::Ipv4, libc::AF_INET) => {
                let address: SockaddrIn = prefix(bytes)?;
                inet(address.sin_addr.into(), address.sin_port.get())
            }
            (Family::Ipv6, libc::AF_INET6) => {
                let ip: [u8; 16] = field(bytes, offset_of!(SockaddrIn6, sin6_addr))?;
                inet(ip.into(), u16::from_be(field(bytes, offset_of!(SockaddrIn6, sin6_port))?))
            }
            (Family::Ipv4, _) if bytes.len() >= size_of::<SockaddrIn>() => {
                Err(Errno(libc::EAFNOSUPPORT))
            }
            (Family::Ipv6, _) if bytes.len() >= MIN_IPV6_BYTES => Err(Errno(libc::EAFNOSUPPORT)),
            (Family::Unix, libc::AF_UNIX) if bytes.len() <= size_of::<sockaddr_un>() => {
                let name = &bytes[offset_of!(sockaddr_un, sun_path)..];
                let end = name.iter().position(|byte| *byte == 0).filter(|end| *end > 0);
                Ok(Name::Unix(name[..end.unwrap_or(name.len())].to_vec()))
            }
            (Family::Netlink, libc::AF_NETLINK) => {
                Ok(Name::Netlink(field(bytes, offset_of!(SockaddrNl, nl_pid))?))
            }
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Encodes the address for a socket of this family.
    pub fn encode(&self, family: Family) -> Vec<u8> {
        let number = family.number() as u16;
        match self {
            Name::Inet(SocketAddr::V4(address)) if family == Family::Ipv4 => {
                let (sin_port, sin_addr) = (address.port().into(), address.ip().octets());
                let raw = SockaddrIn { sin_family: number, sin_port, sin_addr, padding: [0; 8] };
                raw.as_bytes().into()
            }
            Name::Inet(address) => {
                let (sin6_port, sin6_addr) =
                    (address.port().into(), as_ipv6(address.ip()).octets());
                let raw =
                    SockaddrIn6 { sin6_family: number, sin6_port, sin6_addr, ..Default::default() };
                raw.as_bytes().into()
            }
            Name::Unix(name) => {
                // A path ends with a NUL; an abstract name does not.
                let end = name.first().filter(|first| **first != 0).map(|_| 0);
                [number.as_bytes(), name, end.as_slice()].concat()
            }
            &Name::Netlink(nl_pid) => {
                SockaddrNl { nl_family: number, nl_pid, ..Default::default() }.as_bytes().into()
            }
        }
    }

    pub fn inet(&self) -> Option<SocketAddr> {
        match self {
            Name::Inet(address) => Some(*address),
            _ => None,
        }
    }
}

/// Returns an address as an IPv6 socket shows it.
pub(super) fn as_ipv6(ip: IpAddr) -> Ipv6Addr {
    match ip {
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    }
}

/// Reads the bytes of a `struct sockaddr`.
pub(crate) fn read_address(
    memory: Memory,
    address: Ptr<u8>,
    length: u32,
) -> Result<Vec<u8>, Errno> {
    match length as usize {
        length @ ..=MAX_ADDRESS_BYTES => memory.read_bytes(address, length),
        _ => Err(Errno(libc::EINVAL)),
    }
}

/// Writes an encoded address, truncated to the caller's buffer, and stores its full size at `length`.
pub(crate) fn write_address(
    memory: Memory,
    bytes: &[u8],
    address: Ptr<u8>,
    length: Ptr<i32>,
) -> Result<(), Errno> {
    let capacity = usize::try_from(memory.read(length)?).map_err(|_| Errno(libc::EINVAL))?;
    let fitting = &bytes[..capacity.min(bytes.len())];
    memory.write_with_length(address, fitting, length.cast(), bytes.len())
}

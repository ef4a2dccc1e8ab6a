//! Socket addresses, and their encoding as `struct sockaddr` (ip(7), ipv6(7), unix(7), netlink(7)).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::Family;
use crate::{errno::Errno, kernel::Kernel};

/// The size of `struct sockaddr_storage`.
const MAX_ADDRESS_BYTES: usize = 128;

/// The size of `sun_path`.
const MAX_PATH_BYTES: usize = 108;

/// The address of a socket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Name {
    /// An IPv4-mapped address is held as IPv4.
    Inet(SocketAddr),
    /// A path, an abstract name with its leading NUL, or nothing for an unnamed socket.
    Unix(Vec<u8>),
    /// A port id; 0 is the kernel.
    Netlink(u32),
}

/// Returns the `N` bytes at this offset of a C struct; `EINVAL` if it is too short.
pub(super) fn field<const N: usize>(bytes: &[u8], offset: usize) -> Result<[u8; N], Errno> {
    bytes.get(offset..).and_then(<[u8]>::first_chunk).copied().ok_or(Errno(libc::EINVAL))
}

/// Returns the `sa_family` of an address.
pub(super) fn family_of(bytes: &[u8]) -> Result<i32, Errno> {
    Ok(u16::from_ne_bytes(field(bytes, 0)?).into())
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
        let inet = |ip: IpAddr| {
            Ok(Name::Inet(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(field(bytes, 2)?))))
        };
        match (family, family_of(bytes)?) {
            (Family::Ipv4, libc::AF_INET) if bytes.len() >= 16 => {
                inet(field::<4>(bytes, 4)?.into())
            }
            (Family::Ipv6, libc::AF_INET6) => inet(field::<16>(bytes, 8)?.into()),
            (Family::Ipv4, _) if bytes.len() >= 16 => Err(Errno(libc::EAFNOSUPPORT)),
            (Family::Ipv6, _) if bytes.len() >= 24 => Err(Errno(libc::EAFNOSUPPORT)),
            (Family::Unix, libc::AF_UNIX) if bytes.len() <= 2 + MAX_PATH_BYTES => {
                let name = &bytes[2..];
                let end = name.iter().position(|byte| *byte == 0).filter(|end| *end > 0);
                Ok(Name::Unix(name[..end.unwrap_or(name.len())].to_vec()))
            }
            (Family::Netlink, libc::AF_NETLINK) => {
                Ok(Name::Netlink(u32::from_ne_bytes(field(bytes, 4)?)))
            }
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Encodes the address for a socket of this family.
    pub fn encode(&self, family: Family) -> Vec<u8> {
        let mut bytes = (family.number() as u16).to_ne_bytes().to_vec();
        match self {
            Name::Inet(address) => {
                bytes.extend(address.port().to_be_bytes());
                match address.ip() {
                    IpAddr::V4(ip) if family == Family::Ipv4 => {
                        bytes.extend([&ip.octets()[..], &[0; 8]].concat());
                    }
                    ip => bytes.extend([&[0; 4][..], &as_ipv6(ip).octets(), &[0; 4]].concat()),
                }
            }
            Name::Unix(name) => {
                bytes.extend(name);
                // A path ends with a NUL; an abstract name does not.
                bytes.extend(name.first().filter(|first| **first != 0).map(|_| 0));
            }
            Name::Netlink(port) => {
                bytes.extend([&[0; 2][..], &port.to_ne_bytes(), &[0; 4]].concat())
            }
        }
        bytes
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

impl Kernel {
    /// Reads the bytes of a `struct sockaddr`.
    pub(super) fn read_address(&self, address: u64, length: u64) -> Result<Vec<u8>, Errno> {
        match length as u32 as usize {
            length @ ..=MAX_ADDRESS_BYTES => self.read_bytes(address, length),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Writes an encoded address, truncated to the caller's buffer, and stores its full size at `length`.
    pub(super) fn write_address(
        &self,
        bytes: &[u8],
        address: u64,
        length: u64,
    ) -> Result<(), Errno> {
        let capacity = usize::try_from(self.read_int(length)?).map_err(|_| Errno(libc::EINVAL))?;
        self.write_with_length(address, &bytes[..capacity.min(bytes.len())], length, bytes.len())
    }
}

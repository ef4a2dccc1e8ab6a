//! The network interfaces of a machine, `lo` and `eth0`, as rtnetlink(7) and netdevice(7) list them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::{
    Family, SocketId,
    address::{Name, field},
    inbox::Envelope,
};
use crate::{errno::Errno, kernel::Kernel};

const LOOPBACK_INDEX: u32 = 1;
const ETHERNET_INDEX: u32 = 2;

/// All machines are in 10.0.0.0/16.
const PREFIX_LENGTH: u8 = 16;

const QUEUE_LENGTH: u32 = 1000;

/// The size of `struct nlmsghdr`, and the alignment of messages and attributes.
const HEADER_BYTES: usize = 16;
const ALIGNMENT: usize = 4;

/// `IF_OPER_UP`, from RFC 2863.
const OPERATIONAL: u8 = 6;

/// The size of `struct ifreq`, and of the name with which it begins.
const IFREQ_BYTES: usize = 40;
const NAME_BYTES: usize = 16;

struct Interface {
    index: u32,
    name: &'static str,
    /// `ARPHRD_*`.
    hardware: u16,
    hardware_address: [u8; 6],
    /// `IFF_*`.
    flags: i32,
    mtu: u32,
    ip: Ipv4Addr,
    prefix_length: u8,
}

impl Interface {
    fn is_loopback(&self) -> bool {
        self.index == LOOPBACK_INDEX
    }

    fn netmask(&self) -> Ipv4Addr {
        (u32::MAX << (32 - self.prefix_length)).into()
    }

    fn broadcast(&self) -> Ipv4Addr {
        self.ip | !self.netmask()
    }

    fn label(&self) -> Vec<u8> {
        [self.name.as_bytes(), &[0]].concat()
    }

    /// The body of an `RTM_NEWLINK` message.
    fn link(&self) -> Vec<u8> {
        let mut body = [[0; 2], self.hardware.to_ne_bytes()].concat();
        let flags = (self.flags | libc::IFF_LOWER_UP) as u32;
        body.extend([self.index, flags, 0].map(u32::to_ne_bytes).as_flattened());
        let broadcast = [if self.is_loopback() { 0 } else { 0xff }; 6];
        put_attribute(&mut body, libc::IFLA_IFNAME, &self.label());
        put_attribute(&mut body, libc::IFLA_TXQLEN, &QUEUE_LENGTH.to_ne_bytes());
        put_attribute(&mut body, libc::IFLA_OPERSTATE, &[OPERATIONAL]);
        put_attribute(&mut body, libc::IFLA_MTU, &self.mtu.to_ne_bytes());
        put_attribute(&mut body, libc::IFLA_ADDRESS, &self.hardware_address);
        put_attribute(&mut body, libc::IFLA_BROADCAST, &broadcast);
        body
    }

    /// The body of an `RTM_NEWADDR` message for its IPv4 or IPv6 address; `None` if it has none.
    fn address(&self, family: i32) -> Option<Vec<u8>> {
        let is_ipv4 = family == libc::AF_INET;
        let prefix_length = if is_ipv4 { self.prefix_length } else { 128 };
        let scope = if self.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
        let mut body = vec![family as u8, prefix_length, libc::IFA_F_PERMANENT as u8, scope];
        body.extend(self.index.to_ne_bytes());
        if !is_ipv4 {
            put_attribute(&mut body, libc::IFA_ADDRESS, &Ipv6Addr::LOCALHOST.octets());
            return self.is_loopback().then_some(body);
        }
        put_attribute(&mut body, libc::IFA_ADDRESS, &self.ip.octets());
        put_attribute(&mut body, libc::IFA_LOCAL, &self.ip.octets());
        if !self.is_loopback() {
            put_attribute(&mut body, libc::IFA_BROADCAST, &self.broadcast().octets());
        }
        put_attribute(&mut body, libc::IFA_LABEL, &self.label());
        Some(body)
    }

    /// Returns a `struct ifreq` with the answer to an ioctl(2); `None` if the request is unknown.
    fn ifreq(&self, request: u64) -> Option<Vec<u8>> {
        let address = |ip: Ipv4Addr| Name::Inet(SocketAddr::new(ip.into(), 0)).encode(Family::Ipv4);
        let value = match request {
            libc::SIOCGIFNAME | libc::SIOCGIFINDEX => self.index.to_ne_bytes().into(),
            libc::SIOCGIFFLAGS => (self.flags as u16).to_ne_bytes().into(),
            libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => address(self.ip),
            libc::SIOCGIFNETMASK => address(self.netmask()),
            libc::SIOCGIFBRDADDR if self.is_loopback() => address(Ipv4Addr::UNSPECIFIED),
            libc::SIOCGIFBRDADDR => address(self.broadcast()),
            libc::SIOCGIFHWADDR => {
                [&self.hardware.to_ne_bytes()[..], &self.hardware_address].concat()
            }
            libc::SIOCGIFMTU => self.mtu.to_ne_bytes().into(),
            libc::SIOCGIFTXQLEN => QUEUE_LENGTH.to_ne_bytes().into(),
            libc::SIOCGIFMETRIC | libc::SIOCGIFMAP => Vec::new(),
            _ => return None,
        };
        let mut ifreq = self.label();
        ifreq.resize(NAME_BYTES, 0);
        ifreq.extend(value);
        ifreq.resize(IFREQ_BYTES, 0);
        Some(ifreq)
    }
}

/// Appends a `struct rtattr`.
fn put_attribute(body: &mut Vec<u8>, kind: u16, data: &[u8]) {
    body.extend([4 + data.len() as u16, kind].map(u16::to_ne_bytes).as_flattened());
    body.extend(data);
    body.resize(body.len().next_multiple_of(ALIGNMENT), 0);
}

/// Encodes a netlink message. `reply_to` holds the sequence number and the port id.
fn message(kind: u16, flags: i32, reply_to: [u32; 2], body: &[u8]) -> Vec<u8> {
    let mut bytes = ((HEADER_BYTES + body.len()) as u32).to_ne_bytes().to_vec();
    bytes.extend([kind, flags as u16].map(u16::to_ne_bytes).as_flattened());
    bytes.extend(reply_to.map(u32::to_ne_bytes).as_flattened());
    bytes.extend(body);
    bytes
}

impl Kernel {
    fn interfaces(&self) -> [Interface; 2] {
        let up = libc::IFF_UP | libc::IFF_RUNNING;
        let [a, b, c, d] = self.own_ip().octets();
        let loopback = Interface {
            index: LOOPBACK_INDEX,
            name: "lo",
            hardware: libc::ARPHRD_LOOPBACK,
            hardware_address: [0; 6],
            flags: up | libc::IFF_LOOPBACK,
            mtu: 65_536,
            ip: Ipv4Addr::LOCALHOST,
            prefix_length: 8,
        };
        let ethernet = Interface {
            index: ETHERNET_INDEX,
            name: "eth0",
            hardware: libc::ARPHRD_ETHER,
            // Locally administered, and unique because the IP address is.
            hardware_address: [0x02, 0, a, b, c, d],
            flags: up | libc::IFF_BROADCAST | libc::IFF_MULTICAST,
            mtu: 1_500,
            ip: self.own_ip(),
            prefix_length: PREFIX_LENGTH,
        };
        [loopback, ethernet]
    }

    /// Returns the index of the interface that has this address.
    pub(super) fn interface_of(&self, ip: IpAddr) -> u32 {
        if ip.is_loopback() { LOOPBACK_INDEX } else { ETHERNET_INDEX }
    }

    pub(super) fn is_broadcast(&self, ip: IpAddr) -> bool {
        ip == Ipv4Addr::BROADCAST || self.interfaces().iter().any(|it| ip == it.broadcast())
    }

    /// Gives a netlink socket a port id unless it has one, and returns it. 0 asks for the pid.
    pub(super) fn bind_netlink(&mut self, id: SocketId, port: u32) -> u32 {
        let port = match self.sockets[id].local {
            Some(Name::Netlink(bound)) => bound,
            _ if port == 0 => self.process().virtual_pid as u32,
            _ => port,
        };
        self.sockets[id].local = Some(Name::Netlink(port));
        port
    }

    /// Responds to the requests in a datagram to the kernel.
    pub(super) fn send_netlink(&mut self, id: SocketId, bytes: &[u8]) -> Result<usize, Errno> {
        let port = self.bind_netlink(id, 0);
        let mut rest = bytes;
        while rest.len() >= HEADER_BYTES {
            let length = u32::from_ne_bytes(field(rest, 0)?) as usize;
            let Some(request) = rest.get(..length).filter(|_| length >= HEADER_BYTES) else {
                break;
            };
            for response in self.netlink_responses(request, port)? {
                let envelope = Envelope { from: Some(Name::Netlink(0)), ..Envelope::default() };
                self.offer_datagram(id, &response, envelope);
            }
            rest = rest.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        Ok(bytes.len())
    }

    /// Returns the datagrams that answer a request. Links and addresses can be listed; other tables are empty.
    fn netlink_responses(&self, request: &[u8], port: u32) -> Result<Vec<Vec<u8>>, Errno> {
        let kind = u16::from_ne_bytes(field(request, 4)?);
        let flags = i32::from(u16::from_ne_bytes(field(request, 6)?));
        let reply_to = [u32::from_ne_bytes(field(request, 8)?), port];
        let family = request.get(HEADER_BYTES).map_or(libc::AF_UNSPEC, |family| (*family).into());
        let interfaces = self.interfaces();
        // Message types come in fours: new, delete, get and set.
        let is_get = kind % 4 == libc::RTM_GETLINK % 4;
        if !is_get || flags & libc::NLM_F_DUMP == 0 {
            let index = field(request, HEADER_BYTES + 4).map(u32::from_ne_bytes);
            let error = match interfaces.iter().find(|it| Ok(it.index) == index) {
                Some(found) if kind == libc::RTM_GETLINK => {
                    return Ok(vec![message(libc::RTM_NEWLINK, 0, reply_to, &found.link())]);
                }
                _ if is_get => libc::EOPNOTSUPP,
                _ => libc::EPERM,
            };
            let body = [&(-error).to_ne_bytes(), &request[..HEADER_BYTES]].concat();
            return Ok(vec![message(libc::NLMSG_ERROR as u16, 0, reply_to, &body)]);
        }
        let part = |kind, body: Vec<u8>| message(kind, libc::NLM_F_MULTI, reply_to, &body);
        let families = [libc::AF_INET, libc::AF_INET6].into_iter();
        let entries: Vec<u8> = match kind {
            libc::RTM_GETLINK => {
                interfaces.iter().flat_map(|it| part(libc::RTM_NEWLINK, it.link())).collect()
            }
            libc::RTM_GETADDR => families
                .filter(|one| family == libc::AF_UNSPEC || family == *one)
                .flat_map(|family| interfaces.iter().filter_map(move |it| it.address(family)))
                .flat_map(|body| part(libc::RTM_NEWADDR, body))
                .collect(),
            _ => Vec::new(),
        };
        let done = part(libc::NLMSG_DONE as u16, vec![0; 4]);
        Ok([entries, done].into_iter().filter(|datagram| !datagram.is_empty()).collect())
    }

    /// The ioctl(2) requests of sockets.
    pub fn socket_ioctl(&mut self, request: u64, argument: u64) -> Result<(), Errno> {
        let interfaces = self.interfaces();
        if request == libc::SIOCGIFCONF {
            let [capacity, buffer] = self.read_words(argument)?;
            let mut list: Vec<u8> =
                interfaces.iter().filter_map(|it| it.ifreq(libc::SIOCGIFADDR)).flatten().collect();
            // Without a buffer, the caller asks for the size.
            if buffer != 0 {
                list.truncate((capacity as i32).max(0) as usize / IFREQ_BYTES * IFREQ_BYTES);
                self.write_bytes(buffer, &list)?;
            }
            return self.write_int(argument, list.len() as i32);
        }
        // `SIOCOUTQ`: what was sent has left the socket.
        if request as libc::Ioctl == libc::TIOCOUTQ {
            return self.write_int(argument, 0);
        }
        interfaces[0].ifreq(request).ok_or(Errno(libc::ENOTTY))?;
        let asked = self.read_bytes(argument, IFREQ_BYTES)?;
        let found = interfaces.iter().find(|it| match request {
            libc::SIOCGIFNAME => asked[NAME_BYTES..].starts_with(&it.index.to_ne_bytes()),
            _ => asked.starts_with(&it.label()),
        });
        let answer = found.and_then(|found| found.ifreq(request));
        self.write_bytes(argument, &answer.ok_or(Errno(libc::ENODEV))?)
    }
}

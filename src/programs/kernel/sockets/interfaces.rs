//! The network interfaces of a machine, `lo` and `eth0`, as rtnetlink(7) and netdevice(7) list them.

use std::{
    mem::offset_of,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use zerocopy::IntoBytes as _;

use super::{
    Socket, SocketId, Stack,
    address::{Family, Name},
    inbox::Envelope,
};
use crate::{
    abi::{
        arguments::Ptr,
        socket::{Ifaddrmsg, Ifconf, Ifinfomsg, Ifreq, Nlmsgerr, Nlmsghdr, Rtattr, field, prefix},
    },
    errno::Errno,
    memory::Memory,
};

const LOOPBACK_INDEX: u32 = 1;
const ETHERNET_INDEX: u32 = 2;

/// All machines are in 10.0.0.0/16.
const PREFIX_LENGTH: u8 = 16;

const QUEUE_LENGTH: u32 = 1000;

/// The size of `struct nlmsghdr`, and the alignment of messages and attributes.
const HEADER_BYTES: usize = size_of::<Nlmsghdr>();
const ALIGNMENT: usize = 4;

/// `IF_OPER_UP`, from RFC 2863.
const OPERATIONAL: u8 = 6;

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
        let header = Ifinfomsg {
            ifi_type: self.hardware,
            ifi_index: self.index,
            ifi_flags: self.flags | libc::IFF_LOWER_UP,
            ..Ifinfomsg::default()
        };
        let mut body = header.as_bytes().to_vec();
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
        let scope = if self.is_loopback() { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
        let header = Ifaddrmsg {
            ifa_family: family as u8,
            ifa_prefixlen: if is_ipv4 { self.prefix_length } else { 128 },
            ifa_flags: libc::IFA_F_PERMANENT as u8,
            ifa_scope: scope,
            ifa_index: self.index,
        };
        let mut body = header.as_bytes().to_vec();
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
    fn ifreq(&self, request: u64) -> Option<Ifreq> {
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
        let mut ifreq = Ifreq::default();
        ifreq.ifr_name[..self.name.len()].copy_from_slice(self.name.as_bytes());
        ifreq.ifr_ifru[..value.len()].copy_from_slice(&value);
        Some(ifreq)
    }
}

/// Appends a `struct rtattr`.
fn put_attribute(body: &mut Vec<u8>, kind: u16, data: &[u8]) {
    let rta_len = (size_of::<Rtattr>() + data.len()) as u16;
    body.extend(Rtattr { rta_len, rta_type: kind }.as_bytes());
    body.extend(data);
    body.resize(body.len().next_multiple_of(ALIGNMENT), 0);
}

/// Encodes a netlink message. `reply_to` holds the sequence number and the port id.
fn message(kind: u16, flags: i32, reply_to: Nlmsghdr, body: &[u8]) -> Vec<u8> {
    let nlmsg_len = (HEADER_BYTES + body.len()) as u32;
    let header = Nlmsghdr { nlmsg_len, nlmsg_type: kind, nlmsg_flags: flags as u16, ..reply_to };
    [header.as_bytes(), body].concat()
}

/// Returns the index of the interface that has this address.
pub(super) fn interface_of(ip: IpAddr) -> u32 {
    if ip.is_loopback() { LOOPBACK_INDEX } else { ETHERNET_INDEX }
}

impl Socket {
    /// Gives a netlink socket a port id unless it has one, and returns it. 0 asks for the pid.
    pub fn bind_netlink(&mut self, port: u32, pid: i32) -> u32 {
        let port = match self.local {
            Some(Name::Netlink(bound)) => bound,
            _ if port == 0 => pid as u32,
            _ => port,
        };
        self.local = Some(Name::Netlink(port));
        port
    }
}

impl Stack<'_> {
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

    pub(super) fn is_broadcast(&self, ip: IpAddr) -> bool {
        ip == Ipv4Addr::BROADCAST || self.interfaces().iter().any(|it| ip == it.broadcast())
    }

    /// Responds to the requests in a datagram to the kernel.
    pub(super) fn send_netlink(&mut self, id: SocketId, bytes: &[u8], pid: i32) -> usize {
        let port = self.sockets[id].bind_netlink(0, pid);
        let mut rest = bytes;
        while let Ok(header) = prefix::<Nlmsghdr>(rest) {
            let length = header.nlmsg_len as usize;
            let Some(body) = rest.get(HEADER_BYTES..length) else { break };
            for response in self.netlink_responses(header, body, port) {
                let envelope = Envelope { from: Some(Name::Netlink(0)), ..Envelope::default() };
                self.sockets.offer_datagram(id, &response, envelope);
            }
            rest = rest.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        bytes.len()
    }

    /// Returns the datagrams that answer a request. Links and addresses can be listed; other tables are empty.
    fn netlink_responses(&self, header: Nlmsghdr, body: &[u8], port: u32) -> Vec<Vec<u8>> {
        let (kind, flags) = (header.nlmsg_type, i32::from(header.nlmsg_flags));
        let reply_to = Nlmsghdr { nlmsg_pid: port, ..header };
        let family = body.first().map_or(libc::AF_UNSPEC, |family| (*family).into());
        let interfaces = self.interfaces();
        // Message types come in fours: new, delete, get and set.
        let is_get = kind % 4 == libc::RTM_GETLINK % 4;
        if !is_get || flags & libc::NLM_F_DUMP == 0 {
            let index = field(body, offset_of!(Ifinfomsg, ifi_index));
            let error = match interfaces.iter().find(|it| Ok(it.index) == index) {
                Some(found) if kind == libc::RTM_GETLINK => {
                    return vec![message(libc::RTM_NEWLINK, 0, reply_to, &found.link())];
                }
                _ if is_get => libc::EOPNOTSUPP,
                _ => libc::EPERM,
            };
            let body = Nlmsgerr { error: -error, msg: header };
            return vec![message(libc::NLMSG_ERROR as u16, 0, reply_to, body.as_bytes())];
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
        [entries, done].into_iter().filter(|datagram| !datagram.is_empty()).collect()
    }

    /// The ioctl(2) requests of sockets.
    pub fn ioctl(&self, memory: Memory, request: u64, argument: Ptr<u8>) -> Result<(), Errno> {
        let interfaces = self.interfaces();
        if request == libc::SIOCGIFCONF {
            let Ifconf { ifc_len, ifc_req, .. } = memory.read(argument.cast())?;
            let mut list: Vec<Ifreq> =
                interfaces.iter().filter_map(|it| it.ifreq(libc::SIOCGIFADDR)).collect();
            // Without a buffer, the caller asks for the size.
            if !ifc_req.is_null() {
                list.truncate(ifc_len.max(0) as usize / size_of::<Ifreq>());
                memory.write_array(ifc_req, &list)?;
            }
            let length = list.as_bytes().len() as i32;
            return memory.write(argument.field(offset_of!(Ifconf, ifc_len)), &length);
        }
        // `SIOCOUTQ`: what was sent has left the socket.
        if request as libc::Ioctl == libc::TIOCOUTQ {
            return memory.write(argument.cast(), &0_i32);
        }
        interfaces[0].ifreq(request).ok_or(Errno(libc::ENOTTY))?;
        let asked: Ifreq = memory.read(argument.cast())?;
        let found = interfaces.iter().find(|it| match request {
            libc::SIOCGIFNAME => asked.ifr_ifru.starts_with(&it.index.to_ne_bytes()),
            _ => asked.ifr_name.starts_with(&it.label()),
        });
        let answer = found.and_then(|found| found.ifreq(request));
        memory.write(argument.cast(), &answer.ok_or(Errno(libc::ENODEV))?)
    }
}

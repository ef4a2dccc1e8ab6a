//! The structs of sockets: addresses, messages, ancillary data, rtnetlink(7) and netdevice(7).

use linux_raw_sys::{net, netlink};
use zerocopy::{FromBytes, network_endian::U16};

use super::{arguments::Ptr, layout::layout};
use crate::errno::Errno;

layout! {
    struct SockaddrIn = net::sockaddr_in {
        sin_family: u16,
        sin_port: U16,
        sin_addr: [u8; 4],
        padding: [u8; 8] = __pad,
    }

    struct SockaddrIn6 = net::sockaddr_in6 {
        sin6_family: u16,
        sin6_port: U16,
        sin6_flowinfo: u32,
        sin6_addr: [u8; 16],
        sin6_scope_id: u32,
    }

    struct SockaddrNl = netlink::sockaddr_nl {
        nl_family: u16,
        nl_pad: u16,
        nl_pid: u32,
        nl_groups: u32,
    }

    struct Msghdr = net::msghdr {
        msg_name: Ptr<u8>,
        msg_namelen: u32,
        padding: u32 = _,
        msg_iov: Ptr<u8>,
        msg_iovlen: usize,
        msg_control: Ptr<u8>,
        msg_controllen: usize,
        msg_flags: i32,
        end_padding: u32 = _,
    }

    struct Mmsghdr = net::mmsghdr {
        msg_hdr: Msghdr,
        msg_len: u32,
        padding: u32 = _,
    }

    struct Cmsghdr = net::cmsghdr {
        cmsg_len: usize,
        cmsg_level: i32,
        cmsg_type: i32,
    }

    #[derive(PartialEq, Eq)]
    struct Ucred = net::ucred {
        pid: i32,
        uid: u32,
        gid: u32,
    }

    struct Linger = net::linger {
        l_onoff: i32,
        l_linger: i32,
    }

    struct InPktinfo = net::in_pktinfo {
        ipi_ifindex: u32,
        ipi_spec_dst: [u8; 4],
        ipi_addr: [u8; 4],
    }

    struct In6Pktinfo = net::in6_pktinfo {
        ipi6_addr: [u8; 16],
        ipi6_ifindex: u32,
    }

    struct Nlmsghdr = netlink::nlmsghdr {
        nlmsg_len: u32,
        nlmsg_type: u16,
        nlmsg_flags: u16,
        nlmsg_seq: u32,
        nlmsg_pid: u32,
    }

    struct Nlmsgerr = netlink::nlmsgerr {
        error: i32,
        msg: Nlmsghdr,
    }

    struct Ifinfomsg = netlink::ifinfomsg {
        ifi_family: u8,
        padding: u8 = __ifi_pad,
        ifi_type: u16,
        ifi_index: u32,
        ifi_flags: i32,
        ifi_change: u32,
    }

    struct Ifaddrmsg = netlink::ifaddrmsg {
        ifa_family: u8,
        ifa_prefixlen: u8,
        ifa_flags: u8,
        ifa_scope: u8,
        ifa_index: u32,
    }

    struct Rtattr = netlink::rtattr {
        rta_len: u16,
        rta_type: u16,
    }

    /// That of `linux_raw_sys` is too large, because its `sockaddr` is a `sockaddr_storage`.
    struct Ifreq = libc::ifreq {
        ifr_name: [u8; 16],
        ifr_ifru: [u8; 24],
    }

    struct Ifconf = net::ifconf {
        ifc_len: i32,
        padding: u32 = _,
        ifc_req: Ptr<Ifreq> = ifc_ifcu,
    }
}

/// Returns the value with which these bytes begin; `EINVAL` if they are too few.
pub(crate) fn prefix<T: FromBytes>(bytes: &[u8]) -> Result<T, Errno> {
    T::read_from_prefix(bytes).map(|(value, _)| value).map_err(|_| Errno(libc::EINVAL))
}

/// Returns the field with this `offset_of!`, of a struct whose later fields may be missing.
pub(crate) fn field<T: FromBytes>(bytes: &[u8], offset: usize) -> Result<T, Errno> {
    prefix(bytes.get(offset..).unwrap_or_default())
}

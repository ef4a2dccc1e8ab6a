//! A range of IP addresses as the host of an ACL: `10.0.0.0/8` (`CidrUtils`).

use core::net::IpAddr;

/// An IPv4 or IPv6 address range in CIDR notation.
#[derive(Clone, Copy, Debug)]
pub struct Subnet {
    address: IpAddr,
    bits: u32,
}

impl Subnet {
    /// Parses `address/prefix-length`; `None` if either part is invalid.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, bits) = text.split_once('/')?;
        let subnet = Subnet { address: address.parse().ok()?, bits: bits.parse().ok()? };
        let max_bits = if subnet.address.is_ipv4() { u32::BITS } else { u128::BITS };
        (subnet.bits <= max_bits).then_some(subnet)
    }

    /// True if the subnet contains the host. IPv4-mapped addresses such as `::ffff:10.0.0.1`, which an IPv6 listener
    /// reports, count as IPv4.
    pub(crate) fn contains(self, host: &str) -> bool {
        let same_bits = match (self.address, host.parse().map(|host: IpAddr| host.to_canonical())) {
            (IpAddr::V4(own), Ok(IpAddr::V4(host))) => {
                (own.to_bits() ^ host.to_bits()).leading_zeros()
            }
            (IpAddr::V6(own), Ok(IpAddr::V6(host))) => {
                (own.to_bits() ^ host.to_bits()).leading_zeros()
            }
            _ => return false,
        };
        same_bits >= self.bits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_has_the_addresses_of_its_family_with_its_first_bits() {
        let has = |subnet, host| Subnet::parse(subnet).unwrap().contains(host);
        assert!(has("10.0.0.9/31", "10.0.0.8") && !has("10.0.0.9/31", "10.0.0.10"));
        assert!(has("0.0.0.0/0", "::ffff:200.0.0.1") && !has("0.0.0.0/0", "::1"));
        assert!(has("2001:db8::/32", "2001:db8:1::1") && !has("2001:db8::/32", "2001:db9::"));
        let wrong = ["10.0.0.0/33", "::/129", "10.0.0/8", "10.0.0.0/", "host/8", "10.0.0.0"];
        assert!(wrong.iter().all(|text| Subnet::parse(text).is_none()));
    }
}

//! Assigns IP addresses to machines and resolves their host names over DNS.
//!
//! The `simple-dns` crate is not used: it cannot parse a query for a record type that it does not know (such as TLSA or
//! URI), so the program would time out instead of receiving an empty response.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use retrial_env::{Address, Lock};

/// The hosts that a program can reach. Each gets an address 10.0.x.y from its position in the list.
#[derive(Clone, Debug, Default)]
pub struct Hosts {
    hosts: Vec<String>,
    /// Pairs of an alias and its target, such as `kafka:9092` and `b1:9092`.
    aliases: Vec<(Address, Address)>,
    /// Set if every name resolves. It has the other names that have been looked up, which get addresses 10.1.0.x.
    wildcard: Option<Arc<Lock<Vec<String>>>>,
}

/// The most names that resolve only through the wildcard.
const MAX_WILDCARD_NAMES: usize = 250;

pub(crate) const LOCALHOST: &str = "localhost";

/// The layout of a DNS query (RFC 1035).
const HEADER_BYTES: usize = 12;
const TYPE_A: u16 = 1;
const TYPE_AAAA: u16 = 28;
const CLASS_INTERNET: u16 = 1;
/// The header flags of a response: QR, RD and RA.
const RESPONSE_FLAGS: u16 = 0x8180;
const SERVFAIL: u16 = 2;
const NXDOMAIN: u16 = 3;
/// The TTL of a record, in seconds.
const TTL_SECONDS: u32 = 60;

impl Hosts {
    /// Assigns addresses to these hosts.
    pub fn new(hosts: impl IntoIterator<Item = String>) -> Hosts {
        Hosts { hosts: hosts.into_iter().collect(), ..Hosts::default() }
    }

    /// Lets every name resolve, and passes the connections to unknown addresses to the network.
    pub fn add_wildcard(&mut self) {
        self.wildcard = Some(Arc::default());
    }

    fn wildcard_address(&self, name: &str) -> Option<Ipv4Addr> {
        let name = Some(name.to_lowercase()).filter(|it| it != LOCALHOST && !it.is_empty())?;
        let mut names = self.wildcard.as_ref()?.lock();
        if !names.contains(&name) && names.len() < MAX_WILDCARD_NAMES {
            names.push(name.clone());
        }
        Some(Ipv4Addr::new(10, 1, 0, names.iter().position(|it| *it == name)? as u8 + 1))
    }

    fn wildcard_host(&self, ip: IpAddr) -> Option<String> {
        let names = self.wildcard.as_ref()?.lock();
        let mut numbered = names.iter().zip(1..);
        let found = numbered.find(|(_, number)| ip == Ipv4Addr::new(10, 1, 0, *number));
        Some(found.map_or(ip.to_string(), |(name, _)| name.clone()))
    }

    /// Adds an alias for a host and port. The alias may use `localhost` or an IP address such as 192.168.1.5.
    pub fn add_alias(&mut self, alias: Address, of: Address) {
        let host = &alias.host;
        let is_name = host != LOCALHOST && host.parse::<IpAddr>().is_err();
        if is_name && self.address_of(host).is_none() {
            self.hosts.push(host.clone());
        }
        self.aliases.push((alias, of));
    }

    /// Returns the content of `/etc/hosts`, where many programs look first: all hosts, or `only` one.
    pub(crate) fn hosts_file(&self, only: Option<&str>) -> String {
        let mut file = "127.0.0.1 localhost\n".to_owned();
        for host in self.hosts.iter().filter(|host| only.is_none_or(|only| only == *host)) {
            if let Some(address) = self.address_of(host) {
                file.push_str(&format!("{address} {host}\n"));
            }
        }
        file
    }

    /// Returns the address of a machine; `None` if there is none of that name.
    pub fn address_of(&self, host: &str) -> Option<Ipv4Addr> {
        let position = self.hosts.iter().position(|known| known.eq_ignore_ascii_case(host))?;
        let number = position as u32 + 1;
        Some(Ipv4Addr::from(0x0a00_0000 + number / 250 * 256 + number % 250 + 1))
    }

    /// Returns the name of the machine with this address; `None` if there is none.
    pub fn host_at(&self, address: IpAddr) -> Option<&str> {
        let mut hosts = self.hosts.iter();
        let found = hosts.find(|host| self.address_of(host).map(IpAddr::V4) == Some(address));
        found.map(String::as_str)
    }

    /// Translates a socket address to the `env` address of a machine, following aliases; `None` if no machine has it.
    pub(crate) fn machine_at(&self, address: SocketAddr) -> Option<Address> {
        let ip = unmap_ipv4(address.ip());
        let written = Address::new(ip.to_string(), address.port());
        if let Some((_, of)) = self.aliases.iter().find(|(alias, _)| *alias == written) {
            return Some(of.clone());
        }
        let is_local = ip.is_loopback() || ip.is_unspecified();
        let host = match self.host_at(ip) {
            None if is_local => LOCALHOST,
            None => &self.wildcard_host(ip)?,
            Some(host) => host,
        };
        let named = Address::new(host, address.port());
        let alias = self
            .aliases
            .iter()
            .find(|(alias, _)| alias.port == named.port && alias.host.eq_ignore_ascii_case(host));
        Some(alias.map_or(named, |(_, of)| of.clone()))
    }

    /// Returns the name in a DNS query for an A record, if that name is unknown.
    pub(crate) fn unknown_name(&self, query: &[u8]) -> Option<String> {
        let (name, end) = name_at(query, HEADER_BYTES)?;
        let name = name.trim_end_matches('.');
        let is_unknown = name != LOCALHOST && self.address_of(name).is_none();
        (is_unknown && number_at(query, end)? == TYPE_A).then(|| name.to_owned())
    }

    /// Builds the response to a DNS query, which is SERVFAIL if the server `fails`; `None` if the query is malformed.
    pub(crate) fn respond(&self, query: &[u8], fails: bool) -> Option<Vec<u8>> {
        let (name, end) = name_at(query, HEADER_BYTES)?;
        let kind = number_at(query, end)?;
        let class = number_at(query, end + 2)?;
        let name = name.trim_end_matches('.');
        let address = self.address_of(name).or_else(|| {
            self.wildcard_address(name).filter(|_| [TYPE_A, TYPE_AAAA].contains(&kind))
        });
        let given = address.filter(|_| kind == TYPE_A && class == CLASS_INTERNET && !fails);
        let flags = match address {
            _ if fails => RESPONSE_FLAGS | SERVFAIL,
            Some(_) => RESPONSE_FLAGS,
            None => RESPONSE_FLAGS | NXDOMAIN,
        };
        let mut response = query[..2].to_vec();
        for number in [flags, 1, u16::from(given.is_some()), 0, 0] {
            response.extend(number.to_be_bytes());
        }
        response.extend(&query[HEADER_BYTES..end + 4]);
        if let Some(given) = given {
            // A compression pointer to the name in the question section.
            response.extend([0xc0, HEADER_BYTES as u8]);
            response.extend(TYPE_A.to_be_bytes());
            response.extend(CLASS_INTERNET.to_be_bytes());
            response.extend(TTL_SECONDS.to_be_bytes());
            response.extend(4u16.to_be_bytes());
            response.extend(given.octets());
        }
        Some(response)
    }
}

/// Converts an IPv4-mapped IPv6 address to IPv4.
pub(crate) fn unmap_ipv4(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V6(six) => six.to_ipv4_mapped().map_or(address, IpAddr::V4),
        IpAddr::V4(_) => address,
    }
}

fn number_at(message: &[u8], at: usize) -> Option<u16> {
    let bytes = message.get(at..at + 2)?;
    Some(u16::from_be_bytes([bytes[0], bytes[1]]))
}

/// Parses the domain name at this offset, and returns it with the offset after it.
fn name_at(message: &[u8], mut at: usize) -> Option<(String, usize)> {
    let mut name = String::new();
    loop {
        let length = usize::from(*message.get(at)?);
        at += 1;
        if length == 0 {
            return Some((name, at));
        }
        name.push_str(str::from_utf8(message.get(at..at + length)?).ok()?);
        name.push('.');
        at += length;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(name: &str, kind: u16) -> Vec<u8> {
        let mut query = vec![0xab, 0xcd, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        for label in name.split('.') {
            query.push(label.len() as u8);
            query.extend(label.as_bytes());
        }
        query.push(0);
        query.extend(kind.to_be_bytes());
        query.extend(1u16.to_be_bytes());
        query
    }

    #[test]
    fn a_machine_is_found_by_name_and_by_address() {
        let names = Hosts::new((0..600).map(|number| format!("b{number}")));
        for host in ["b0", "b249", "b250", "b599"] {
            let ip = names.address_of(host).unwrap();
            let machine = names.machine_at(SocketAddr::new(ip.into(), 9092));
            assert_eq!(machine, Some(Address::new(host, 9092)));
        }
        assert_eq!(names.machine_at("8.8.8.8:53".parse().unwrap()), None);
        let mapped = format!("[::ffff:{}]:1", names.address_of("b7").unwrap());
        assert_eq!(names.machine_at(mapped.parse().unwrap()), Some(Address::new("b7", 1)));
    }

    #[test]
    fn a_port_can_have_other_names() {
        let mut names = Hosts::new(["b1".to_owned()]);
        names.add_alias(Address::new("kafka", 29092), Address::new("b1", 9092));
        names.add_alias(Address::new("localhost", 9092), Address::new("b1", 9092));
        names.add_alias(Address::new("10.211.55.5", 9092), Address::new("b1", 9092));
        let at = |address: String| names.machine_at(address.parse().unwrap()).unwrap().to_string();
        let kafka = names.address_of("kafka").unwrap();
        assert_eq!(at(format!("{kafka}:29092")), "b1:9092");
        assert_eq!(at("127.0.0.1:9092".to_owned()), "b1:9092");
        assert_eq!(at("127.0.0.1:80".to_owned()), "localhost:80");
        assert!(names.hosts_file(None).contains(&format!("{kafka} kafka\n")));
        assert_eq!(at("10.211.55.5:9092".to_owned()), "b1:9092");
        assert_eq!(names.machine_at("10.211.55.5:80".parse().unwrap()), None);
    }

    #[test]
    fn the_resolver_knows_machines_and_nothing_else() {
        let names = Hosts::new(["b1".to_owned()]);
        let response = names.respond(&query("B1", TYPE_A), false).unwrap();
        assert!(response.ends_with(&names.address_of("b1").unwrap().octets()));
        assert_eq!(response[7], 1, "one answer");
        let of_ipv6 = names.respond(&query("b1", 28), false).unwrap();
        assert_eq!((of_ipv6[3], of_ipv6[7]), (0x80, 0), "it exists, without one");
        let unknown = names.respond(&query("example.com", TYPE_A), false).unwrap();
        assert_eq!(unknown[3], 0x83, "no such name");
        assert_eq!(names.respond(&[1, 2, 3], false), None);
        assert_eq!(names.unknown_name(&query("example.com", TYPE_A)).unwrap(), "example.com");
        assert_eq!(names.unknown_name(&query("b1", TYPE_A)), None);
    }
}

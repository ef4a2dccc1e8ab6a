//! Parses `HOST:PORT` arguments and node names, and derives the address of each node from the first one.

use std::{net::IpAddr, str::FromStr};

use retrial_env::Address;
use retrial_types::{BrokerId, node_id};

/// The listener of the first broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Listen {
    /// The listener name, which selects the security protocol: `SASL_SSL` in `SASL_SSL://HOST:PORT`.
    pub name: String,
    pub address: Address,
}

/// The default listener name.
const PLAINTEXT: &str = "PLAINTEXT";

/// The advertised host, and the port if it differs from the bound one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Advertise {
    host: String,
    port: Option<u16>,
}

/// A node name as in scenario files: `b2` or `c1`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Only(pub BrokerId);

impl FromStr for Only {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let id = node_id(text).ok_or("expected a broker like b2, or a controller like c1")?;
        Ok(Only(id))
    }
}

impl FromStr for Listen {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, address) = text.split_once("://").unwrap_or((PLAINTEXT, text));
        let is_legal =
            name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_-".contains(letter));
        if name.is_empty() || !is_legal {
            return Err("expected NAME://HOST:PORT, as in SASL_SSL://127.0.0.1:9092".into());
        }
        match split(address)? {
            (host, Some(port)) => {
                Ok(Listen { name: name.to_ascii_uppercase(), address: Address::new(host, port) })
            }
            (_, None) => Err("expected HOST:PORT".into()),
        }
    }
}

impl FromStr for Advertise {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (host, port) = split(text)?;
        if is_any(&host) {
            return Err(format!(
                "no client can connect to {host}: specify a host that they can reach"
            ));
        }
        if port == Some(0) {
            return Err("no client can connect to port 0".into());
        }
        Ok(Advertise { host, port })
    }
}

/// Splits `HOST[:PORT]`. An IPv6 host is written in brackets.
fn split(text: &str) -> Result<(String, Option<u16>), String> {
    host_and_port(text)
        .ok_or_else(|| "expected HOST:PORT, as in 127.0.0.1:9092 or [::1]:9092".to_owned())
}

fn host_and_port(text: &str) -> Option<(String, Option<u16>)> {
    let (host, rest) = match text.strip_prefix('[') {
        Some(inside) => inside.split_once(']')?,
        None => text.split_at(text.find(':').unwrap_or(text.len())),
    };
    if host.is_empty() || host.contains(['/', ' ']) {
        return None;
    }
    if rest.is_empty() {
        return Some((host.to_owned(), None));
    }
    let port = rest.strip_prefix(':')?.parse().ok()?;
    Some((host.to_owned(), Some(port)))
}

/// True for the wildcard address (`0.0.0.0` or `::`).
fn is_any(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
}

impl Listen {
    /// Returns the address of the node with this index: the first port plus the index, or port 0 if that was given.
    pub(crate) fn of(&self, index: u16) -> Option<Address> {
        Some(Address::new(self.address.host.clone(), nth_port(self.address.port, index)?))
    }

    pub(crate) fn is_any(&self) -> bool {
        is_any(&self.address.host)
    }

    /// True if only this machine can connect.
    pub(crate) fn is_loopback(&self) -> bool {
        let host = self.address.host.as_str();
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}

impl Advertise {
    /// Returns the advertised address of the broker with that index, which is bound to `bound`.
    pub(crate) fn of(&self, index: u16, bound: &Address) -> Option<Address> {
        let port = match self.port {
            Some(first) => nth_port(first, index)?,
            None => bound.port,
        };
        Some(Address::new(self.host.clone(), port))
    }
}

/// Returns `None` if the port would exceed 65535. Port 0 (any free port) stays 0.
fn nth_port(first: u16, index: u16) -> Option<u16> {
    if first == 0 { Some(0) } else { first.checked_add(index) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_take_consecutive_ports_and_port_0_stays_0() {
        let ports = |text: &str| {
            let listen: Listen = text.parse().unwrap();
            [0, 1, 2].map(|index| listen.of(index).map(|address| address.port))
        };
        assert_eq!(ports("127.0.0.1:9092"), [Some(9092), Some(9093), Some(9094)]);
        assert_eq!(ports("[::1]:0"), [Some(0); 3]);
        assert_eq!(ports("localhost:65534"), [Some(65534), Some(65535), None]);
    }

    #[test]
    fn a_listener_may_have_a_name() {
        let listen = |text: &str| text.parse::<Listen>();
        let named = listen("sasl_ssl://[::1]:9092").unwrap();
        assert_eq!((named.name.as_str(), named.is_loopback()), ("SASL_SSL", true));
        assert_eq!(listen("10.0.0.1:9092").unwrap().name, "PLAINTEXT");
        assert!(!listen("SSL://example.org:1").unwrap().is_loopback());
        assert!(listen("://localhost:1").unwrap_err().contains("NAME://"));
    }

    #[test]
    fn the_error_of_a_wrong_address_shows_the_expected_form() {
        for wrong in
            ["", "9092", "host", ":9092", "host:", "host:x", "host:70000", "[::1:9092", "::1:9"]
        {
            let error = wrong.parse::<Listen>().unwrap_err();
            assert!(error.starts_with("expected HOST:PORT"), "{wrong}: {error}");
        }
    }

    #[test]
    fn the_bound_port_is_advertised_unless_another_is_given() {
        let advertised_as = |text: &str| {
            let bound = Address::new("0.0.0.0", 4321);
            text.parse::<Advertise>().unwrap().of(1, &bound).unwrap().to_string()
        };
        assert_eq!(advertised_as("kafka.example"), "kafka.example:4321");
        assert_eq!(advertised_as("kafka.example:9092"), "kafka.example:9093");
        assert_eq!(advertised_as("[fe80::1]"), "[fe80::1]:4321");
        assert!("0.0.0.0:9092".parse::<Advertise>().unwrap_err().contains("no client can connect"));
    }
}

//! A broker's listeners: their addresses (`listeners`), their security protocols (`listener.security.protocol.map`),
//! and per-listener settings: `listener.name.LISTENER.SETTING`, and with SASL
//! `listener.name.LISTENER.MECHANISM.SETTING`.

use super::{settings::Settings, side::Side, table::find};

const PREFIX: &str = "listener.name.";

/// Splits `listener.name.LISTENER.REST` into `LISTENER` and `REST`.
fn split(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix(PREFIX)?.split_once('.')
}

/// Strips this listener's prefix from `name`; `None` if it does not have that prefix.
pub(crate) fn strip_own_listener_prefix<'a>(name: &'a str, listener: &str) -> Option<&'a str> {
    let (of, setting) = split(name)?;
    of.eq_ignore_ascii_case(listener).then_some(setting)
}

/// Strips the listener prefix, and the SASL mechanism prefix if there is one.
pub(crate) fn strip_listener_prefix(name: &str) -> Option<&str> {
    let (_, setting) = split(name)?;
    match setting.split_once('.') {
        Some((_, rest)) if find(Side::Broker, setting).is_none() => Some(rest),
        _ => Some(setting),
    }
}

pub(super) const LISTENERS: &str = "listeners";
pub(super) const PROTOCOLS: &str = "listener.security.protocol.map";

/// One entry of `listeners`, which is `NAME://HOST:PORT`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ListenerAddress {
    pub name: String,
    /// Empty to bind all interfaces.
    pub host: String,
    pub port: u16,
}

impl ListenerAddress {
    fn parse(text: &str) -> Option<Self> {
        let (name, address) = text.split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let name = name.to_ascii_uppercase();
        Some(ListenerAddress { name, host: host.to_owned(), port: port.parse().ok()? })
    }
}

/// Looks a listener up in `listener.security.protocol.map`.
pub fn protocol_of<'a>(listener: &str, settings: &'a Settings) -> Option<&'a str> {
    let mut pairs = settings.list(PROTOCOLS).into_iter().filter_map(|pair| pair.split_once(':'));
    let (_, protocol) = pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(listener))?;
    Some(protocol.trim())
}

/// Parses `listeners` (`SocketServerConfigs.listenerListToEndPoints`).
///
/// # Errors
/// Kafka's message for a malformed entry, a duplicate name, or a listener without a security protocol.
pub fn listeners(settings: &Settings) -> Result<Vec<ListenerAddress>, String> {
    let texts = settings.list(LISTENERS);
    let all = texts.join(", ");
    let wrong =
        |problem: String| format!("Error creating broker listeners from '[{all}]': {problem}");
    let mut found: Vec<ListenerAddress> = Vec::new();
    for text in texts {
        let Some(listener) = ListenerAddress::parse(text) else {
            return Err(wrong(format!("Unable to parse {text} to a broker endpoint")));
        };
        if found.iter().any(|other| other.name == listener.name) {
            let problem = format!("Each listener must have a different name, listeners: [{all}]");
            return Err(wrong(problem));
        }
        found.push(listener);
    }
    match found.iter().find(|listener| protocol_of(&listener.name, settings).is_none()) {
        Some(it) => Err(wrong(format!("No security protocol defined for listener {}", it.name))),
        None => Ok(found),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listener_and_mechanism_prefixes_are_stripped() {
        let name = "listener.name.sasl_ssl.ssl.keystore.location";
        assert_eq!(strip_own_listener_prefix(name, "SASL_SSL"), Some("ssl.keystore.location"));
        assert_eq!(strip_own_listener_prefix(name, "SSL"), None);
        assert_eq!(strip_listener_prefix(name), Some("ssl.keystore.location"));
        let users = "listener.name.sasl_ssl.plain.sasl.jaas.config";
        assert_eq!(strip_listener_prefix(users), Some("sasl.jaas.config"));
        assert_eq!(strip_listener_prefix("ssl.keystore.location"), None);
    }
    #[test]
    fn each_listener_has_an_address_a_name_and_a_protocol() {
        let read = |text: &str| {
            let map = "PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT";
            let given = [("listeners", text), ("listener.security.protocol.map", map)];
            let found = listeners(&Settings::from_pairs(Side::Broker, given).unwrap())?;
            let place = found.iter().map(|it| format!("{} {} {}", it.name, it.host, it.port));
            Ok::<_, String>(place.collect::<Vec<_>>().join(", "))
        };
        assert_eq!(
            read("PLAINTEXT://:9092, new://[::1]:9093").unwrap(),
            "PLAINTEXT  9092, NEW ::1 9093"
        );
        for (text, problem) in [
            ("NOPE", "Unable to parse NOPE to a broker endpoint"),
            ("OTHER://a:1", "No security protocol defined for listener OTHER"),
            ("NEW://a:1,NEW://a:2", "Each listener must have a different name"),
        ] {
            assert!(read(text).unwrap_err().contains(problem), "{text}");
        }
    }
}

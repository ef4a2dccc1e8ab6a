//! Recognises the protocol of a connection by the first message of its client.

use kafka_protocol::messages::ApiKey;
use retrial_plan::{ServerKind, ServiceKind};
use retrial_sinks::MAX_HEADERS;

/// The first bytes of a TLS handshake: its record type and major version (RFC 8446, 5.1). As the length of a Kafka
/// request they would exceed every limit, and no HTTP method begins so.
pub(crate) const TLS_HANDSHAKE: [u8; 2] = [0x16, 0x03];

/// PostgreSQL's `SSLRequest`.
pub(crate) const POSTGRES_SSL_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x2f";
/// PostgreSQL's `GSSENCRequest`.
pub(crate) const POSTGRES_GSS_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x30";

/// The most bytes in which a protocol has to show.
pub(crate) const MAX_OPENING_BYTES: usize = 16 << 10;

/// How the clients of protocols without a sink begin.
const FOREIGN: [(&[u8], &str); 10] = [
    (b"PRI * HTTP/2", Protocol::GRPC),
    (b"AMQP", "AMQP"),
    (b"SSH-", "SSH"),
    (b"CONNECT {", "NATS"),
    (b"\x60\x60\xb0\x17", "Neo4j's Bolt"),
    (b"\0\0\0\x2c\0\0\0\0", "ZooKeeper's protocol"),
    (b"\0\0\0\x2d\0\0\0\0", "ZooKeeper's protocol"),
    (b"get ", "Memcached's protocol"),
    (b"set ", "Memcached's protocol"),
    (b"add ", "Memcached's protocol"),
];

/// What a client speaks. Later variants say more than earlier ones, so the greatest of all observations counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub enum Protocol {
    /// It has sent nothing, and has closed the connection at once, like a script that waits for a port.
    #[default]
    PortCheck,
    /// It has sent nothing, even after a greeting.
    Silent,
    /// It begins with these bytes, which are escaped.
    Unknown(String),
    /// Something inside of TLS, which the trial does not offer.
    Tls,
    /// A protocol that Retrial can only name.
    Foreign(&'static str),
    /// Kafka's protocol.
    Kafka,
    /// That of a simulated service.
    Service(ServiceKind),
    /// That of a real server.
    Server(ServerKind),
}

impl Protocol {
    /// The name of HTTP/2 without an upgrade, which little else uses.
    pub const GRPC: &'static str = "gRPC";
}

/// What a client's first message reveals.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
#[allow(missing_docs)]
pub struct Handshake {
    pub protocol: Protocol,
    /// True if the connection begins with TLS, or does not go on without it.
    pub needs_tls: bool,
    pub user: Option<String>,
    pub database: Option<String>,
    /// True if its requests have looked like those of different kinds of service.
    pub is_ambiguous: bool,
}

impl From<Protocol> for Handshake {
    fn from(protocol: Protocol) -> Self {
        Handshake { protocol, ..Handshake::default() }
    }
}

impl Handshake {
    /// Reads all that a client has sent so far. A message that is incomplete is [`Protocol::Unknown`].
    pub(crate) fn of(bytes: &[u8]) -> Handshake {
        if bytes.starts_with(&TLS_HANDSHAKE) {
            return Handshake { needs_tls: true, ..Protocol::Tls.into() };
        }
        let unknown = || Protocol::Unknown(bytes[..bytes.len().min(24)].escape_ascii().to_string());
        let other = || foreign(bytes).or_else(|| simple(bytes)).or_else(|| http(bytes));
        postgres(bytes)
            .or_else(|| mysql(bytes))
            .unwrap_or_else(|| other().unwrap_or_else(unknown).into())
    }

    /// Keeps whichever says more.
    pub fn merge(&mut self, other: Handshake) {
        let rank = |it: &Handshake| (it.protocol.clone(), it.user.is_some(), it.database.is_some());
        let kinds = (&self.protocol, &other.protocol);
        let differs =
            matches!(kinds, (Protocol::Service(one), Protocol::Service(two)) if one != two);
        let is_ambiguous = differs || self.is_ambiguous || other.is_ambiguous;
        if rank(&other) > rank(self) {
            *self = other;
        }
        self.is_ambiguous = is_ambiguous;
    }

    /// True if it is that of a database, and has all that is needed to start one. SQL servers need the user's name.
    pub fn describes_server(&self) -> bool {
        matches!(self.protocol, Protocol::Server(kind) if self.user.is_some() || !kind.is_sql())
    }
}

fn text(bytes: &[u8]) -> Option<String> {
    (!bytes.is_empty()).then(|| String::from_utf8_lossy(bytes).into_owned())
}

fn foreign(bytes: &[u8]) -> Option<Protocol> {
    let name = match bytes {
        [0x10, _, 0, 4, b'M', b'Q', b'T', b'T', ..] => "MQTT",
        // PRELOGIN and its length. A MongoDB message of 274 bytes has zeros there.
        [0x12, 1, 0, 8..=0xff, ..] => "SQL Server's TDS",
        // The version, and OPTIONS or STARTUP.
        [3..=5 | 0x41 | 0x42, _, 0, _, 1 | 5, 0, 0, ..] => "Cassandra's protocol",
        [0, _, name @ ..] if name.to_ascii_lowercase().starts_with(b"clickhouse") => {
            "ClickHouse's native protocol"
        }
        _ => FOREIGN.iter().find(|it| bytes.starts_with(it.0))?.1,
    };
    Some(Protocol::Foreign(name))
}

fn simple(bytes: &[u8]) -> Option<Protocol> {
    let is_command = |word: &[u8]| bytes.get(..4).is_some_and(|it| it.eq_ignore_ascii_case(word));
    match *bytes {
        _ if is_command(b"EHLO") || is_command(b"HELO") => {
            Some(Protocol::Service(ServiceKind::Smtp))
        }
        [b'*', b'1'..=b'9', ..] => Some(Protocol::Server(ServerKind::Redis)),
        _ if is_command(b"PING") => Some(Protocol::Server(ServerKind::Redis)),
        // The length, the request's id, no id to respond to, and OP_QUERY or OP_MSG.
        [_, _, 0, 0, _, _, _, _, 0, 0, 0, 0, 0xd4 | 0xdd, 7, 0, 0, ..] => {
            Some(Protocol::Server(ServerKind::Mongodb))
        }
        // The length, the API and its version, the correlation id, and the length of the client id.
        [0, 0, _, _, 0, key, 0, 0..32, _, _, _, _, 0 | 0xff, _, ..] => {
            ApiKey::try_from(i16::from(key)).ok().map(|_| Protocol::Kafka)
        }
        _ => None,
    }
}

/// Removes a PostgreSQL client's requests for encryption from what it has sent.
pub(crate) fn without_postgres_preamble(all: &[u8]) -> &[u8] {
    let bytes = all.strip_prefix(POSTGRES_GSS_REQUEST).unwrap_or(all);
    bytes.strip_prefix(POSTGRES_SSL_REQUEST).unwrap_or(bytes)
}

fn postgres(all: &[u8]) -> Option<Handshake> {
    let found = Handshake::from(Protocol::Server(ServerKind::Postgres));
    let bytes = without_postgres_preamble(all);
    // Kafka's Metadata v0 begins alike, so only the setting `user` decides.
    let [0, 0, _, _, 0, 3, 0, _, settings @ ..] = bytes else {
        return (bytes.len() < all.len()).then_some(Handshake { needs_tls: true, ..found });
    };
    let texts: Vec<_> = settings.split(|it| *it == 0).collect();
    let get = |name: &str| {
        let [_, value] = texts.as_chunks().0.iter().find(|[key, _]| *key == name.as_bytes())?;
        text(value)
    };
    Some(Handshake { user: Some(get("user")?), database: get("database").or(get("user")), ..found })
}

/// Reads a `HandshakeResponse41`, or an `SSLRequest`, which is its beginning.
fn mysql(bytes: &[u8]) -> Option<Handshake> {
    const CONNECT_WITH_DB: u8 = 8;
    let (head @ [_, _, 0, 1, flags, ..], rest) = bytes.split_at_checked(36)? else { return None };
    // MariaDB uses the last four bytes of the filler, and some drivers its first for the collation.
    if head[14..32] != [0; 18] {
        return None;
    }
    let found = Handshake::from(Protocol::Server(ServerKind::Mysql));
    if head[..2] == [32, 0] {
        return Some(Handshake { needs_tls: true, ..found });
    }
    let (user, rest) = rest.split_at(rest.iter().position(|it| *it == 0)?);
    let database = rest.get(2 + usize::from(*rest.get(1)?)..)?.split(|it| *it == 0).next();
    let database = database.filter(|_| flags & CONNECT_WITH_DB != 0).and_then(text);
    Some(Handshake { user: text(user), database, ..found })
}

fn http(bytes: &[u8]) -> Option<Protocol> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    request.parse(bytes).ok().filter(httparse::Status::is_complete)?;
    let path: Vec<_> = request.path?.split('?').next()?.split('/').skip(1).collect();
    let has = |names: &[&str], parts: &[&str]| {
        request.headers.iter().any(|header| {
            let value = String::from_utf8_lossy(header.value).to_lowercase();
            names.iter().any(|it| header.name.eq_ignore_ascii_case(it))
                && parts.iter().any(|it| value.contains(it))
        })
    };
    let of_client = ["accept", "content-type", "user-agent"];
    let kind = if has(&["authorization"], &["/s3/aws4_request"]) || has(&of_client, &["minio"]) {
        ServiceKind::S3
    } else if has(&of_client, &["schemaregistry"])
        || matches!(path[..], ["schemas", "ids", ..] | ["subjects", _, "versions", ..])
    {
        ServiceKind::SchemaRegistry
    } else if has(&of_client, &["elasticsearch", "opensearch", "elastic/"])
        || has(&["x-elastic-client-meta"], &[""])
        || path.iter().any(|it| ["_bulk", "_doc", "_update", "_cluster", "_nodes"].contains(it))
    {
        ServiceKind::Elasticsearch
    } else {
        ServiceKind::Http
    };
    Some(Protocol::Service(kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_messages_are_told_apart() {
        use {Protocol::*, ServerKind::*, ServiceKind::*};
        let cases: [(&[u8], _); 9] = [
            (b"\0\0\0\x0f\0\x03\0\0\0\0\0\x01\0\x01c\0\0\0\0", Kafka),
            (b"\0\0\0\x10\0\x03\0\0user\0a\0\0", Server(Postgres)),
            (b"\x12\x01\0\0\x07\0\0\0\0\0\0\0\xd4\x07\0\0", Server(Mongodb)),
            (b"*1\r\n$4\r\nPING\r\n", Server(Redis)),
            (b"ehlo [10.0.0.5]\r\n", Service(Smtp)),
            (b"POST /subjects HTTP/1.1\r\n\r\n", Service(Http)),
            (b"GET /schemas/ids/1?a=b HTTP/1.1\r\n\r\n", Service(SchemaRegistry)),
            (b"PUT /orders/_doc/1 HTTP/1.1\r\n\r\n", Service(Elasticsearch)),
            (b"\0\0\0\x2d\0\0\0\0\0\0\0\0\0\0", Foreign("ZooKeeper's protocol")),
        ];
        for (bytes, expected) in cases {
            assert_eq!(Handshake::of(bytes).protocol, expected);
            (0..bytes.len()).for_each(|end| _ = Handshake::of(&bytes[..end]));
        }
    }

    #[test]
    fn a_client_needs_tls_only_if_it_does_not_go_on_without() {
        let mut seen = Handshake::of(POSTGRES_SSL_REQUEST);
        assert!(seen.needs_tls);
        seen.merge(Handshake::of(
            &[POSTGRES_SSL_REQUEST, b"\0\0\0\x12\0\x03\0\0user\0web\0\0"].concat(),
        ));
        assert_eq!((seen.needs_tls, seen.database.as_deref()), (false, Some("web")));
    }

    #[test]
    fn the_database_follows_the_password_of_mysql() {
        let bytes = [&b"\x2c\0\0\x01\x08\x82"[..], &[0; 30], b"web\0\x02\0xshop\0"].concat();
        let Handshake { user, database, .. } = Handshake::of(&bytes);
        assert_eq!([user.unwrap(), database.unwrap()], ["web", "shop"]);
    }
}

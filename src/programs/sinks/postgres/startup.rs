//! Passes a client's startup message on, with the name of its machine as one more setting.
//!
//! The triggers log that setting. It survives `DISCARD ALL`, and `SHOW ALL` does not list it.

use std::io;

use retrial_env::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// PostgreSQL's `MAX_STARTUP_PACKET_LENGTH`.
const MAX_LENGTH: u32 = 10_000;

/// `SSLRequest` and `GSSENCRequest`.
pub(super) const ENCRYPTION_REQUESTS: [&[u8]; 2] = [b"\x04\xd2\x16\x2f", b"\x04\xd2\x16\x30"];

/// Returns the message for the server, and the user and the database that it names. Declines encryption.
pub(super) async fn read(
    client: &mut Stream,
    machine: &str,
) -> io::Result<(Vec<u8>, Option<String>, Option<String>)> {
    let mut body = loop {
        let length = client.read_u32().await?;
        if !(8..=MAX_LENGTH).contains(&length) {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let mut body = vec![0; length as usize - 4];
        client.read_exact(&mut body).await?;
        if !ENCRYPTION_REQUESTS.contains(&&body[..]) {
            break body;
        }
        client.write_all(b"N").await?;
    };
    let (mut user, mut database) = (None, None);
    // A `CancelRequest` has another version.
    if let [0, 3, _, _, settings @ .., 0] = &body[..] {
        let texts: Vec<_> = settings.split(|it| *it == 0).map(String::from_utf8_lossy).collect();
        let get = |name| {
            let mut pairs = texts.as_chunks().0.iter();
            pairs.find_map(|[key, value]| (key == name && !value.is_empty()).then_some(&**value))
        };
        user = get("user").map(str::to_owned);
        // Physical replication ignores the database.
        if get("replication").is_none_or(|mode| !["true", "on", "yes", "1"].contains(&mode)) {
            database = get("database").or(get("user")).map(str::to_owned);
        }
        body.pop();
        body.extend(format!("retrial.client\0{machine}\0\0").bytes());
    }
    let length = u32::try_from(body.len() + 4).map_err(io::Error::other)?;
    Ok(([&length.to_be_bytes(), &body[..]].concat(), user, database))
}

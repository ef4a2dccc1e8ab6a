//! A client for RESP2 (<https://redis.io/docs/latest/develop/reference/protocol-spec>), and the lines of `MONITOR`.

use std::io;

use bytes::Bytes;
use retrial_env::Stream;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use super::value::number;

/// The limit on the size of a reply.
const MAX_REPLY_BYTES: u64 = 64 << 20;

/// The scalars of a reply, without its nulls. Each is marked if an array begins with it.
pub(super) type Reply = Vec<(bool, Bytes)>;

#[derive(Debug)]
pub(super) enum Error {
    /// The connection has broken.
    Closed,
    /// The text of an error reply.
    Rejected(String),
}

impl From<io::Error> for Error {
    fn from(_: io::Error) -> Self {
        Error::Closed
    }
}

pub(super) struct Session(BufReader<Stream>);

impl Session {
    pub async fn open(stream: Stream, password: Option<&str>) -> Result<Session, Error> {
        let mut session = Session(BufReader::new(stream));
        if let Some(password) = password {
            session.call([&[b"auth", password.as_bytes()]]).await?;
        }
        Ok(session)
    }

    /// Sends commands in one pipeline. All replies are read even if one is an error.
    pub async fn call<const N: usize>(
        &mut self,
        commands: [&[&[u8]]; N],
    ) -> Result<[Reply; N], Error> {
        self.0.write_all(&commands.map(encode).concat()).await?;
        let (mut replies, mut result) = ([const { Vec::new() }; N], Ok(()));
        for reply in &mut replies {
            result = result.and(self.read().await.map(|it| *reply = it));
        }
        result.map(|()| replies)
    }

    pub async fn read(&mut self) -> Result<Reply, Error> {
        let mut input = (&mut self.0).take(MAX_REPLY_BYTES);
        let (mut reply, mut missing, mut opened, mut line) = (Vec::new(), 1_u64, false, Vec::new());
        while missing > 0 {
            missing -= 1;
            line.clear();
            input.read_until(b'\n', &mut line).await?;
            let too_large =
                || Error::Rejected(format!("a value is larger than {} MiB", MAX_REPLY_BYTES >> 20));
            let [tag, text @ .., b'\r', b'\n'] = &line[..] else {
                return Err(if input.limit() == 0 { too_large() } else { Error::Closed });
            };
            let scalar = match (tag, number::<u32>(text)) {
                (b'-', _) => return Err(Error::Rejected(String::from_utf8_lossy(text).into())),
                (b'*' | b'$', None) => continue,
                (b'*', Some(length)) => {
                    (missing, opened) = (missing + u64::from(length), true);
                    continue;
                }
                (b'$', Some(length)) if u64::from(length) + 2 > input.limit() => {
                    return Err(too_large());
                }
                (b'$', Some(length)) => {
                    let mut data = vec![0; length as usize];
                    input.read_exact(&mut data).await?;
                    input.read_u16().await?;
                    data
                }
                _ => text.to_vec(),
            };
            reply.push((std::mem::take(&mut opened), scalar.into()));
        }
        Ok(reply)
    }
}

pub(super) fn encode(words: &[&[u8]]) -> Vec<u8> {
    let mut command = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        command.extend([format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
    }
    command
}

/// Returns the first scalar of a reply.
pub(super) fn first(reply: &Reply) -> &[u8] {
    reply.first().map_or(&[], |(_, scalar)| scalar)
}

/// A command that Redis has executed: `1339518083.107412 [0 10.0.0.7:60866] "set" "a" "\x00"`.
pub(super) struct Executed {
    /// In milliseconds of the server's clock.
    pub time: u64,
    pub database: u32,
    /// The client's port; `None` for a call of a script.
    pub port: Option<u16>,
    /// In lower case.
    pub name: String,
    pub arguments: Vec<Bytes>,
}

impl Executed {
    pub fn parse(line: &[u8]) -> Option<Executed> {
        let (time, rest) = str::from_utf8(line).ok()?.split_once(" [")?;
        let (origin, rest) = rest.split_once("] ")?;
        let (database, client) = origin.split_once(' ')?;
        let mut rest = rest.bytes();
        let mut words = std::iter::from_fn(|| unquote(&mut rest));
        Some(Executed {
            time: time.replace('.', "").parse::<u64>().ok()? / 1000,
            database: database.parse().ok()?,
            port: client.rsplit_once(':').map(|(_, port)| port.parse().unwrap_or_default()),
            name: String::from_utf8_lossy(&words.next()?).to_lowercase(),
            arguments: words.collect(),
        })
    }
}

/// Reads the next word, as `sdscatrepr` has quoted it.
fn unquote(rest: &mut impl Iterator<Item = u8>) -> Option<Bytes> {
    rest.find(|it| *it == b'"')?;
    let mut word = Vec::new();
    loop {
        let byte = match rest.next()? {
            b'"' => return Some(word.into()),
            b'\\' => match rest.next()? {
                b'x' => u8::from_str_radix(str::from_utf8(&[rest.next()?, rest.next()?]).ok()?, 16)
                    .ok()?,
                b'n' => b'\n',
                b'r' => b'\r',
                b't' => b'\t',
                b'a' => 7,
                b'b' => 8,
                other => other,
            },
            other => other,
        };
        word.push(byte);
    }
}

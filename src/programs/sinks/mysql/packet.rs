//! Packets, and the fields in them (<https://mariadb.com/kb/en/clientserver-protocol/>).
//!
//! The `mysql_common` crate is not used: it would enable zstd's legacy formats in the broker.

use std::io;

use bytes::{Buf as _, BytesMut};
use retrial_env::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// A frame of this length is continued by the next.
pub(super) const MAX_FRAME_BYTES: usize = 0xff_ffff;

/// The highest `max_allowed_packet`.
const MAX_BUFFERED_BYTES: usize = 1 << 30;

/// The first bytes of responses.
pub(super) const OK: u8 = 0;
pub(super) const EOF: u8 = 0xfe;
pub(super) const ERROR: u8 = 0xff;

/// The first bytes of commands.
pub(super) mod command {
    pub const QUIT: u8 = 1;
    pub const INIT_DB: u8 = 2;
    pub const QUERY: u8 = 3;
    pub const FIELD_LIST: u8 = 4;
    pub const STATISTICS: u8 = 9;
    pub const CHANGE_USER: u8 = 17;
    pub const BINLOG_DUMP: u8 = 18;
    pub const PREPARE: u8 = 22;
    pub const EXECUTE: u8 = 23;
    pub const LONG_DATA: u8 = 24;
    pub const CLOSE: u8 = 25;
    pub const FETCH: u8 = 28;
    pub const RESET: u8 = 31;
}

pub(super) struct Packet {
    /// The number of its first frame.
    pub sequence: u8,
    pub body: Vec<u8>,
}

impl Packet {
    pub fn command(tag: u8, argument: &[u8]) -> Packet {
        Packet { sequence: 0, body: [&[tag], argument].concat() }
    }

    /// Takes the next packet, if it is whole.
    pub fn take(bytes: &mut BytesMut) -> Option<Packet> {
        let (mut fields, mut frames) = (Fields(bytes), Vec::<&[u8]>::new());
        while frames.last().is_none_or(|it| it.len() == MAX_FRAME_BYTES) {
            let length = fields.int(4)? & MAX_FRAME_BYTES as u64;
            frames.push(fields.take(length as usize)?);
        }
        let (packet, left) = (Packet { sequence: bytes[3], body: frames.concat() }, fields.0.len());
        bytes.advance(bytes.len() - left);
        Some(packet)
    }

    pub fn tag(&self) -> Option<u8> {
        self.body.first().copied()
    }

    /// Returns what follows the tag.
    pub fn fields(&self) -> Fields<'_> {
        Fields(self.body.get(1..).unwrap_or_default())
    }

    /// Returns the number of the error, if it is one.
    pub fn error(&self) -> Option<u64> {
        self.fields().int(2).filter(|_| self.tag() == Some(ERROR))
    }

    pub fn reply(&self, body: Vec<u8>) -> Packet {
        Packet { sequence: self.sequence.wrapping_add(self.frames() as u8), body }
    }

    fn frames(&self) -> usize {
        self.body.len() / MAX_FRAME_BYTES + 1
    }
}

/// One end of a connection.
pub(super) struct Channel {
    pub stream: Stream,
    pub unparsed: BytesMut,
}

impl Channel {
    pub fn new(stream: Stream) -> Self {
        Channel { stream, unparsed: BytesMut::new() }
    }

    /// Waits for more bytes. It can be cancelled, and the end of the stream is an error.
    pub async fn fill(&mut self) -> io::Result<()> {
        self.unparsed.reserve(16 << 10);
        if self.unparsed.len() > MAX_BUFFERED_BYTES
            || self.stream.read_buf(&mut self.unparsed).await? == 0
        {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(())
    }

    pub async fn read(&mut self) -> io::Result<Packet> {
        loop {
            if let Some(packet) = Packet::take(&mut self.unparsed) {
                return Ok(packet);
            }
            self.fill().await?;
        }
    }

    pub async fn write(&mut self, packets: &[Packet]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for packet in packets {
            let frames = packet.body.chunks(MAX_FRAME_BYTES).chain([&[][..]]);
            for (index, frame) in frames.take(packet.frames()).enumerate() {
                bytes.extend(&frame.len().to_le_bytes()[..3]);
                bytes.push(packet.sequence.wrapping_add(index as u8));
                bytes.extend(frame);
            }
        }
        self.stream.write_all(&bytes).await
    }
}

/// The unread part of a packet or of an event. Each method returns `None` if that is too short.
#[derive(Clone, Copy, Default)]
pub(super) struct Fields<'b>(pub &'b [u8]);

impl<'b> Fields<'b> {
    pub fn take(&mut self, length: usize) -> Option<&'b [u8]> {
        self.0.split_off(..length)
    }

    pub fn int(&mut self, length: usize) -> Option<u64> {
        Some(self.take(length)?.iter().rfold(0, |sum, it| sum << 8 | u64::from(*it)))
    }

    pub fn big_endian(&mut self, length: usize) -> Option<u64> {
        Some(self.take(length)?.iter().fold(0, |sum, it| sum << 8 | u64::from(*it)))
    }

    /// Reads a length-encoded integer. `NULL` is `None`.
    pub fn count(&mut self) -> Option<usize> {
        let count = match self.int(1)? {
            0xfb => None,
            0xfc => self.int(2),
            0xfd => self.int(3),
            0xfe => self.int(8),
            small => Some(small),
        };
        count.map(|it| it as usize)
    }

    /// Reads a length-encoded string. `NULL` is `None`.
    pub fn string(&mut self) -> Option<&'b [u8]> {
        self.count().and_then(|length| self.take(length))
    }

    /// Reads a string after a length of this many bytes.
    pub fn prefixed(&mut self, width: usize) -> Option<&'b [u8]> {
        self.int(width).and_then(|length| self.take(length as usize))
    }

    pub fn terminated(&mut self) -> Option<&'b [u8]> {
        let length = self.0.iter().position(|it| *it == 0)?;
        Some(&self.take(length + 1)?[..length])
    }
}

pub(super) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

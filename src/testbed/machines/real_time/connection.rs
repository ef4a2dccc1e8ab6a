//! Proxies one connection of a real process into the simulated network.

use std::{
    collections::VecDeque,
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpStream},
    pin::Pin,
    task::{Context, Poll},
};

use bytes::{Buf as _, Bytes, BytesMut};
use retrial_env::Stream;
use retrial_protocol::message::RequestHead;
use rustc_hash::FxHashMap as HashMap;
use tokio::io::{AsyncRead as _, AsyncWrite as _, ReadBuf};

use super::addresses::{Ports, translate};

/// The most bytes of one read.
const READ: usize = 64 << 10;

/// The most bytes buffered in one direction.
const MAX_BUFFERED_BYTES: usize = 4 << 20;

/// Both ends of a connection, and the bytes between them.
pub(super) struct Connection {
    pub number: u64,
    process: TcpStream,
    world: Stream,
    to_world: VecDeque<u8>,
    to_process: VecDeque<u8>,
    /// Rewrites the addresses in Kafka responses; `None` for other protocols.
    kafka: Option<Kafka>,
    process_ended: bool,
    world_ended: bool,
}

/// The requests in flight, and the incomplete frames in each direction.
#[derive(Default)]
struct Kafka {
    requests: BytesMut,
    responses: BytesMut,
    /// API key and version, by correlation id.
    waiting: HashMap<i32, (i16, i16)>,
}

/// The bytes transferred in one poll.
#[derive(Default)]
pub(super) struct Moved {
    pub sent: Vec<u8>,
    pub received: Vec<u8>,
}

impl Connection {
    pub fn new(number: u64, process: TcpStream, world: Stream, is_kafka: bool) -> io::Result<Self> {
        process.set_nonblocking(true)?;
        process.set_nodelay(true)?;
        Ok(Connection {
            number,
            process,
            world,
            to_world: VecDeque::new(),
            to_process: VecDeque::new(),
            kafka: is_kafka.then(Kafka::default),
            process_ended: false,
            world_ended: false,
        })
    }

    /// Queues bytes that were read from the process before the connection was established.
    pub fn begin(&mut self, bytes: &[u8]) {
        self.to_world.extend(bytes);
    }

    /// Transfers bytes in both directions without blocking, and adds them to `moved`. Returns an error once the
    /// connection has closed.
    pub fn make_progress(
        &mut self,
        context: &mut Context<'_>,
        ports: &Ports,
        moved: &mut Moved,
    ) -> io::Result<()> {
        self.read_process(moved)?;
        while !self.to_world.is_empty() {
            let bytes = self.to_world.as_slices().0;
            let Poll::Ready(written) = Pin::new(&mut self.world).poll_write(context, bytes) else {
                break;
            };
            self.to_world.drain(..written?);
        }
        self.read_world(context, ports, moved)?;
        while !self.to_process.is_empty() {
            match self.process.write(self.to_process.as_slices().0) {
                Ok(written) => drop(self.to_process.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        let is_empty = self.to_world.is_empty() && self.to_process.is_empty();
        if is_empty && (self.process_ended || self.world_ended) {
            // The process can still read the rest.
            let _ = self.process.shutdown(Shutdown::Write);
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(())
    }

    fn read_process(&mut self, moved: &mut Moved) -> io::Result<()> {
        let mut buffer = vec![0; READ];
        while !self.process_ended && self.to_world.len() < MAX_BUFFERED_BYTES {
            match self.process.read(&mut buffer) {
                Ok(0) => self.process_ended = true,
                Ok(read) => {
                    self.to_world.extend(&buffer[..read]);
                    moved.sent.extend(&buffer[..read]);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        if let Some(kafka) = &mut self.kafka {
            kafka.learn(&moved.sent);
        }
        Ok(())
    }

    fn read_world(
        &mut self,
        context: &mut Context<'_>,
        ports: &Ports,
        moved: &mut Moved,
    ) -> io::Result<()> {
        let mut buffer = vec![0; READ];
        while !self.world_ended && self.to_process.len() < MAX_BUFFERED_BYTES {
            let mut read = ReadBuf::new(&mut buffer);
            let Poll::Ready(result) = Pin::new(&mut self.world).poll_read(context, &mut read)
            else {
                break;
            };
            result?;
            self.world_ended = read.filled().is_empty();
            moved.received.extend(read.filled());
        }
        match &mut self.kafka {
            Some(kafka) => self.to_process.extend(kafka.translate(&moved.received, ports)),
            None => self.to_process.extend(&moved.received),
        }
        Ok(())
    }
}

impl Kafka {
    /// Records the API key and version of each request in these bytes.
    fn learn(&mut self, sent: &[u8]) {
        self.requests.extend_from_slice(sent);
        while let Some(mut frame) = take_frame(&mut self.requests) {
            if let Ok(head) = RequestHead::take(&mut frame) {
                self.waiting.insert(head.correlation_id, (head.api_key, head.version));
            }
        }
    }

    /// Returns the complete responses in these bytes, with rewritten addresses.
    fn translate(&mut self, received: &[u8], ports: &Ports) -> BytesMut {
        self.responses.extend_from_slice(received);
        let mut translated = BytesMut::new();
        while let Some(frame) = take_frame(&mut self.responses) {
            let correlation = frame.first_chunk().map_or(0, |id| i32::from_be_bytes(*id));
            let request = self.waiting.remove(&correlation);
            let new = request
                .and_then(|(key, version)| translate(&frame, key, version, correlation, ports));
            match new {
                Some(new) => translated.extend(new),
                None => {
                    translated.extend((frame.len() as u32).to_be_bytes());
                    translated.extend(frame);
                }
            }
        }
        translated
    }
}

fn take_frame(buffer: &mut BytesMut) -> Option<Bytes> {
    let length = u32::from_be_bytes(*buffer.first_chunk()?) as usize;
    if buffer.len() < 4 + length {
        return None;
    }
    buffer.advance(4);
    Some(buffer.split_to(length).freeze())
}

//! One case's connections to a broker, and the transcript of its requests.

use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{collections::BTreeSet, fmt::Debug, net::TcpStream, thread::sleep};

use bytes::Bytes;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{
    CreateTopicsRequest, ListOffsetsRequest, MetadataRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest, metadata_request::MetadataRequestTopic,
};
use kafka_protocol::protocol::{Message, StrBytes};
use retrial_protocol::codecs::Request;
use retrial_protocol::message::{decode_response, encode_request};
use uuid::Uuid;

use super::{batches, message::message, names::Names, server::Server, text};
use crate::clients::recorder::read_frame;

pub struct Session<'a> {
    server: &'a Server,
    /// The user and the password of new connections.
    login: Option<(&'static str, &'static str)>,
    connections: Vec<Option<TcpStream>>,
    correlation: i32,
    transcript: String,
    pub names: Names,
    /// The APIs and versions of all requests.
    pub requested: BTreeSet<(i16, i16)>,
}

/// A request that can be printed, and whose response has a default value.
pub trait Printable: Request<Response: Debug + Default> + Debug {}

impl<R: Request<Response: Debug + Default> + Debug> Printable for R {}

/// A request whose response has not been read yet.
pub struct Sent<R> {
    connection: usize,
    correlation: i32,
    version: i16,
    request: R,
}

impl<'a> Session<'a> {
    pub fn new(server: &'a Server) -> Self {
        Session {
            server,
            login: server.login,
            connections: Vec::new(),
            correlation: 0,
            transcript: String::new(),
            names: Names::default(),
            requested: BTreeSet::new(),
        }
    }

    /// Returns the data directory.
    pub fn data(&self) -> &str {
        self.server.data.to_str().unwrap()
    }

    pub fn transcript(self) -> String {
        self.transcript
    }

    /// Closes all connections. New ones authenticate as this user, or not at all.
    pub fn log_in(&mut self, login: Option<(&'static str, &'static str)>) {
        self.login = login;
        self.connections.clear();
    }

    /// Writes a heading for the following requests.
    pub fn about(&mut self, what: &str) {
        self.transcript += &format!("\n# {what}\n");
    }

    pub fn note(&mut self, line: &str) {
        self.transcript += &format!("{line}\n");
    }

    /// Sends a request in every version that supports its fields. Versions with identical responses share a line.
    pub fn call_all_versions<R: Printable>(&mut self, request: &R) -> R::Response {
        let (mut responses, mut last) = (Vec::<(i16, i16, String)>::new(), R::Response::default());
        for version in R::VERSIONS.min..=R::VERSIONS.max {
            let mut frame = bytes::BytesMut::new();
            if request.write(&mut frame, version).is_err() {
                continue;
            }
            let response = self.exchange(version, request);
            let text = self.render_response(response.as_ref());
            last = response.unwrap_or_default();
            match responses.last_mut() {
                Some((_, end, same)) if *same == text && *end == version - 1 => *end = version,
                _ => responses.push((version, version, text)),
            }
        }
        self.write_request(request);
        for (first, end, text) in responses {
            let versions =
                if first == end { first.to_string() } else { format!("{first}..={end}") };
            self.transcript += &format!("  {versions}: {text}\n");
        }
        last
    }

    /// Sends a request in one version. Returns a default response if none arrives.
    pub fn call<R: Printable>(&mut self, version: i16, request: &R) -> R::Response {
        let response = self.exchange(version, request);
        self.write(version, request, response.as_ref());
        response.unwrap_or_default()
    }

    /// Sends a request on another connection without waiting for its response.
    pub fn send<R: Printable>(&mut self, connection: usize, version: i16, request: R) -> Sent<R> {
        let correlation = self.transmit(connection, version, &request);
        Sent { connection, correlation, version, request }
    }

    pub fn receive<R: Printable>(&mut self, sent: Sent<R>) -> R::Response {
        let response = self.read(sent.connection).map(|frame| {
            decode_response::<R::Response>(frame, sent.correlation, sent.version).unwrap()
        });
        self.write(sent.version, &sent.request, response.as_ref());
        response.unwrap_or_default()
    }

    /// Sends raw bytes, and records the start of the response, or that the connection was closed.
    pub fn raw(&mut self, what: &str, body: &[u8]) {
        let length = u32::try_from(body.len()).unwrap().to_be_bytes();
        self.stream(0).write_all(&[&length, body].concat()).unwrap();
        let response = self.read(0).map_or("the connection is closed".into(), |frame| {
            format!("{} bytes, which begin with {:?}", frame.len(), &frame[..frame.len().min(8)])
        });
        self.transcript += &format!("{what}\n  {response}\n");
    }

    /// Sends a request without recording it in the transcript, and returns its response.
    pub fn call_unrecorded<R: Printable>(&mut self, version: i16, request: &R) -> R::Response {
        self.until(version, request, |_| true)
    }

    /// Repeats a request, without recording it, until its response is as expected.
    pub fn until<R: Printable>(
        &mut self,
        version: i16,
        request: &R,
        is_expected: impl Fn(&R::Response) -> bool,
    ) -> R::Response {
        let begin = Instant::now();
        loop {
            let response = self.exchange(version, request);
            if let Some(response) = response.filter(&is_expected) {
                return response;
            }
            assert!(begin.elapsed() < crate::HANG_GUARD, "{request:?} got no expected response");
            sleep(Duration::from_millis(20));
        }
    }

    /// Creates a topic, which the transcript does not show, and waits until its partitions have a leader.
    pub fn topic(
        &mut self,
        name: &'static str,
        partitions: i32,
        settings: &[(&'static str, &'static str)],
    ) -> Uuid {
        let configs =
            settings.iter().map(|&(name, value)| message!(CreatableTopicConfig { name, value }));
        let topic =
            message!(CreatableTopic { name, num_partitions: partitions, replication_factor: 1 });
        let topic = topic.with_configs(configs.collect());
        let create = message!(CreateTopicsRequest { topics: [topic], timeout_ms: 10_000 });
        self.until(7, &create, |response| [0, 36].contains(&response.topics[0].error_code));
        let requested: Vec<_> = (0..partitions)
            .map(|index| message!(ListOffsetsPartition { partition_index: index, timestamp: -1 }))
            .collect();
        let topic = message!(ListOffsetsTopic { name, partitions: requested });
        self.until(4, &message!(ListOffsetsRequest { topics: [topic] }), |response| {
            response.topics[0].partitions.iter().all(|found| found.error_code == 0)
        });
        self.topic_id(name)
    }

    pub fn topic_id(&mut self, name: &'static str) -> Uuid {
        let topic = message!(MetadataRequestTopic { name });
        let request = message!(MetadataRequest { topics: [topic] });
        self.until(12, &request, |response| response.topics[0].error_code == 0).topics[0].topic_id
    }

    /// Records a partition's batches on disk, once no `.cleaned` or `.swap` files are left. Clients can read a cleaned
    /// segment shortly before its files get their final names.
    pub fn disk(&mut self, partition: &str) {
        let directory = self.server.data.join(partition);
        let has_kind = |file: &PathBuf, kind| file.extension().is_some_and(|its| its == kind);
        let begin = Instant::now();
        let mut segments = files(&directory);
        while segments.iter().any(|file| has_kind(file, "cleaned") || has_kind(file, "swap")) {
            assert!(
                begin.elapsed() < crate::HANG_GUARD,
                "the cleaning of {partition} does not end"
            );
            sleep(Duration::from_millis(20));
            segments = files(&directory);
        }
        segments.retain(|file| has_kind(file, "log"));
        segments.sort();
        self.transcript += &format!("{partition} on the disk\n");
        for segment in segments {
            let name = segment.file_name().unwrap().to_str().unwrap().to_owned();
            self.transcript += &format!("  {name}\n");
            let content = Bytes::from(std::fs::read(segment).unwrap());
            for line in batches::describe(content, &mut self.names) {
                self.transcript += &format!("    {line}\n");
            }
        }
    }

    /// Writes a request to the connection, and returns its correlation id.
    fn transmit<R: Printable>(&mut self, connection: usize, version: i16, request: &R) -> i32 {
        self.correlation += 1;
        self.requested.insert((R::KEY, version));
        let frame = encode_request(self.correlation, "oracle", version, request);
        let frame = frame.unwrap_or_else(|error| panic!("{request:?} {version}: {error}"));
        self.stream(connection).write_all(&frame).unwrap();
        self.correlation
    }

    fn exchange<R: Printable>(&mut self, version: i16, request: &R) -> Option<R::Response> {
        let correlation = self.transmit(0, version, request);
        Some(decode_response(self.read(0)?, correlation, version).unwrap())
    }

    fn stream(&mut self, connection: usize) -> &mut TcpStream {
        if self.connections.len() <= connection {
            self.connections.resize_with(connection + 1, || None);
        }
        self.connections[connection].get_or_insert_with(|| {
            let mut stream = TcpStream::connect(&self.server.address).unwrap();
            stream.set_read_timeout(Some(crate::HANG_GUARD)).unwrap();
            stream.set_nodelay(true).unwrap();
            if let Some((user, password)) = self.login {
                let auth_bytes = Bytes::from(format!("\0{user}\0{password}"));
                let handshake = message!(SaslHandshakeRequest { mechanism: "PLAIN" });
                let login = message!(SaslAuthenticateRequest { auth_bytes });
                for frame in
                    [encode_request(1, "", 1, &handshake), encode_request(2, "", 1, &login)]
                {
                    stream.write_all(&frame.unwrap()).unwrap();
                    let response = read_frame(&mut stream).unwrap();
                    assert_eq!(response[4..6], [0, 0], "{user} logs in");
                }
            }
            stream
        })
    }

    /// Returns the next frame without its length; `None` if the broker closes the connection.
    fn read(&mut self, connection: usize) -> Option<Bytes> {
        match read_frame(self.stream(connection)) {
            Ok(frame) => Some(frame),
            Err(error) => {
                let closed = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset];
                assert!(closed.contains(&error.kind()), "no response: {error}");
                self.connections[connection] = None;
                None
            }
        }
    }

    fn write<R: Printable>(&mut self, version: i16, request: &R, response: Option<&R::Response>) {
        let response = self.render_response(response);
        self.write_request(request);
        self.transcript += &format!("  {version}: {response}\n");
    }

    fn render_response<M: Message + Debug>(&mut self, response: Option<&M>) -> String {
        response.map_or("the connection is closed".into(), |response| {
            text::lines(response, &mut self.names, 4)
        })
    }

    fn write_request<R: Printable>(&mut self, request: &R) {
        let text = text::line(request, &mut self.names);
        let name = std::any::type_name::<R>().rsplit("::").next().unwrap();
        self.transcript += &format!("{} {text}\n", name.trim_end_matches("Request"));
    }
}

/// Returns text for a field.
pub fn owned(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn files(directory: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(directory).unwrap().map(|file| file.unwrap().path()).collect()
}

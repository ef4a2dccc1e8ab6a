//! A raw connection of an untrusted client.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures_util::future::join_all;
use retrial_env::{Env, Stream};
use retrial_protocol::message::{decode_response, encode_request};
use retrial_protocol::{codecs::Request, frame::FrameReader};
use tokio::io::AsyncWriteExt;

use super::fixture::Fixture;

pub struct UntrustedClient {
    pub stream: Stream,
    reader: FrameReader,
    env: Env,
}

/// The broker's reaction to bytes that were sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    Response(Bytes),
    Closed,
    /// No reaction in the given time.
    Nothing,
}

impl UntrustedClient {
    /// Connects as soon as the broker listens.
    pub async fn open(fixture: &Fixture) -> Self {
        UntrustedClient::open_from(&fixture.untrusted_env, fixture).await
    }

    pub async fn open_from(env: &Env, fixture: &Fixture) -> Self {
        loop {
            if let Ok(stream) = env.network.connect(fixture.broker.clone()).await {
                return UntrustedClient {
                    stream,
                    reader: FrameReader::new(1 << 30),
                    env: env.clone(),
                };
            }
            fixture.pause(Duration::from_millis(10)).await;
        }
    }

    /// Opens many connections, at most a backlog's worth at a time.
    pub async fn crowd(fixture: &Fixture, count: usize) -> Vec<Self> {
        let mut crowd = Vec::new();
        while crowd.len() < count {
            let batch = (count - crowd.len()).min(100);
            crowd.extend(join_all((0..batch).map(|_| UntrustedClient::open(fixture))).await);
        }
        crowd
    }

    /// Sends bytes. If the broker has closed the connection, the next read reports it.
    pub async fn send(&mut self, bytes: &[u8]) {
        let _ = self.stream.write_all(bytes).await;
        let _ = self.stream.flush().await;
    }

    pub async fn outcome(&mut self, within: Duration) -> Outcome {
        let deadline = self.env.clock.now() + within;
        tokio::select! {
            biased;
            frame = self.reader.next(&mut self.stream) => match frame {
                Ok(Some(frame)) => Outcome::Response(frame),
                Ok(None) | Err(_) => Outcome::Closed,
            },
            () = self.env.clock.sleep_until(deadline) => Outcome::Nothing,
        }
    }

    /// Returns the correlation id of the next response.
    pub async fn correlation(&mut self, within: Duration) -> i32 {
        match self.outcome(within).await {
            Outcome::Response(mut frame) => frame.get_i32(),
            other => panic!("expected a response, got {other:?}"),
        }
    }

    pub async fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        self.send(&frame_of(9, version, request)).await;
        match self.outcome(Duration::from_secs(60)).await {
            Outcome::Response(frame) => decode_response(frame, 9, version).unwrap(),
            other => panic!("expected a response, got {other:?}"),
        }
    }
}

/// Returns a whole request.
pub fn frame_of<R: Request>(correlation: i32, version: i16, request: &R) -> Bytes {
    encode_request(correlation, "stranger", version, request).unwrap().freeze()
}

/// Returns a frame with the fixed part of a header, and then `rest`.
pub fn bare_frame(key: i16, version: i16, correlation: i32, rest: &[u8]) -> Bytes {
    let mut frame = BytesMut::new();
    frame.put_i32(8 + i32::try_from(rest.len()).unwrap());
    frame.put_i16(key);
    frame.put_i16(version);
    frame.put_i32(correlation);
    frame.put_slice(rest);
    frame.freeze()
}

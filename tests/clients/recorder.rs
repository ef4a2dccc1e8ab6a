//! A proxy between clients and the broker that records every request.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;

/// The proxy. It listens from the start, so that the broker can advertise its address.
pub(super) struct Recorder {
    pub(super) address: String,
    line: Arc<Line>,
}

#[derive(Default)]
struct Line {
    broker: OnceLock<String>,
    /// Requests without their length, in the order in which they were complete.
    requests: Mutex<Vec<Bytes>>,
}

impl Recorder {
    pub(super) fn listen() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let line = Arc::new(Line::default());
        let shared = Arc::clone(&line);
        std::thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let line = Arc::clone(&shared);
                std::thread::spawn(move || line.relay(client));
            }
        });
        Recorder { address, line }
    }

    /// Sets the broker to which connections are forwarded from now on.
    pub(super) fn forward_to(&self, broker: &str) {
        self.line.broker.set(broker.to_owned()).expect("one broker");
    }

    pub(super) fn requests(&self) -> Vec<Bytes> {
        self.line.requests.lock().unwrap().clone()
    }
}

impl Line {
    /// Forwards both directions until one side closes, and then closes the other.
    fn relay(&self, mut client: TcpStream) {
        let broker = self.broker.get().map(TcpStream::connect);
        let Some(Ok(mut broker)) = broker else { return };
        for stream in [&client, &broker] {
            stream.set_nodelay(true).unwrap();
        }
        let (mut responses, mut back) = (broker.try_clone().unwrap(), client.try_clone().unwrap());
        std::thread::spawn(move || {
            let _ = io::copy(&mut responses, &mut back);
            let _ = back.shutdown(Shutdown::Both);
        });
        while let Ok(request) = read_frame(&mut client) {
            let length = (request.len() as i32).to_be_bytes();
            // Record the request before forwarding it, so that it is visible by the time the response arrives.
            self.requests.lock().unwrap().push(request.clone());
            if broker.write_all(&[&length, &request[..]].concat()).is_err() {
                break;
            }
        }
        let _ = broker.shutdown(Shutdown::Write);
    }
}

/// Reads a frame and returns it without its length.
pub(crate) fn read_frame(stream: &mut impl Read) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    let mut frame = vec![0; length];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

//! The program's end of a connection that may use TLS and SASL. The other end sees neither.

use std::{
    collections::VecDeque,
    io::{self, Read as _, Write as _},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::BytesMut;
use retrial_env::{Lock, Stream};
use rustls::{AlertDescription, Error, ServerConfig, ServerConnection};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::sasl::Authenticator;
use super::starttls::StartTls;
use crate::handshake::TLS_HANDSHAKE;

/// The most plaintext in one TLS record.
const RECORD_BYTES: usize = 16 << 10;

/// The plaintext of a connection, at the pace at which the program writes and reads.
#[derive(Clone, Default)]
pub struct Tap(Arc<Lock<Tapped>>);

#[derive(Default)]
struct Tapped {
    sent: Vec<u8>,
    /// The peer's bytes, each part after the number of further bytes that the program must read to have it.
    received: VecDeque<(usize, Vec<u8>)>,
    failure: Option<String>,
    uses_tls: bool,
}

impl Tap {
    /// Returns what has been sent to the peer since the last call.
    pub fn take_sent(&self) -> Vec<u8> {
        std::mem::take(&mut self.0.lock().sent)
    }

    /// Returns the bytes of the peer that the program has, now that it has read `length` more.
    pub fn take_received(&self, mut length: usize) -> Vec<u8> {
        let received = &mut self.0.lock().received;
        let mut plaintext = Vec::new();
        while let Some((missing, part)) = received.front_mut() {
            if *missing > length {
                *missing -= length;
                break;
            }
            length -= *missing;
            plaintext.append(part);
            received.pop_front();
        }
        plaintext
    }

    /// True once the program has sent bytes of TLS.
    pub fn uses_tls(&self) -> bool {
        self.0.lock().uses_tls
    }

    /// Returns why a handshake has failed that no retry can complete, as a clause with the remedy.
    pub fn failure(&self) -> Option<String> {
        self.0.lock().failure.clone()
    }
}

enum Tls {
    /// The program's first byte will tell.
    Offered,
    On(Box<ServerConnection>),
    Off,
}

impl Tls {
    fn on(config: Arc<ServerConfig>) -> Tls {
        let mut connection = ServerConnection::new(config).expect("the configuration is valid");
        connection.set_buffer_limit(None);
        Tls::On(Box::new(connection))
    }
}

/// A stream that answers the program's handshakes itself, and exchanges the rest with the peer.
pub(super) struct Terminator {
    peer: Stream,
    host: String,
    tls: Tls,
    /// `None` without TLS, and if the connection has begun with it.
    starttls: Option<(StartTls, Arc<ServerConfig>)>,
    sasl: Option<Authenticator>,
    tap: Tap,
    /// The part of the last write for which the send buffer had no room.
    to_peer: BytesMut,
    /// True if the program's next byte has been handled already. It counts as written only once `to_peer` is empty, so
    /// that a write is never complete while a close could still lose a part of it.
    withholds_byte: bool,
    has_close_notify: bool,
    to_program: BytesMut,
    /// True once the program reads the end of the stream after `to_program`.
    has_ended: bool,
    /// True after an error of TLS or SASL. The program's further bytes are discarded.
    has_failed: bool,
}

impl Terminator {
    pub(super) fn new(
        peer: Stream,
        host: &str,
        tls: Option<Arc<ServerConfig>>,
        sasl: Option<Authenticator>,
    ) -> (Self, Tap) {
        let tap = Tap::default();
        let terminator = Terminator {
            peer,
            host: host.to_owned(),
            starttls: tls.map(|it| (StartTls::default(), it)),
            tls: Tls::Offered,
            sasl,
            tap: tap.clone(),
            to_peer: BytesMut::new(),
            withholds_byte: false,
            has_close_notify: false,
            to_program: BytesMut::new(),
            has_ended: false,
            has_failed: false,
        };
        (terminator, tap)
    }

    /// Begins with TLS, so that a server which speaks first waits for the handshake.
    pub(super) fn require_tls(&mut self) {
        if let Some((_, config)) = self.starttls.take() {
            self.tls = Tls::on(config);
        }
    }

    /// Offers no TLS to a client of PostgreSQL.
    pub(super) fn skip_postgres(&mut self) {
        self.starttls.iter_mut().for_each(|(negotiation, _)| negotiation.skip_postgres());
    }

    fn on_program_bytes(&mut self, bytes: &[u8]) {
        if matches!(self.tls, Tls::Offered) {
            self.tls = Tls::Off;
            if bytes.iter().zip(TLS_HANDSHAKE).all(|(a, b)| *a == b) {
                self.require_tls();
            }
        }
        let mut plaintext = Vec::new();
        let mut result = Ok(());
        match &mut self.tls {
            Tls::On(tls) => {
                self.tap.0.lock().uses_tls = true;
                let decrypted = decrypt(tls, bytes, &mut plaintext);
                let is_handshaking = tls.is_handshaking();
                match decrypted {
                    Ok(is_closed) => self.has_close_notify |= is_closed,
                    Err(error) => {
                        result =
                            Err(misconfiguration(&error, &self.host).filter(|_| is_handshaking))
                    }
                }
            }
            _ => plaintext.extend(bytes),
        }
        if let Some((negotiation, config)) = &mut self.starttls {
            let (output, config) = (negotiation.on_client_bytes(&plaintext), Arc::clone(config));
            self.deliver(output.to_client, Vec::new());
            if let Some(hello) = output.tls {
                self.tls = Tls::on(config);
                return self.on_program_bytes(&hello);
            }
            plaintext = output.to_server;
        }
        let mut reply = Vec::new();
        if let Some(sasl) = &mut self.sasl {
            let output = sasl.on_request_bytes(&plaintext);
            (plaintext, reply) = (output.to_broker, output.to_client);
            result = output.failure.map_or(result, |failure| Err(Some(failure)));
        }
        self.to_peer.extend_from_slice(&plaintext);
        self.deliver(&reply, Vec::new());
        if let Err(failure) = result {
            self.tap.0.lock().failure = failure;
            self.has_failed = true;
            self.end();
        }
    }

    fn on_peer_bytes(&mut self, bytes: &[u8]) {
        if bytes.is_empty() {
            return self.end();
        }
        let sasl = self.sasl.as_mut();
        let changed = sasl.map_or_else(|| bytes.to_vec(), |sasl| sasl.on_response_bytes(bytes));
        let changed = match &mut self.starttls {
            Some((negotiation, _)) => negotiation.on_server_bytes(&changed),
            None => changed,
        };
        self.deliver(&changed, bytes.to_vec());
    }

    /// Queues plaintext for the program, after any pending TLS messages. It stands for these bytes of the peer.
    fn deliver(&mut self, plaintext: &[u8], of_peer: Vec<u8>) {
        let mut bytes = Vec::new();
        match &mut self.tls {
            Tls::On(tls) => {
                tls.writer().write_all(plaintext).expect("its buffer has no limit");
                while tls.wants_write() {
                    tls.write_tls(&mut bytes).expect("a vector takes all bytes");
                }
            }
            _ => bytes.extend(plaintext),
        }
        if !bytes.is_empty() || !of_peer.is_empty() {
            self.tap.0.lock().received.push_back((bytes.len(), of_peer));
        }
        self.to_program.extend_from_slice(&bytes);
    }

    fn end(&mut self) {
        if let Tls::On(tls) = &mut self.tls {
            tls.send_close_notify();
        }
        self.deliver(&[], Vec::new());
        self.has_ended = true;
    }

    fn poll_drain(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.to_peer.is_empty() {
            let written = ready!(Pin::new(&mut self.peer).poll_write(context, &self.to_peer))?;
            self.tap.0.lock().sent.extend(self.to_peer.split_to(written));
        }
        Poll::Ready(Ok(()))
    }
}

/// Returns true if the bytes include the client's close_notify, after which nothing is read.
fn decrypt(tls: &mut ServerConnection, mut bytes: &[u8], to: &mut Vec<u8>) -> Result<bool, Error> {
    let mut is_closed = false;
    while !bytes.is_empty()
        && tls.read_tls(&mut bytes).map_err(|error| Error::General(error.to_string()))? > 0
    {
        let state = tls.process_new_packets()?;
        let start = to.len();
        to.resize(start + state.plaintext_bytes_to_read(), 0);
        tls.reader().read_exact(&mut to[start..]).expect("it has this much plaintext");
        is_closed = state.peer_has_closed();
    }
    Ok(is_closed)
}

/// Explains an error of a TLS handshake, unless the client may only have given up waiting.
fn misconfiguration(error: &Error, host: &str) -> Option<String> {
    use AlertDescription::{BadCertificate, CertificateUnknown, UnknownCA, UnsupportedCertificate};
    match error {
        Error::AlertReceived(
            UnknownCA | BadCertificate | CertificateUnknown | UnsupportedCertificate,
        ) => Some(format!(
            "it rejected the TLS certificate of {host}. If it has its own trust store, give it `{{ca}}` (PEM) or \
                 `{{truststore}}` (JKS) through `env`. If it expects another host name, add that to `names`"
        )),
        Error::PeerIncompatible(_) => Some(format!(
            "its TLS handshake with {host} failed: {error}. Trials need TLS 1.2 or 1.3, with ECDSA on P-256"
        )),
        _ => None,
    }
}

impl AsyncRead for Terminator {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.to_program.is_empty() && !self.has_ended {
            let mut bytes = [std::mem::MaybeUninit::uninit(); RECORD_BYTES];
            let mut read = ReadBuf::uninit(&mut bytes);
            ready!(Pin::new(&mut self.peer).poll_read(context, &mut read))?;
            self.on_peer_bytes(read.filled());
        }
        let length = self.to_program.len().min(buffer.remaining());
        buffer.put_slice(&self.to_program.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Terminator {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if bytes.is_empty() || !self.withholds_byte {
            // An empty write waits for room in the send buffer, and reports a reset.
            ready!(Pin::new(&mut self.peer).poll_write(context, &[]))?;
        }
        let mut taken = 0;
        while taken < bytes.len() {
            if !self.withholds_byte {
                let part = &bytes[taken..bytes.len().min(taken + RECORD_BYTES)];
                if !self.has_failed {
                    self.on_program_bytes(part);
                }
                if !self.to_program.is_empty() || self.has_failed {
                    context.waker().wake_by_ref();
                }
                taken += part.len() - 1;
                self.withholds_byte = true;
            }
            match self.poll_drain(context) {
                Poll::Ready(Ok(())) => {}
                _ if taken > 0 => break,
                other => return other.map_ok(|()| 0),
            }
            taken += 1;
            self.withholds_byte = false;
        }
        if self.has_close_notify && !self.withholds_byte {
            // The peer then closes its side, which the program learns from a close_notify.
            let _ = Pin::new(&mut self.peer).poll_shutdown(context);
        }
        Poll::Ready(Ok(taken))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.peer).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.peer).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use rustls::{ClientConfig, ClientConnection, RootCertStore, pki_types::pem::PemObject as _};
    use tokio::io::DuplexStream;

    use super::*;
    use crate::security::{authority::Authority, keys::provider};

    fn write(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) {
        let written = Pin::new(stream).poll_write(&mut Context::from_waker(Waker::noop()), bytes);
        assert!(matches!(written, Poll::Ready(Ok(length)) if length == bytes.len()));
    }

    fn read(stream: &mut (impl AsyncRead + Unpin)) -> Vec<u8> {
        let mut bytes = [0; 4096];
        let mut read = ReadBuf::new(&mut bytes);
        let _ = Pin::new(stream).poll_read(&mut Context::from_waker(Waker::noop()), &mut read);
        read.filled().to_vec()
    }

    /// Sends "ping" as a client that expects this host name. Also returns the server's handshake.
    fn connect(name: &'static str) -> (Terminator, Tap, DuplexStream, Vec<u8>) {
        let authority = Authority::new(vec!["b1".to_owned()]).unwrap();
        let mut roots = RootCertStore::empty();
        roots
            .add(
                rustls::pki_types::CertificateDer::from_pem_slice(authority.pem.as_bytes())
                    .unwrap(),
            )
            .unwrap();
        let config = ClientConfig::builder_with_provider(Arc::new(provider()));
        let config = config.with_safe_default_protocol_versions().unwrap();
        let config = Arc::new(config.with_root_certificates(roots).with_no_client_auth());
        let mut client = ClientConnection::new(config, name.try_into().unwrap()).unwrap();
        client.writer().write_all(b"ping").unwrap();
        let (near, peer) = tokio::io::duplex(4096);
        let (mut stream, tap) = Terminator::new(Box::new(near), "b1", Some(authority.config), None);
        let mut handshake = Vec::new();
        while client.wants_write() {
            let mut bytes = Vec::new();
            client.write_tls(&mut bytes).unwrap();
            write(&mut stream, &bytes);
            let reply = read(&mut stream);
            assert_eq!(tap.take_received(reply.len()), b"");
            if !reply.is_empty() {
                client.read_tls(&mut &reply[..]).unwrap();
                let _ = client.process_new_packets();
            }
            handshake.extend(reply);
        }
        (stream, tap, peer, handshake)
    }

    #[test]
    fn a_response_is_received_with_the_last_byte_of_its_record() {
        let (mut stream, tap, mut peer, _) = connect("b1");
        assert_eq!([read(&mut peer), tap.take_sent()], [b"ping", b"ping"]);
        write(&mut peer, b"pong");
        let encrypted = read(&mut stream);
        assert!(!encrypted.windows(4).any(|it| it == b"pong"));
        assert_eq!(tap.take_received(encrypted.len() - 1), b"");
        assert_eq!(tap.take_received(1), b"pong");
        assert_eq!(tap.failure(), None);
    }

    #[test]
    fn a_write_is_complete_only_if_all_of_it_is_in_the_send_buffer() {
        let (near, mut peer) = tokio::io::duplex(4);
        let (mut stream, tap) = Terminator::new(Box::new(near), "b1", None, None);
        let written =
            Pin::new(&mut stream).poll_write(&mut Context::from_waker(Waker::noop()), b"orders");
        assert!(matches!(written, Poll::Ready(Ok(5))));
        assert_eq!([read(&mut peer), tap.take_sent()], [b"orde", b"orde"]);
        write(&mut stream, b"s!");
        assert_eq!([read(&mut peer), tap.take_sent()], [b"rs!", b"rs!"]);
    }

    #[test]
    fn every_handshake_has_the_same_bytes() {
        assert_eq!(connect("b1").3, connect("b1").3);
    }

    #[test]
    fn a_rejected_certificate_is_explained() {
        let (_, tap, mut peer, _) = connect("other");
        assert!(tap.failure().unwrap().contains("rejected the TLS certificate of b1"));
        assert_eq!(read(&mut peer), b"");
    }
}

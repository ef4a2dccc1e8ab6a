//! A service that forwards each connection to a real server, such as a database.
//!
//! The links to its machine are simulated, so faults apply to them. The server runs in real time. While a response is
//! pending, the simulation is slowed to real time, because the caller's timeouts would otherwise expire immediately.

use std::{
    io::{self, ErrorKind, Read as _, Write as _},
    net::TcpStream,
    time::Duration,
};

use retrial_env::{Env, Stream};
use retrial_plan::RealServer;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// One wait for the server, in both real and virtual time.
const TICK: Duration = Duration::from_millis(1);

/// How many ticks to wait for a server's greeting, or for the rest of a response.
const TICKS_FOR_MORE: u32 = 10;

/// After this many ticks, a response is no longer expected.
const TICKS_FOR_A_RESPONSE: u32 = 30_000;

/// How often the server is polled while no response is expected, in virtual time.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A server that accepts no bytes for this long has failed.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn connect(server: &RealServer) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((server.host.as_str(), server.port))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TICK))?;
    stream.set_write_timeout(Some(WRITE_TIMEOUT))?;
    Ok(stream)
}

/// Moves bytes in both directions, until one side ends the connection.
pub(super) async fn relay(env: &Env, mut caller: Stream, mut server: TcpStream) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    let mut ticks_to_wait = TICKS_FOR_MORE;
    loop {
        server.set_nonblocking(ticks_to_wait == 0)?;
        match server.read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(read) => {
                caller.write_all(&buffer[..read]).await?;
                ticks_to_wait = TICKS_FOR_MORE;
            }
            Err(error) if is_timeout(&error) => ticks_to_wait = ticks_to_wait.saturating_sub(1),
            Err(error) => return Err(error),
        }
        let pause = if ticks_to_wait == 0 { POLL_INTERVAL } else { TICK };
        let read = tokio::select! {
            biased;
            read = caller.read(&mut buffer) => read?,
            () = env.clock.sleep_until(env.clock.now() + pause) => continue,
        };
        if read == 0 {
            return Ok(());
        }
        server.set_nonblocking(false)?;
        server.write_all(&buffer[..read])?;
        ticks_to_wait = TICKS_FOR_A_RESPONSE;
    }
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
}

//! Connections between the nodes of one cluster, which clients cannot open.
//!
//! Nodes in the same process use in-memory pipes. Nodes in separate processes use Unix domain sockets in the cluster's
//! data directory. Only the sockets' owner may connect to them, so nodes do not need to authenticate.

use std::io::{self, ErrorKind};
use std::task::{Context, Poll, ready};
use std::{collections::BTreeMap, fs, os::unix::fs::PermissionsExt, path::PathBuf, pin::Pin};

use retrial_env::{Address, BoxFuture, Listener, Lock, Network, Stream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, watch};

/// The pseudo host name that marks an address as a node's.
const HOST: &str = "nodes";

/// Returns the address at which other nodes reach the node with this id.
pub fn node_address(id: u16) -> Address {
    Address::new(HOST, id)
}

pub(super) fn is_node_address(address: &Address) -> bool {
    address.host == HOST
}

/// The buffer size of each direction of an in-process connection.
const BUFFER_BYTES: usize = 256 * 1024;
/// The maximum number of connections waiting to be accepted.
const BACKLOG: usize = 1024;

/// A connection and its peer's address.
type Accepted = (Stream, Address);

/// Connects the nodes of one process.
#[derive(Default)]
pub struct ProcessNetwork {
    listeners: Lock<BTreeMap<Address, mpsc::Sender<Accepted>>>,
}

impl ProcessNetwork {
    fn bind(&self, address: Address) -> io::Result<Box<dyn Listener>> {
        let mut listeners = self.listeners.lock();
        if listeners.get(&address).is_some_and(|known| !known.is_closed()) {
            return Err(ErrorKind::AddrInUse.into());
        }
        let (sender, accepted) = mpsc::channel(BACKLOG);
        listeners.insert(address.clone(), sender);
        Ok(Box::new(ProcessListener { accepted, address }))
    }

    fn open(&self, address: &Address) -> io::Result<Stream> {
        let listeners = self.listeners.lock();
        let (here, there) = tokio::io::duplex(BUFFER_BYTES);
        let sent = listeners
            .get(address)
            .map(|listener| listener.try_send((Box::new(there) as Stream, node_address(0))));
        match sent {
            Some(Ok(())) => Ok(Box::new(here)),
            _ => Err(ErrorKind::ConnectionRefused.into()),
        }
    }
}

impl Network for ProcessNetwork {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        Box::pin(std::future::ready(self.bind(address)))
    }

    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>> {
        Box::pin(std::future::ready(self.open(&address)))
    }
}

struct ProcessListener {
    accepted: mpsc::Receiver<Accepted>,
    address: Address,
}

impl Listener for ProcessListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Accepted>> {
        Box::pin(async move {
            let accepted = self.accepted.recv().await;
            accepted.ok_or_else(|| io::Error::other("another listener has the address"))
        })
    }

    fn local_address(&self) -> Address {
        self.address.clone()
    }
}

/// The longest portable socket path: the size of `sun_path` on macOS, less the terminating NUL.
const MAX_SOCKET_PATH: usize = 103;

fn socket_name(id: u16) -> String {
    format!("node-{id}.socket")
}

/// Connects one node to nodes in other processes on this machine.
///
/// It can simulate a network partition that isolates the node: connections stay open, but no bytes get through.
pub struct NodeSockets {
    directory: PathBuf,
    is_connected: watch::Sender<bool>,
}

impl NodeSockets {
    /// Creates a network whose sockets are in `directory`.
    ///
    /// # Errors
    /// `InvalidInput` if the socket paths would not fit into `sun_path`.
    pub fn new(directory: PathBuf) -> io::Result<Self> {
        let longest = MAX_SOCKET_PATH - socket_name(u16::MAX).len() - 1;
        if directory.as_os_str().len() > longest {
            let message =
                format!("its path must not exceed {longest} bytes, because it holds Unix sockets");
            return Err(io::Error::new(ErrorKind::InvalidInput, message));
        }
        Ok(NodeSockets { directory, is_connected: watch::channel(true).0 })
    }

    /// Isolates the node from all others, or heals that network partition.
    pub fn set_connected(&self, is_connected: bool) {
        self.is_connected.send_replace(is_connected);
    }

    fn path(&self, address: &Address) -> PathBuf {
        self.directory.join(socket_name(address.port))
    }

    /// Removes any stale socket first. The process that left it must have exited, because this one holds the lock on
    /// the node's data directory.
    fn bind(&self, address: Address) -> io::Result<Box<dyn Listener>> {
        let path = self.path(&address);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let listener = UnixListener::bind(&path)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
        let gate = Gate::new(self.is_connected.subscribe());
        Ok(Box::new(SocketListener { listener, address, gate }))
    }
}

impl Network for NodeSockets {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        Box::pin(std::future::ready(self.bind(address)))
    }

    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>> {
        let path = self.path(&address);
        let mut gate = Gate::new(self.is_connected.subscribe());
        Box::pin(async move {
            std::future::poll_fn(|context| gate.poll_connected(context)).await;
            match UnixStream::connect(path).await {
                Ok(stream) => Ok(Box::new(GatedStream::new(stream, &gate)) as Stream),
                // There is no socket because the node has never run.
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    Err(ErrorKind::ConnectionRefused.into())
                }
                Err(error) => Err(error),
            }
        })
    }
}

struct SocketListener {
    listener: UnixListener,
    address: Address,
    gate: Gate,
}

impl Listener for SocketListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Accepted>> {
        Box::pin(async move {
            let (stream, _) = self.listener.accept().await?;
            Ok((Box::new(GatedStream::new(stream, &self.gate)) as Stream, node_address(0)))
        })
    }

    fn local_address(&self) -> Address {
        self.address.clone()
    }
}

/// Gates one direction of a connection while the node is isolated.
struct Gate {
    is_connected: watch::Receiver<bool>,
    /// Set while the node is isolated.
    waiting: Option<BoxFuture<'static, ()>>,
}

impl Gate {
    fn new(is_connected: watch::Receiver<bool>) -> Self {
        Gate { is_connected, waiting: None }
    }

    fn poll_connected(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            match &mut self.waiting {
                Some(waiting) => {
                    ready!(waiting.as_mut().poll(context));
                    self.waiting = None;
                }
                None if *self.is_connected.borrow() => return Poll::Ready(()),
                None => {
                    let mut is_connected = self.is_connected.clone();
                    // The sender lives as long as the node's network. Once it is dropped, there is nothing to wait for.
                    let wait = async move { drop(is_connected.wait_for(|is| *is).await) };
                    self.waiting = Some(Box::pin(wait));
                }
            }
        }
    }
}

/// A connection that stalls while its node is isolated.
struct GatedStream {
    stream: UnixStream,
    reading: Gate,
    writing: Gate,
}

impl GatedStream {
    fn new(stream: UnixStream, gate: &Gate) -> Self {
        let [reading, writing] = [(); 2].map(|()| Gate::new(gate.is_connected.clone()));
        GatedStream { stream, reading, writing }
    }
}

impl AsyncRead for GatedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.reading.poll_connected(context));
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for GatedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.writing.poll_connected(context));
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

//! TCP, through tokio.

use std::{io, sync::Arc};

use retrial_env::{Address, BoxFuture, Listener, Lock, Network, Stream};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::nodes;

/// The listen(2) backlog; the same as in tokio's own `bind`.
const BACKLOG: u32 = 1024;

pub(super) struct RealNetwork;

impl Network for RealNetwork {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let (socket, address) = bind(address).await?;
            listen(socket, address)
        })
    }

    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>> {
        Box::pin(async move {
            let stream = TcpStream::connect((&*address.host, address.port)).await?;
            Ok(with_nodelay(stream)? as Stream)
        })
    }
}

/// Binds a socket without listening, so connections are still refused. Returns the address with the actual port.
async fn bind(address: Address) -> io::Result<(TcpSocket, Address)> {
    let mut failure = io::Error::other("the host has no address");
    for target in tokio::net::lookup_host((&*address.host, address.port)).await? {
        let socket = if target.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        // Connections of the previous process may still be in TIME_WAIT.
        socket.set_reuseaddr(true)?;
        match socket.bind(target) {
            Ok(()) => {
                let port = socket.local_addr()?.port();
                return Ok((socket, Address::new(&*address.host, port)));
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn listen(socket: TcpSocket, address: Address) -> io::Result<Box<dyn Listener>> {
    let listener = socket.listen(BACKLOG)?;
    Ok(Box::new(RealListener { listener, address }))
}

/// A network whose addresses can be bound in advance, so that a broker's ports are known before the broker is created.
/// Connections to such an address are refused until the first `listen` on it.
pub struct BoundNetwork {
    sockets: Lock<Vec<(TcpSocket, Address)>>,
    nodes: Arc<dyn Network>,
}

impl BoundNetwork {
    /// Returns a network that routes connections to the cluster's other nodes through `nodes`.
    pub fn new(nodes: Arc<dyn Network>) -> Self {
        BoundNetwork { sockets: Lock::default(), nodes }
    }

    /// Binds the address and returns it with the actual port. Port 0 picks a free one.
    pub async fn bind(&self, address: Address) -> io::Result<Address> {
        let (socket, address) = bind(address).await?;
        let mut sockets = self.sockets.lock();
        sockets.push((socket, address.clone()));
        Ok(address)
    }
}

impl Network for BoundNetwork {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        if nodes::is_node_address(&address) {
            return self.nodes.listen(address);
        }
        let mut sockets = self.sockets.lock();
        match sockets.iter().position(|(_, bound)| *bound == address) {
            Some(index) => {
                let (socket, address) = sockets.remove(index);
                Box::pin(std::future::ready(listen(socket, address)))
            }
            None => RealNetwork.listen(address),
        }
    }

    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>> {
        if nodes::is_node_address(&address) {
            return self.nodes.connect(address);
        }
        RealNetwork.connect(address)
    }
}

struct RealListener {
    listener: TcpListener,
    /// The requested address, with the real port.
    address: Address,
}

impl Listener for RealListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, Address)>> {
        Box::pin(async move {
            let (stream, peer) = self.listener.accept().await?;
            // Unmap IPv4-mapped addresses, so that a client has the same address on IPv4 and IPv6 listeners.
            let peer = Address::new(peer.ip().to_canonical().to_string(), peer.port());
            Ok((with_nodelay(stream)? as Stream, peer))
        })
    }

    fn local_address(&self) -> Address {
        self.address.clone()
    }
}

/// Turns off Nagle's algorithm: requests are written whole, so waiting for more bytes would only delay them.
fn with_nodelay(stream: TcpStream) -> io::Result<Box<TcpStream>> {
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

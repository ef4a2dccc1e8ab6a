//! Accepts a program's connections to addresses that the plan lacks, while its scenario is being discovered.
//!
//! Each is passed on to a broker or to a catch-all service once its protocol shows, so one trial finds all such peers. One
//! to a database waits until the trial has started that server.

use std::{io, sync::Arc, time::Duration};

use retrial_env::{Address, BoxFuture, Env, Listener, Lock, Network, Stream};
use retrial_machines::bootstrap;
use retrial_plan::{Discovery, Plan, ServerKind, ServiceKind};
use retrial_sinks::RETRY_INTERVAL;
use retrial_types::SortedMap;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use crate::handshake::{Handshake, MAX_OPENING_BYTES, Protocol, without_postgres_preamble};

/// A client that is silent for this long is taken to wait for the server.
const SILENCE: Duration = Duration::from_millis(900);
const BUFFER_BYTES: usize = 64 << 10;

/// No greeting suits the clients of both protocols. This `HandshakeV10` offers TLS and `mysql_native_password`. It
/// names MariaDB, since a driver chooses its queries by the version and then gets that server.
const MYSQL_GREETING: &[u8] =
    b"\x52\0\0\0\x0a10.6.0-MariaDB\0\x01\0\0\0abcdefgh\0\xdf\xff\x21\x02\0\x3f\0\x15\
                                \0\0\0\0\0\0\0\0\0\0ijklmnopqrst\0mysql_native_password\0";
const SMTP_GREETING: &[u8] = b"220 retrial ESMTP\r\n";

/// The most addresses that get a database.
const MAX_ROUTES: usize = 32;

/// The undeclared addresses at which programs expect a database; cheap to clone.
#[derive(Clone, Default)]
pub struct Routes(Arc<Lock<SortedMap<Address, Route>>>);

/// Where connections to such an address go.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// The trial has not decided yet.
    Requested,
    To(Address),
    None,
}

impl Routes {
    /// Returns the addresses whose connections wait for [`Routes::set`].
    pub fn requested(&self) -> Vec<Address> {
        let routes = self.0.lock();
        routes
            .iter()
            .filter(|(_, route)| **route == Route::Requested)
            .map(|(to, _)| to.clone())
            .collect()
    }

    /// Passes the connections to an address on to a server, or closes them.
    pub fn set(&self, to: &Address, server: Option<Address>) {
        self.0.lock().insert(to.clone(), server.map_or(Route::None, Route::To));
    }

    pub(crate) fn get(&self, to: &Address) -> Option<Route> {
        self.0.lock().get(to).cloned()
    }

    fn request(&self, to: &Address) -> Route {
        let mut routes = self.0.lock();
        match routes.len() < MAX_ROUTES || routes.contains_key(to) {
            true => routes.entry(to.clone()).or_insert(Route::Requested).clone(),
            false => Route::None,
        }
    }
}

/// True if a discovery accepts connections to this address, although nothing in the plan listens there.
pub(crate) fn is_undeclared(plan: &Plan, to: &Address) -> bool {
    let service = plan.services.get(&to.host).map(|it| it.port);
    plan.run.discovery.as_ref().is_some_and(|it| !it.refuses(&to.host, to.port))
        && service.or(plan.servers.get(&to.host).map(|it| it.port())) != Some(to.port)
        && !bootstrap(plan).contains(to)
        // The members of a group may call each other.
        && plan.programs_at(&to.host).iter().all(|machine| plan.group_of(machine).is_none())
}

/// Returns what in the plan can serve a client of this protocol.
pub(crate) fn substitute(plan: &Plan, protocol: &Protocol) -> Option<Address> {
    let (name, service) = match protocol {
        Protocol::Kafka => return bootstrap(plan).into_iter().next(),
        Protocol::Service(ServiceKind::SchemaRegistry) => plan.schema_registry()?,
        Protocol::Service(kind) => plan.services.get_key_value(&Discovery::catch_all(*kind))?,
        _ => return None,
    };
    Some(Address::new(name, service.port))
}

/// Returns an environment in which every undeclared address accepts connections.
pub(crate) fn with_catch_all(env: Env, plan: &Arc<Plan>, routes: &Routes) -> Env {
    let network = CatchAll { env: env.clone(), plan: Arc::clone(plan), routes: routes.clone() };
    Env { network: Arc::new(network), ..env }
}

#[derive(Clone)]
struct CatchAll {
    env: Env,
    plan: Arc<Plan>,
    routes: Routes,
}

impl Network for CatchAll {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.env.network.listen(address)
    }

    fn connect(&self, to: Address) -> BoxFuture<'static, io::Result<Stream>> {
        if !is_undeclared(&self.plan, &to) {
            return self.env.network.connect(to);
        }
        let (this, (near, far)) = (self.clone(), tokio::io::duplex(BUFFER_BYTES));
        self.env.tasks.spawn("catch-all", Box::pin(async move { _ = this.serve(far, &to).await }));
        Box::pin(std::future::ready(Ok(Box::new(near) as _)))
    }
}

impl CatchAll {
    async fn serve(&self, mut client: DuplexStream, to: &Address) -> io::Result<()> {
        let Env { clock, network, .. } = &self.env;
        if let Some(Route::To(_)) = self.routes.get(to) {
            return self.pass_to_server(client, to, &[]).await;
        }
        let is_smtp =
            self.plan.run.discovery.as_ref().is_some_and(|it| it.greets_as_smtp(&to.host, to.port));
        let mut greeting = Some(if is_smtp { SMTP_GREETING } else { MYSQL_GREETING });
        let mut opening = Vec::new();
        while opening.len() < MAX_OPENING_BYTES {
            tokio::select! {
                biased;
                read = client.read_buf(&mut opening) => if read? == 0 { break },
                () = clock.sleep_until(clock.now() + SILENCE), if greeting.is_some() => {
                    client.write_all(greeting.take().unwrap_or_default()).await?;
                    continue;
                }
            }
            greeting = None;
            let handshake = Handshake::of(&opening);
            match (substitute(&self.plan, &handshake.protocol), &handshake.protocol) {
                (Some(address), protocol) => {
                    let mut server = network.connect(address).await?;
                    // The client has had a greeting, which is one line.
                    let is_smtp = *protocol == Protocol::Service(ServiceKind::Smtp);
                    while is_smtp && server.read_u8().await? != b'\n' {}
                    server.write_all(&opening).await?;
                    return tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop);
                }
                (_, Protocol::Unknown(_)) => {}
                _ if handshake.describes_server() => {
                    return self.pass_to_server(client, to, &opening).await;
                }
                // Declines encryption, after which the client names its user and its database.
                (_, Protocol::Server(ServerKind::Postgres)) => client.write_all(b"N").await?,
                _ => break,
            }
        }
        self.reject().await
    }

    /// The delay keeps a client that reconnects at once from spinning.
    async fn reject(&self) -> io::Result<()> {
        self.env.clock.sleep_until(self.env.clock.now() + SILENCE).await;
        Ok(())
    }

    /// Waits until the server for this address accepts connections, and passes one on of which `opening` has been read.
    async fn pass_to_server(
        &self,
        mut client: DuplexStream,
        to: &Address,
        opening: &[u8],
    ) -> io::Result<()> {
        let Env { clock, network, .. } = &self.env;
        let mut server = loop {
            match self.routes.request(to) {
                Route::None => return self.reject().await,
                Route::To(address) => {
                    if let Ok(server) = network.connect(address).await {
                        break server;
                    }
                }
                Route::Requested => {}
            }
            clock.sleep_until(clock.now() + RETRY_INTERVAL).await;
        };
        if Handshake::of(opening).protocol == Protocol::Server(ServerKind::Mysql) {
            // The client has had a greeting. It is one packet, which begins with its length in three bytes.
            let length = server.read_u32_le().await? & 0xff_ffff;
            server.read_exact(&mut vec![0; length as usize]).await?;
        }
        server.write_all(without_postgres_preamble(opening)).await?;
        tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
    }
}

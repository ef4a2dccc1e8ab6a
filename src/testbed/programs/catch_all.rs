//! Accepts a program's connections to addresses that the plan lacks, while its scenario is being discovered.
//!
//! Each is passed on to a broker or to a catch-all service once its protocol shows, so one trial finds all such peers. A
//! real server has to start before the program does, so it takes another trial.

use std::{io, sync::Arc, time::Duration};

use retrial_env::{Address, BoxFuture, Env, Listener, Network, Stream};
use retrial_machines::bootstrap;
use retrial_plan::{Discovery, Plan, ServerKind, ServiceKind};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use crate::handshake::{Handshake, MAX_OPENING_BYTES, Protocol};

/// A client that is silent for this long is taken to wait for the server.
const SILENCE: Duration = Duration::from_millis(900);
const BUFFER_BYTES: usize = 64 << 10;

/// No greeting suits the clients of both protocols. This `HandshakeV10` offers TLS and `mysql_native_password`.
const MYSQL_GREETING: &[u8] =
    b"\x4a\0\0\0\x0a8.0.36\0\x01\0\0\0abcdefgh\0\xdf\xff\x21\x02\0\x3f\0\x15\
                                \0\0\0\0\0\0\0\0\0\0ijklmnopqrst\0mysql_native_password\0";
const SMTP_GREETING: &[u8] = b"220 retrial ESMTP\r\n";

/// True if a discovery accepts connections to this address, although nothing in the plan listens there.
pub(crate) fn is_undeclared(plan: &Plan, to: &Address) -> bool {
    let service = plan.services.get(&to.host).map(|it| it.port);
    plan.run.discovery.as_ref().is_some_and(|it| !it.refuses(&to.host, to.port))
        && service.or(plan.servers.get(&to.host).map(|it| it.port())) != Some(to.port)
        && !bootstrap(plan).contains(to)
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
pub(crate) fn with_catch_all(env: Env, plan: &Arc<Plan>) -> Env {
    Env { network: Arc::new(CatchAll { env: env.clone(), plan: Arc::clone(plan) }), ..env }
}

#[derive(Clone)]
struct CatchAll {
    env: Env,
    plan: Arc<Plan>,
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
            let Handshake { protocol, user, .. } = Handshake::of(&opening);
            match (substitute(&self.plan, &protocol), protocol) {
                (Some(address), _) => {
                    let mut server = network.connect(address).await?;
                    server.write_all(&opening).await?;
                    return tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop);
                }
                (_, Protocol::Unknown(_)) => {}
                // Declines encryption, after which the client names its user and its database.
                (_, Protocol::Server(ServerKind::Postgres)) if user.is_none() => {
                    client.write_all(b"N").await?
                }
                _ => break,
            }
        }
        // The delay keeps a client that reconnects at once from spinning.
        clock.sleep_until(clock.now() + SILENCE).await;
        Ok(())
    }
}

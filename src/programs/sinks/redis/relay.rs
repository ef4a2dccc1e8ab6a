//! Stands between Redis and the network, and observes it before each reply.
//!
//! It wraps the server's own listener. Behind a second port, Redis would give Sentinel wrong addresses for its replicas.

use std::{io, sync::Arc};

use retrial_env::{Address, BoxFuture, Env, Listener, Lock, Network, Stream};
use retrial_history::NodeName;
use retrial_sim::Endpoint;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex, split};

use super::monitor::{Clients, FIRST_PORT, Monitor};
use super::session::{Error, Session};
use super::{credentials, dialogue::Frames, faults, store::Store};
use crate::server::{RETRY_INTERVAL, Server};

/// What Redis reads at once, so it has executed this much of a pipeline before it sees a later command of the monitor.
const CHUNK_BYTES: usize = 16 << 10;

/// One run of Redis, from its start until its machine stops.
pub(super) struct Relay {
    server: Arc<Server>,
    store: Arc<Store>,
    env: Env,
    clients: Lock<Clients>,
    state: tokio::sync::Mutex<State>,
}

#[derive(Default)]
struct State {
    monitor: Option<Monitor>,
    was_replica: bool,
    /// True once its data has been compared with the store's copy, since it became the primary.
    is_compared: bool,
    /// True if commands may have been missed since then, because the monitor's sessions were closed.
    has_gap: bool,
    is_unreadable: bool,
}

impl Relay {
    /// Changes the environment in which the server will run.
    pub fn new(server: &Arc<Server>, store: &Arc<Store>, env: &mut Env) -> Arc<Self> {
        let relay = Arc::new(Relay {
            server: Arc::clone(server),
            store: Arc::clone(store),
            env: env.clone(),
            clients: Lock::default(),
            state: tokio::sync::Mutex::default(),
        });
        env.network = Arc::new(RelayNetwork(Arc::clone(&relay)));
        relay
    }

    /// Waits until Redis has loaded its data.
    pub async fn serve(self: Arc<Self>) {
        self.observe(&mut *self.state.lock().await).await;
        self.server.on_listening();
    }

    /// Observes for the last time, and looks for evicted keys. Returns false unless it is a primary that can be read.
    pub async fn finish(&self) -> bool {
        let state = &mut *self.state.lock().await;
        if !self.try_observe(state).await && !self.try_observe(state).await {
            return false;
        }
        state.is_compared = false;
        self.try_observe(state).await && (state.is_compared || state.is_unreadable)
    }

    async fn forward(&self, client: Stream, server: DuplexStream, machine: &NodeName, port: u16) {
        let (mut from_client, mut to_client) = split(client);
        let (mut from_server, mut to_server) = split(server);
        let requests = async {
            let mut buffer = vec![0; CHUNK_BYTES];
            let mut frames = Frames::default();
            while let Ok(read @ 1..) = from_client.read(&mut buffer).await {
                let commands = frames.add(&buffer[..read]);
                let commands = commands.iter().map(|it| {
                    credentials::replace(&self.server.plan, it)
                        .unwrap_or_else(|| faults::on_command(&self.server, it).to_vec())
                });
                let commands: Vec<_> = commands.collect();
                for chunk in commands.concat().chunks(CHUNK_BYTES) {
                    self.before_request(machine).await;
                    let _ = to_server.write_all(chunk).await;
                }
            }
            let _ = to_server.shutdown().await;
            std::future::pending().await
        };
        let replies = async {
            let mut buffer = vec![0; CHUNK_BYTES];
            loop {
                let read = from_server.read(&mut buffer).await.unwrap_or_default();
                self.observe(&mut *self.state.lock().await).await;
                if read == 0 {
                    return;
                }
                self.clients.lock().on_reply(port);
                // Redis executes the requests that have arrived, even if their client is gone.
                let _ = to_client.write_all(&faults::on_replies(&buffer[..read])).await;
            }
        };
        tokio::select! {
            biased;
            () = requests => {}
            () = replies => {}
        }
        self.clients.lock().close(port);
    }

    /// Ensures that the commands since the last observation are those of one machine. Whatever has changed is then its
    /// doing, even if the server crashes before it can be asked.
    async fn before_request(&self, machine: &NodeName) {
        let state = &mut *self.state.lock().await;
        let follows_another = self.store.sender.lock().as_ref().is_some_and(|it| it != machine);
        // A server that succeeds the primary has to be compared before it is written to.
        if state.monitor.is_none() || follows_another || !self.is_primary() {
            self.observe(state).await;
        }
        if self.is_primary() {
            *self.store.sender.lock() = Some(machine.clone());
        }
    }

    fn is_primary(&self) -> bool {
        *self.store.primary.lock() == self.server.name
    }

    /// Records the writes since the last observation. Waits while Redis is starting.
    async fn observe(&self, state: &mut State) {
        // Sentinel closes the sessions of a server whose role it changes, and new ones work at once.
        if state.monitor.is_some() && self.try_observe(state).await {
            return;
        }
        while !self.try_observe(state).await {
            self.env.clock.sleep_until(self.env.clock.now() + RETRY_INTERVAL).await;
        }
    }

    /// Returns false if it should be tried again.
    async fn try_observe(&self, state: &mut State) -> bool {
        if state.is_unreadable {
            return true;
        }
        let why = match self.read(state).await {
            Ok(()) => return true,
            Err(Error::Closed) => return false,
            Err(Error::Rejected(why)) => why,
        };
        match why.split(' ').next() {
            Some("LOADING" | "WRONGTYPE") => return false,
            // Clients get the same error, and one of them may have to end the script.
            Some("BUSY" | "MASTERDOWN") => {}
            _ => {
                (state.is_unreadable, state.monitor) = (true, None);
                let remedy = "Keep values small, and let the default user run all commands with the password in `config.requirepass`";
                let reason = format!("{}. {remedy}", why.trim_end_matches(['.', ' ']));
                self.store.with(|keyspace| keyspace.report_unreadable(&reason));
            }
        }
        true
    }

    async fn read(&self, state: &mut State) -> Result<(), Error> {
        // If this future is dropped, so are the sessions, in which replies may be pending.
        let mut monitor = if let Some(monitor) = state.monitor.take() {
            monitor
        } else {
            state.has_gap = true;
            Monitor::new(self.session().await?, self.session().await?).await?
        };
        let result = self.report(state, &mut monitor).await;
        state.monitor = (!matches!(result, Err(Error::Closed))).then_some(monitor);
        result
    }

    async fn report(&self, state: &mut State, monitor: &mut Monitor) -> Result<(), Error> {
        let Relay { store, clients, server, .. } = self;
        let is_replica = !monitor.catch_up(clients).await?;
        let was_replica = std::mem::replace(&mut state.was_replica, is_replica);
        if !is_replica && (was_replica || *store.is_demoted.lock()) {
            *store.primary.lock() = server.name.clone();
        }
        if self.is_primary() {
            *store.is_demoted.lock() = is_replica;
        }
        if is_replica || !self.is_primary() {
            (state.is_compared, monitor.rewriter) = (false, None);
            store.with(|keyspace| monitor.writes.drain(..).for_each(|it| keyspace.on_unread(&it)));
            return Ok(());
        }
        let sender = store.sender.lock().clone();
        let reading = monitor.read_written(clients).await?;
        let (writes, waiters) = (std::mem::take(&mut monitor.writes), clients.lock().waiters());
        store.with(|keyspace| keyspace.on_writes(&writes, reading, &waiters));
        if !state.is_compared || state.has_gap || monitor.rewriter.is_some() {
            let reading = monitor.read_all(clients).await?;
            let writer = monitor.rewriter.take().or(sender.clone()).filter(|_| state.is_compared);
            store.with(|keyspace| match writer {
                Some(writer) => keyspace.on_rewrite(reading, &writer),
                // Data that exists before the trial is no output.
                None if !server.has_listened() && server.name == store.name => {
                    keyspace.on_rewrite(reading, &store.name);
                    keyspace.outputs.clear();
                }
                None => keyspace.on_recovery(reading, sender.as_ref()),
            });
        }
        (state.is_compared, state.has_gap) = (true, false);
        *store.sender.lock() = None;
        Ok(())
    }

    async fn session(&self) -> Result<Session, Error> {
        let plan = &self.server.plan;
        let stream = self.env.network.connect(Address::new("localhost", plan.port())).await?;
        let password = plan.config.get("requirepass").map(String::as_str);
        Session::open(stream, password.filter(|it| !it.is_empty())).await
    }
}

struct RelayNetwork(Arc<Relay>);

impl Network for RelayNetwork {
    fn listen(&self, address: Address) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let relay = Arc::clone(&self.0);
        let is_for_clients = address.port == relay.server.plan.port();
        let listening = relay.env.network.listen(address);
        if !is_for_clients {
            return listening;
        }
        Box::pin(async move { Ok(Box::new(RelayListener { inner: listening.await?, relay }) as _) })
    }

    fn connect(&self, address: Address) -> BoxFuture<'static, io::Result<Stream>> {
        self.0.env.network.connect(address)
    }
}

struct RelayListener {
    inner: Box<dyn Listener>,
    relay: Arc<Relay>,
}

impl Listener for RelayListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, Address)>> {
        Box::pin(async move {
            let (mut client, Address { host, .. }) = self.inner.accept().await?;
            if *host == *self.relay.server.name {
                return Ok((client, Address::new(host, FIRST_PORT - 1)));
            }
            let (relay, machine) = (Arc::clone(&self.relay), NodeName::from(&*host));
            let port =
                relay.clients.lock().open(&machine).ok_or(io::ErrorKind::AddrNotAvailable)?;
            let (near, far) = duplex(CHUNK_BYTES);
            let far: Stream = match Endpoint::of(&mut client) {
                Some(endpoint) => endpoint.attach_to(Box::new(far)),
                None => Box::new(far),
            };
            let forward = async move { relay.forward(client, near, &machine, port).await };
            self.relay.env.tasks.spawn("relay", Box::pin(forward));
            Ok((far, Address::new(host, port)))
        })
    }

    fn local_address(&self) -> Address {
        self.inner.local_address()
    }
}

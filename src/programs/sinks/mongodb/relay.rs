//! Passes commands on to `mongod`, applies `fail-calls` and `delay-commit`, and observes the oplog before each reply.

use std::{io, sync::Arc, time::Duration};

use bson::{doc, rawdoc};
use retrial_env::{Address, Env, Lock, Stream};
use retrial_history::NodeName;
use retrial_sim::Endpoint;
use tokio::{io::AsyncWriteExt as _, sync::Mutex};

use super::handshake::{Login, TOPOLOGY_VERSION, on_hello, on_hello_reply};
use super::message::{Kind, Message};
use super::{installed::internal_port, session::Session, store::Store};
use crate::server::RETRY_INTERVAL;

/// How long a write waits for its turn. The one before it may be blocked by a transaction that is waiting for this one.
const MAX_TURN: Duration = Duration::from_millis(100);

/// How long observations may fail. They do if the server is about to exit, which ends the relay too.
const MAX_FAILING: Duration = Duration::from_secs(600);

/// One run of `mongod`, from its start until its machine stops.
pub(super) struct Relay {
    store: Arc<Store>,
    env: Env,
    /// `None` until the first observation, and after its connection has broken.
    monitor: Mutex<Option<Session>>,
    /// Held by a write whose entries will name no session, so that they can only be its own.
    turn: Mutex<()>,
    /// The names of the commands that may still commit changes.
    running: Lock<Vec<Arc<str>>>,
}

#[derive(Clone, Copy, PartialEq)]
enum Occasion {
    Start,
    Command,
    End,
}

impl Relay {
    pub fn new(store: &Arc<Store>, env: &Env) -> Arc<Self> {
        let (monitor, turn, running) = Default::default();
        Arc::new(Relay { store: Arc::clone(store), env: env.clone(), monitor, turn, running })
    }

    /// Serves until the signal to shut down, and then flushes the data. In its own shutdown, `mongod` may spin without a
    /// system call while it waits for its listener.
    pub async fn run(self: Arc<Self>, shutdown: impl Future<Output = ()>) {
        tokio::select! {
            biased;
            () = shutdown => {}
            () = Arc::clone(&self).serve() => {}
        }
        // No write is acknowledged without an observation, so the flush has all that are.
        let _monitor = self.monitor.lock().await;
        if let Ok(mut session) = self.connect().await {
            // If it fails, the next start finds what is lost.
            let _ = session.exchange(&Message::new(rawdoc! { "fsync": 1, "$db": "admin" })).await;
        }
    }

    /// Waits until the server is the primary, and then accepts connections. Never returns.
    async fn serve(self: Arc<Self>) {
        while self.await_primary().await.is_err() {
            self.sleep(RETRY_INTERVAL).await;
        }
        self.observe(Occasion::Start).await;
        let server = &self.store.server;
        let listener = self.env.network.listen(Address::new("0.0.0.0", server.plan.port())).await;
        // Only a step that has just killed the machine can prevent that.
        let Ok(mut listener) = listener else { return std::future::pending().await };
        server.on_listening();
        loop {
            let Ok((stream, peer)) = listener.accept().await else { continue };
            let (relay, machine) = (Arc::clone(&self), NodeName::from(&*peer.host));
            // The client sees a broken connection itself.
            let forward = async move { drop(relay.forward(stream, &machine).await) };
            self.env.tasks.spawn("relay", Box::pin(forward));
        }
    }

    /// Returns a command that may still commit, although its client may have given up on it.
    pub fn running_command(&self) -> Option<Arc<str>> {
        self.running.lock().first().cloned()
    }

    /// Observes for the last time.
    pub async fn finish(&self) {
        self.observe(Occasion::End).await;
    }

    async fn sleep(&self, time: Duration) {
        self.env.clock.sleep_until(self.env.clock.now() + time).await;
    }

    async fn connect(&self) -> io::Result<Session> {
        let address = Address::new("localhost", internal_port(&self.store.server.plan));
        self.env.network.connect(address).await.map(Session)
    }

    async fn await_primary(&self) -> io::Result<()> {
        let mut session = self.connect().await?;
        while !session.make_primary(&self.store.server.plan).await? {
            self.sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    /// Like the server, it executes one command of a connection at a time, and to its end even if the client is gone.
    async fn forward(&self, mut client: Stream, machine: &NodeName) -> io::Result<()> {
        let Store { server, context, .. } = &*self.store;
        let (mut session, mut login) = (self.connect().await?, Login::default());
        if let Some((inner, outer)) = Endpoint::of(&mut session.0).zip(Endpoint::of(&mut client)) {
            inner.peer().delegate_timeouts(&outer);
        }
        loop {
            let mut request = Message::read(&mut client).await?;
            let mut reply = match login.answer(&request, server, &context.plan) {
                Some(body) => request.reply(&body)?,
                None => self.execute(&mut session, &mut request, machine).await?,
            };
            if reply.has(TOPOLOGY_VERSION) {
                reply.edit(&[TOPOLOGY_VERSION], &rawdoc! {});
            }
            if !request.is_one_way {
                client.write_all(&reply.encode()).await?;
            }
        }
    }

    async fn execute(
        &self,
        session: &mut Session,
        request: &mut Message,
        machine: &NodeName,
    ) -> io::Result<Message> {
        let (server, kind, name) = (&self.store.server, request.kind(), request.name());
        let may_commit = match kind {
            Kind::Hello => {
                on_hello(request);
                let mut reply = session.exchange(request).await?;
                on_hello_reply(&mut reply, server);
                return Ok(reply);
            }
            Kind::Write | Kind::Commit if server.fails_call(&name) => {
                return reject(session, request).await;
            }
            Kind::Write | Kind::Other => !request.is_in_transaction(),
            Kind::Commit => true,
            Kind::Read | Kind::Housekeeping => false,
        };
        // The one member stands for all of the program's replica set.
        if request
            .body
            .get_document("writeConcern")
            .and_then(|it| it.get_i32("w"))
            .is_ok_and(|it| it > 1)
        {
            request.edit(&[], &rawdoc! { "writeConcern": { "w": "majority" } });
        }
        if !may_commit {
            let reply = session.exchange(request).await?;
            // It may show a write whose own reply is still to come.
            if self.store.has_writers() {
                self.observe(Occasion::Command).await;
            }
            return Ok(reply);
        }
        self.running.lock().push(Arc::clone(&name));
        if kind != Kind::Other
            && let Some(delay) = server.commit_delay(machine)
        {
            self.sleep(delay).await;
        }
        let reply = self.commit(session, request, machine).await;
        let mut running = self.running.lock();
        if let Some(at) = running.iter().position(|it| *it == name) {
            running.remove(at);
        }
        reply
    }

    async fn commit(
        &self,
        session: &mut Session,
        request: &Message,
        machine: &NodeName,
    ) -> io::Result<Message> {
        let mut turn = None;
        if !request.has("txnNumber") {
            tokio::select! {
                biased;
                guard = self.turn.lock() => turn = Some(guard),
                () = self.sleep(MAX_TURN) => {}
            }
            // Documents may have expired since the last write.
            self.observe(Occasion::Command).await;
        }
        let number = self.store.begin_write(machine, request);
        let reply = session.exchange(request).await;
        self.observe(Occasion::Command).await;
        self.store.end_write(number);
        drop(turn);
        reply
    }

    /// Records the changes since the last observation, or that they cannot be known.
    async fn observe(&self, occasion: Occasion) {
        let mut monitor = self.monitor.lock().await;
        let mut waited = Duration::ZERO;
        while self.store.is_readable() {
            let Err(error) = self.try_observe(&mut monitor, occasion).await else { return };
            let limit = if occasion == Occasion::End { RETRY_INTERVAL } else { MAX_FAILING };
            if error.kind() == io::ErrorKind::InvalidData || waited >= limit {
                return self.store.on_unreadable(&error);
            }
            self.sleep(RETRY_INTERVAL).await;
            waited += RETRY_INTERVAL;
        }
    }

    async fn try_observe(
        &self,
        monitor: &mut Option<Session>,
        occasion: Occasion,
    ) -> io::Result<()> {
        // If this future fails or is dropped, so is the session, in which a reply may be pending.
        let mut session = match monitor.take() {
            Some(session) => session,
            None => self.connect().await?,
        };
        self.store.observe(&mut session, occasion == Occasion::Start).await?;
        if occasion == Occasion::End {
            self.store.verify(&mut session).await?;
        }
        *monitor = Some(session);
        Ok(())
    }
}

/// Fails a write as the server does when its cache is full. Drivers do not retry that, so the program sees it.
async fn reject(session: &mut Session, write: &Message) -> io::Result<Message> {
    if !write.is_in_transaction() {
        let text = "The server is temporarily unavailable";
        return write.reply(
            &doc! { "ok": 0.0, "errmsg": text, "code": 365, "codeName": "TemporarilyUnavailable" },
        );
    }
    let mut abort = rawdoc! { "abortTransaction": 1, "$db": "admin" };
    for (name, value) in write.body.iter().flatten() {
        if ["lsid", "txnNumber", "autocommit"].contains(&name.as_str())
            || name.as_str().starts_with("api")
        {
            abort.append(name, value);
        }
    }
    session.exchange(&Message::new(abort)).await?;
    let (text, label) =
        ("Write conflict. Please retry the transaction", "TransientTransactionError");
    write.reply(&doc! { "ok": 0.0, "errmsg": text, "code": 112, "codeName": "WriteConflict", "errorLabels": [label] })
}

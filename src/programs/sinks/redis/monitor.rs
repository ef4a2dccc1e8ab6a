//! Two sessions of Retrial's own: one gets all executed commands with `MONITOR`, and one reads the keys that they name.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use retrial_env::Lock;
use retrial_history::NodeName;

use super::keyspace::{Key, Reading, Waiter, Write};
use super::session::{Error, Executed, Reply, Session, first};
use super::value::{Kind, Value, number, score};

/// Commands that wait until they can take an item.
const BLOCKING: [&str; 8] =
    ["blpop", "brpop", "blmpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax", "bzmpop"];

/// Commands that can change keys which they do not name, or name in another database.
const GLOBAL: [&str; 5] = ["flushdb", "flushall", "swapdb", "move", "copy"];

/// Writes that change only the consumer groups of a stream.
const BOOKKEEPING: [&str; 5] = ["xreadgroup", "xack", "xclaim", "xautoclaim", "xgroup"];

/// The channel on which Sentinels find each other.
const SENTINEL_HELLO: &str = "__sentinel__:hello";

/// Each connection seems to come from a port of its own, from this one on. `MONITOR` then shows whose a command is.
pub(super) const FIRST_PORT: u16 = 32768;

/// The connections of other machines to one run of a server.
#[derive(Default)]
pub(super) struct Clients {
    /// By the port that Redis sees.
    machines: BTreeMap<u16, NodeName>,
    /// Those whose last command is blocking, in the order of those commands.
    blocked: Vec<Blocked>,
}

struct Blocked {
    port: u16,
    waiter: Waiter,
    /// If true it has probably been served, unless that was the reply to an earlier command of its pipeline.
    has_reply: bool,
    /// True if it has gone on to its next command, perhaps because of a write that has not been reported.
    is_over: bool,
}

impl Clients {
    pub fn on_reply(&mut self, port: u16) {
        self.blocked.iter_mut().filter(|it| it.port == port).for_each(|it| it.has_reply = true);
    }

    /// Returns the port of a new connection.
    pub fn open(&mut self, machine: &NodeName) -> Option<u16> {
        let port = (FIRST_PORT..=u16::MAX).find(|it| !self.machines.contains_key(it))?;
        self.machines.insert(port, machine.clone());
        Some(port)
    }

    /// Frees a port, once all commands from it have been collected.
    pub fn close(&mut self, port: u16) {
        self.machines.remove(&port);
        self.blocked.retain(|it| it.port != port);
    }

    /// Forgets the commands that are no longer blocked, once all writes have been reported.
    fn prune(&mut self) {
        self.blocked.retain(|it| !it.is_over);
    }

    pub fn waiters(&self) -> Vec<Waiter> {
        let mut all: Vec<_> = self.blocked.iter().collect();
        all.sort_by_key(|it| it.has_reply);
        all.into_iter().map(|it| it.waiter.clone()).collect()
    }
}

pub(super) struct Monitor {
    feed: Session,
    reader: Session,
    last_marker: u64,
    /// The port of the last command. The calls of a script follow its `EVAL`.
    port: u16,
    /// By the name of a command.
    is_write: BTreeMap<String, bool>,
    /// The server's time at the last marker.
    time: u64,
    /// The writes of clients that have not been reported.
    pub writes: Vec<Write>,
    /// The machine that has executed one of [`GLOBAL`] among them.
    pub rewriter: Option<NodeName>,
}

impl Monitor {
    pub async fn new(mut feed: Session, reader: Session) -> Result<Monitor, Error> {
        feed.call([&[b"monitor"]]).await?;
        let (is_write, writes) = Default::default();
        Ok(Monitor {
            feed,
            reader,
            last_marker: 0,
            port: 0,
            is_write,
            time: 0,
            writes,
            rewriter: None,
        })
    }

    /// Collects the writes up to now, which are those before a marker in the feed. Returns true if the server is a primary.
    pub async fn catch_up(&mut self, clients: &Lock<Clients>) -> Result<bool, Error> {
        self.last_marker += 1;
        let marker = format!("retrial {}", self.last_marker);
        let [role, _] = self.reader.call([&[b"role"], &[b"echo", marker.as_bytes()]]).await?;
        loop {
            let command = Executed::parse(first(&self.feed.read().await?));
            let command =
                command.ok_or_else(|| Error::Rejected("MONITOR has an unknown format".into()))?;
            if command.name == "echo" && command.arguments == [&*marker] {
                self.time = command.time;
                return Ok(first(&role) == b"master");
            }
            self.port = command.port.unwrap_or(self.port);
            // The others are this monitor, and the primary of a replica.
            let Some(by) = clients.lock().machines.get(&self.port).cloned() else { continue };
            let start = self.writes.len();
            self.on_command(&command, &by).await?;
            let mut clients = clients.lock();
            clients.blocked.iter_mut().for_each(|it| it.is_over |= it.port == self.port);
            if start == 0 {
                clients.prune();
            }
            if BLOCKING.contains(&&*command.name) {
                let keys = self.writes[start..].iter().map(|it| it.key.clone()).collect();
                clients.blocked.push(Blocked {
                    port: self.port,
                    waiter: (by, keys),
                    has_reply: false,
                    is_over: false,
                });
            }
        }
    }

    async fn on_command(&mut self, command: &Executed, by: &NodeName) -> Result<(), Error> {
        let Executed { time, database, name, arguments, .. } = command;
        let write = |key: &Bytes, arguments: &[Bytes]| Write {
            by: by.clone(),
            time: *time,
            key: (*database, key.clone()),
            name: name.clone(),
            arguments: arguments.to_vec(),
        };
        match (&**name, &arguments[..]) {
            (name, _) if GLOBAL.contains(&name) => self.rewriter = Some(by.clone()),
            (name, _) if BOOKKEEPING.contains(&name) => {}
            ("publish", [channel, _]) if channel == SENTINEL_HELLO => {}
            ("publish" | "spublish", [channel, rest @ ..]) => {
                self.writes.push(write(channel, rest))
            }
            ("mset", _) => self
                .writes
                .extend(arguments.as_chunks::<2>().0.iter().map(|it| write(&it[0], &it[1..]))),
            (_, [_, rest @ ..]) => {
                let keys = self.written_keys(command).await?;
                let rest = if keys.len() == 1 { rest } else { &[] };
                self.writes.extend(keys.iter().map(|(_, key)| write(key, rest)));
            }
            (_, []) => {}
        }
        Ok(())
    }

    /// Asks the server, which also knows the commands of later versions and of modules.
    async fn written_keys(
        &mut self,
        Executed { name, arguments, .. }: &Executed,
    ) -> Result<Reply, Error> {
        if !self.is_write.contains_key(name) {
            let [info] = self.reader.call([&[b"command", b"info", name.as_bytes()]]).await?;
            self.is_write.insert(name.clone(), info.iter().any(|(_, flag)| flag == "write"));
        }
        if !self.is_write[name] {
            return Ok(Vec::new());
        }
        let mut words = vec![b"command", b"getkeys", name.as_bytes()];
        words.extend(arguments.iter().map(|it| &**it));
        match self.reader.call([&words]).await {
            // It has no keys, or its arguments are invalid.
            Err(Error::Rejected(why)) if why.starts_with("ERR") => Ok(Vec::new()),
            result => result.map(|[keys]| keys),
        }
    }

    /// Reads the keys of the collected writes, as they are after the last one.
    pub async fn read_written(&mut self, clients: &Lock<Clients>) -> Result<Reading, Error> {
        loop {
            let count = self.writes.len();
            let writes = self.writes.iter().filter(|it| !it.is_message());
            let mut keys: BTreeSet<_> = writes.map(|it| it.key.clone()).collect();
            if keys.is_empty() {
                return Ok(Reading::default());
            }
            let waiters = clients.lock().waiters();
            while let Some((_, more)) = waiters.iter().find(|(_, its)| {
                its.iter().any(|it| keys.contains(it)) && !its.iter().all(|it| keys.contains(it))
            }) {
                keys.extend(more.iter().cloned());
            }
            let reading = self.read(keys).await?;
            self.catch_up(clients).await?;
            // This ends, because the relay passes no request on meanwhile.
            if self.writes.len() == count {
                return Ok(Reading { time: self.time, ..reading });
            }
        }
    }

    pub async fn read_all(&mut self, clients: &Lock<Clients>) -> Result<Reading, Error> {
        // Unlike INFO, DBSIZE fails while the data is being loaded.
        let [_, info] = self.reader.call([&[b"dbsize"], &[b"info", b"keyspace"]]).await?;
        let mut keys = BTreeSet::new();
        for line in String::from_utf8_lossy(first(&info)).lines() {
            let Some((database, _)) = line.strip_prefix("db").and_then(|it| it.split_once(':'))
            else {
                continue;
            };
            let [_, names] =
                self.reader.call([&[b"select", database.as_bytes()], &[b"keys", b"*"]]).await?;
            keys.extend(
                names.into_iter().map(|(_, name)| (database.parse().unwrap_or_default(), name)),
            );
        }
        let reading = self.read(keys).await?;
        self.catch_up(clients).await?;
        Ok(Reading { time: self.time, ..reading })
    }

    async fn read(&mut self, keys: BTreeSet<Key>) -> Result<Reading, Error> {
        let mut reading = Reading::default();
        for key in keys {
            let value = self.value(&key).await?;
            reading.values.insert(key, value);
        }
        Ok(reading)
    }

    async fn value(&mut self, (database, key): &Key) -> Result<Value, Error> {
        let database = database.to_string();
        let [_, kind, time, ttl] = self
            .reader
            .call([&[b"select", database.as_bytes()], &[b"type", key], &[b"time"], &[b"pttl", key]])
            .await?;
        let (kind, command): (_, &[&[u8]]) = match first(&kind) {
            b"none" => return Ok(Value::default()),
            b"string" => (Kind::String, &[b"get", key]),
            b"hash" => (Kind::Hash, &[b"hgetall", key]),
            b"set" => (Kind::Set, &[b"smembers", key]),
            b"zset" => (Kind::SortedSet, &[b"zrange", key, b"0", b"-1", b"withscores"]),
            b"list" => (Kind::List, &[b"lrange", key, b"0", b"-1"]),
            b"stream" => (Kind::Stream, &[b"xrange", key, b"-", b"+"]),
            _ => return Ok(Value { kind: Kind::Other, ..Value::default() }),
        };
        let [reply] = self.reader.call([command]).await?;
        let micros = time
            .iter()
            .filter_map(|(_, it)| number::<u64>(it))
            .fold(0, |all, it| all * 1_000_000 + it);
        let expires = number::<u64>(first(&ttl)).map(|ttl| micros / 1000 + ttl);
        Ok(Value { expires, ..parse(kind, &reply) })
    }
}

fn parse(kind: Kind, reply: &Reply) -> Value {
    let mut value = Value { kind, ..Value::default() };
    let arrays = reply.chunk_by(|_, (begins, _)| !begins);
    let mut arrays = arrays.map(|it| it.iter().map(|(_, word)| word.clone()).collect::<Vec<_>>());
    while let Some(words) = arrays.next() {
        for item in
            words.chunks_exact(if matches!(kind, Kind::Hash | Kind::SortedSet) { 2 } else { 1 })
        {
            match kind {
                Kind::String | Kind::Other => value.put(&[], item[0].clone()),
                Kind::Hash => value.put(&item[..1], item[1].clone()),
                Kind::SortedSet => value.put(&item[..1], score(&item[1]).unwrap_or_default()),
                Kind::Set | Kind::List => value.put(item, Bytes::new()),
                // An array of fields follows each id.
                Kind::Stream => value.put(&arrays.next().unwrap_or_default(), item[0].clone()),
            };
        }
    }
    value
}

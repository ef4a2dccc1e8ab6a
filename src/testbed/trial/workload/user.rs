//! Runs the user's own async code as a producer or a group member. The library exports these types.
//!
//! A step may kill a machine at one of its events, but its task runs on until it next waits. From the kill on, such a task
//! records nothing and writes nothing.

use std::{collections::BTreeMap, fmt, ops::Deref, sync::Arc, time::Duration};

use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use retrial_client::{ClientError, Consumer, ProducerRecord};
use retrial_env::{BoxFuture, Env, Instant, Lock};
use retrial_history::{
    ClientEvent, NodeName, PROGRAM_FAILED, ProgramEvent, RecordId, TransactionResult,
};
use retrial_machines::{Exit, Machines, Program};
use retrial_plan::Code;
use tokio::sync::Mutex;

use super::consume::{CLOSE_TIMEOUT, ConsumerApp, POLL_TIMEOUT, Reads};
use super::{Control, handle::PolledRecord, produce::ProducerApp, sending::RecordedProducer};

/// How long a call takes at least if it fails, so that virtual time passes while code retries in a loop.
const FAILURE_LATENCY: Duration = Duration::from_millis(10);

/// Why a call of a [`Member`] or a [`Producer`] failed.
#[derive(Clone, Debug)]
pub enum Error {
    /// The client returned an error. If your code returns it, its process exits, and is restarted a second later.
    Kafka {
        /// The name that the Java client has for it, such as `CommitFailedException`.
        exception: &'static str,
        /// Its description.
        message: String,
    },
    /// The process was asked to shut down. Finish, flush or commit the work in hand, and return. A member then leaves its group.
    Stopped,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Kafka { message, .. } => f.write_str(message),
            Error::Stopped => f.write_str("the process was asked to shut down"),
        }
    }
}

impl std::error::Error for Error {}

/// The result of a call, and of your code.
pub type Result<T = (), E = Error> = std::result::Result<T, E>;

/// The type within a [`Code`], for a [`Member`] or a [`Producer`].
pub type Main<Client> = Box<dyn Fn(Client) -> BoxFuture<'static, Result> + Send + Sync>;

/// What all user code of one trial shares.
#[derive(Default)]
pub(crate) struct Shared {
    pub store: Lock<BTreeMap<String, String>>,
    /// By producer and number.
    sent: Lock<BTreeMap<(Arc<str>, u64), Sent>>,
    /// Each [`Record`] has a reference.
    records: Arc<()>,
}

struct Sent {
    key: Option<Bytes>,
    value: Bytes,
    attempts: u32,
}

impl Shared {
    /// Counts a send of a record, and returns the number of that attempt.
    fn attempt(&self, id: (Arc<str>, u64), key: &Option<Bytes>, value: &Bytes) -> u32 {
        let (number, mut all) = (id.1, self.sent.lock());
        let sent =
            all.entry(id).or_insert(Sent { key: key.clone(), value: value.clone(), attempts: 0 });
        sent.attempts += 1;
        let (attempt, is_same) = (sent.attempts, (&sent.key, &sent.value) == (key, value));
        drop(all);
        // The checkers would take it for a duplicate, so the work on one of them could hide the loss of the other.
        assert!(
            is_same,
            "record {number} was sent before with another key or value: give each record its own number"
        );
        attempt
    }

    /// True if some task still has a record, and so may yet process it.
    pub fn has_records(&self) -> bool {
        Arc::strong_count(&self.records) > 1
    }
}

/// The process in which your code runs. [`Member`] and [`Producer`] dereference to it; clone it for a background task.
#[derive(Clone)]
pub struct Node {
    name: NodeName,
    start: u32,
    env: Env,
    machines: Machines,
    shared: Arc<Shared>,
    streams: Arc<Lock<u64>>,
}

impl Node {
    /// Returns the name of its machine: `shop` or `billing/2`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the virtual time since the start of the trial.
    pub fn now(&self) -> Duration {
        self.env.clock.now().since(Instant::default())
    }

    /// Waits in virtual time. Computation takes none, so sleep wherever your real code waits for I/O.
    pub fn sleep(&self, duration: Duration) -> impl Future<Output = ()> + Send + use<> {
        self.env.clock.sleep_until(self.env.clock.now() + duration)
    }

    /// Returns a new random number generator for `rand` 0.10. The trial's seed determines its output.
    pub fn rng(&self) -> ChaCha8Rng {
        let mut streams = self.streams.lock();
        *streams += 1;
        self.env.rng.stream(&format!("user/{}/{streams}", self.start))
    }

    /// Starts a background task, which ends with the process.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.env.tasks.spawn("user", Box::pin(task));
    }

    /// Reads from the trial's store. Like a database, it is shared by all nodes, and survives their crashes.
    pub fn get(&self, key: &str) -> Option<String> {
        self.shared.store.lock().get(key).cloned()
    }

    /// Writes to that store, durably and at once. Returns the previous value.
    pub fn put(&self, key: impl ToString, value: impl ToString) -> Option<String> {
        match self.is_alive() {
            true => self.shared.store.lock().insert(key.to_string(), value.to_string()),
            false => self.get(&key.to_string()),
        }
    }

    /// Says that the work for a record is done. The delivery guarantees count these calls.
    ///
    /// No crash comes between a [`put`](Self::put) and this call unless you await something in between, so the two act like one
    /// database transaction. A crash may come right after it, so put first.
    pub fn processed(&self, record: &Record) {
        let PolledRecord { partition, offset, id, polled } = record.polled.clone();
        let group = Arc::clone(&record.group);
        let effect = ProgramEvent::Effect {
            group,
            partition: partition.clone(),
            offset,
            record: id.clone(),
        };
        for event in [effect, ProgramEvent::Processed { partition, offset, record: id }] {
            if self.is_alive() {
                self.machines.record(&self.name, Some(polled), event);
            }
        }
    }

    /// Returns [`Error::Stopped`] once, if a shutdown was requested. Code that ignores it would never end.
    fn check_stop(&self, control: &Control, is_told: &mut bool) -> Result {
        assert!(
            !*is_told,
            "the code ignored `Error::Stopped`: finish the work in hand, and return"
        );
        *is_told = control.is_stopping();
        if *is_told { Err(Error::Stopped) } else { Ok(()) }
    }

    fn is_alive(&self) -> bool {
        self.machines.runs(&self.name, self.start)
    }

    /// Records the error of a call, if any. It never returns to a process that was killed during the call.
    async fn returned<T>(&self, result: Result<T, ClientError>) -> Result<T> {
        let result = result.map_err(|error| {
            let (exception, message) = (error.exception_name(), error.to_string());
            self.record_error(exception, &message);
            Error::Kafka { exception, message }
        });
        if result.is_err() {
            self.sleep(FAILURE_LATENCY).await;
        }
        if !self.is_alive() {
            std::future::pending::<()>().await;
        }
        result
    }

    fn record_error(&self, name: &str, message: &str) {
        let error = ClientEvent::Error { name: name.into(), message: message.into() };
        self.machines.record_of_program(&self.name, None, error);
    }
}

/// A record that a [`Member`] has received. The trial waits for as long as your code holds one, so drop it when it is done.
#[derive(Clone, Debug)]
pub struct Record {
    /// Its key.
    pub key: Option<Bytes>,
    /// Its value; `None` for a tombstone.
    pub value: Option<Bytes>,
    group: Arc<str>,
    polled: PolledRecord,
    _held: Arc<()>,
}

impl Record {
    /// Returns its topic.
    pub fn topic(&self) -> &str {
        self.polled.partition.topic.as_str()
    }

    /// Returns its partition.
    pub fn partition(&self) -> i32 {
        self.polled.partition.partition
    }

    /// Returns its offset.
    pub fn offset(&self) -> i64 {
        self.polled.offset.0
    }

    /// Returns its producer and number, such as `shop#17`. Its duplicates have the same, so this can be an idempotency key.
    pub fn id(&self) -> String {
        let PolledRecord { partition, offset, id, .. } = &self.polled;
        let sent = id.as_ref().map(|id| format!("{}#{}", id.producer, id.number));
        sent.unwrap_or_else(|| format!("{partition}@{offset}"))
    }
}

/// A consumer that has subscribed to the topics of its group. It behaves like Java's `KafkaConsumer`.
pub struct Member {
    node: Node,
    app: Arc<ConsumerApp>,
    consumer: Arc<Mutex<Consumer>>,
    is_stopping: bool,
    /// True if the last poll returned records.
    is_busy: bool,
    /// True during a poll, and after one that was cancelled.
    is_polling: bool,
}

impl Member {
    async fn new(node: Node, app: Arc<ConsumerApp>) -> Result<Member, ClientError> {
        app.control.begin();
        let mut consumer = app.consumer(&node.env)?;
        match &app.reads {
            Reads::Pattern(pattern) => consumer.subscribe_to_pattern(pattern, None)?,
            Reads::Topics(topics) => {
                consumer.subscribe(topics.iter().map(|topic| topic.as_str().into()), None).await?
            }
            Reads::Shared(_) | Reads::Partitions(..) => unreachable!("the library rejects these"),
        }
        Ok(Member {
            node,
            app,
            consumer: Arc::new(Mutex::new(consumer)),
            is_stopping: false,
            is_busy: false,
            is_polling: false,
        })
    }

    /// Returns the next records, or none after a second. Rebalances and automatic commits happen within this call.
    /// It may be cancelled, as by `select!`.
    ///
    /// # Errors
    /// Returns [`Error::Stopped`] if the process was asked to shut down. You may then still commit, but not poll.
    pub async fn poll(&mut self) -> Result<Vec<Record>> {
        self.node.check_stop(&self.app.control, &mut self.is_stopping)?;
        // A cancelled poll shows as well as an empty one that the code is done with its last records.
        if std::mem::replace(&mut self.is_polling, true) && std::mem::take(&mut self.is_busy) {
            self.app.record_poll(Vec::new());
        }
        let fetched = self.consumer.lock().await.poll(POLL_TIMEOUT).await;
        self.is_polling = false;
        let records = fetched.map(|fetched| {
            let delivered =
                fetched.iter().map(|(partition, record)| self.app.delivery(partition, record));
            let delivered: Vec<_> = delivered.collect();
            // An empty poll is an event only if it follows one with records.
            if !std::mem::replace(&mut self.is_busy, !delivered.is_empty()) && !self.is_busy {
                return Vec::new();
            }
            let polled = self.app.record_poll(delivered).into_iter().zip(fetched.iter());
            let records = polled.map(|(polled, (_, record))| Record {
                key: record.key.clone(),
                value: record.value.clone(),
                group: Arc::clone(&self.app.group),
                polled,
                _held: Arc::clone(&self.node.shared.records),
            });
            records.collect()
        });
        self.node.returned(records).await
    }

    /// Commits the offsets after all records that polls have returned, like `commitSync()`.
    ///
    /// # Errors
    /// Fails if the group is rebalancing, has removed this member, or has no coordinator within the timeout.
    pub async fn commit(&mut self) -> Result {
        let result = self.consumer.lock().await.commit_sync(None).await;
        self.node.returned(result).await
    }

    /// Like [`commit`](Self::commit), but commits only the offset after this record.
    pub async fn commit_record(&mut self, record: &Record) -> Result {
        let offsets = [(record.polled.partition.clone(), record.polled.offset + 1)].into();
        let result = self.consumer.lock().await.commit_sync(Some(offsets)).await;
        self.node.returned(result).await
    }
}

/// A producer for one topic. It behaves like Java's `KafkaProducer`. Flush it before you return, or it drops what it has buffered.
pub struct Producer {
    node: Node,
    app: Arc<ProducerApp>,
    sending: Arc<Mutex<RecordedProducer>>,
    is_stopping: bool,
}

impl Producer {
    /// Adds a record to the client's buffer. `number` identifies it to the checkers: use the same again when you resend it.
    ///
    /// With a `transactional.id`, it begins a transaction unless one is open.
    ///
    /// # Errors
    /// Returns [`Error::Stopped`] if the process was asked to shut down. Only [`flush`](Self::flush) reports failed deliveries.
    /// A record counts as acknowledged once a later `send` or `flush` has seen its outcome.
    ///
    /// # Panics
    /// If the number was used for another key or value, even before a crash.
    pub async fn send(
        &mut self,
        number: u64,
        key: Option<&str>,
        value: impl Into<Bytes>,
    ) -> Result {
        self.node.check_stop(&self.app.control, &mut self.is_stopping)?;
        let mut sending = self.sending.lock().await;
        if sending.is_transactional() && !sending.in_transaction() {
            self.node.returned(sending.begin()).await?;
        }
        let producer = Arc::clone(&self.app.name);
        let (key, value) = (key.map(|key| Bytes::from(key.to_owned())), value.into());
        let attempt = self.node.shared.attempt((producer.clone(), number), &key, &value);
        let record = ProducerRecord::new(self.app.topic.clone(), key, Some(value));
        sending.record_known_outcomes();
        sending.send(RecordId { producer, number, attempt }, None, record).await;
        self.node.returned(Ok(())).await
    }

    /// Waits for the outcomes of all sends, and returns the numbers of those that have failed since the last call. A record
    /// that timed out may be in the log all the same.
    pub async fn flush(&mut self) -> Vec<u64> {
        let mut sending = self.sending.lock().await;
        sending.flush().await;
        while sending.next_outcome().await {}
        let failed = sending.take_failed().iter().map(|record| record.number).collect();
        self.node.returned(Ok(failed)).await.unwrap_or_default()
    }

    /// Commits the open transaction, if there is one.
    ///
    /// # Errors
    /// Fails if one of its sends has failed, or the producer is fenced.
    pub async fn commit_transaction(&mut self) -> Result {
        self.end_transaction(TransactionResult::Commit).await
    }

    /// Aborts the open transaction. It fails if the producer is fenced.
    pub async fn abort_transaction(&mut self) -> Result {
        self.end_transaction(TransactionResult::Abort).await
    }

    async fn end_transaction(&mut self, result: TransactionResult) -> Result {
        let mut sending = self.sending.lock().await;
        assert!(sending.is_transactional(), "a transaction needs the setting `transactional.id`");
        let ended = if sending.in_transaction() { sending.end(result).await } else { Ok(()) };
        self.node.returned(ended).await
    }
}

impl Deref for Member {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl Deref for Producer {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

/// Returns the function that runs the code as a member.
pub(super) fn member(app: Arc<ConsumerApp>, code: Code) -> Main<Node> {
    Box::new(move |node| {
        let (app, code) = (Arc::clone(&app), code.clone());
        Box::pin(async move {
            let member = node.returned(Member::new(node.clone(), Arc::clone(&app)).await).await?;
            let consumer = Arc::clone(&member.consumer);
            let result = call(&code, member).await;
            if matches!(result, Ok(()) | Err(Error::Stopped))
                && let Some(consumer) = Arc::into_inner(consumer)
            {
                node.returned(Ok(())).await?;
                consumer.into_inner().close(CLOSE_TIMEOUT).await;
                app.recorder.record(None, ProgramEvent::ConsumerClosed);
            }
            result
        })
    })
}

/// Returns the function that runs the code as a producer.
pub(super) fn producer(app: Arc<ProducerApp>, code: Code) -> Main<Node> {
    Box::new(move |node| {
        let (app, code) = (Arc::clone(&app), code.clone());
        Box::pin(async move {
            app.control.begin();
            let ProducerApp { bootstrap, config, recorder, .. } = &*app;
            let mut sending =
                RecordedProducer::new(&node.env, bootstrap, config.clone(), recorder, node.start);
            node.returned(sending.initialise().await).await?;
            let sending = Arc::new(Mutex::new(sending));
            let result = call(
                &code,
                Producer {
                    node,
                    app: Arc::clone(&app),
                    sending: Arc::clone(&sending),
                    is_stopping: false,
                },
            )
            .await;
            let mut sending = sending.lock().await;
            sending.record_known_outcomes();
            if result.is_ok() {
                recorder.record(None, ProgramEvent::ProducerDone { abandoned: sending.open() });
            }
            result
        })
    })
}

fn call<Client: 'static>(code: &Code, client: Client) -> BoxFuture<'static, Result> {
    code.0.downcast_ref::<Main<Client>>().expect("the library checks the kind of client")(client)
}

/// Returns the program that calls `main` at each start of the machine.
pub(super) fn program(
    name: &str,
    machines: &Machines,
    shared: &Arc<Shared>,
    main: Main<Node>,
) -> Program {
    let parts = (NodeName::from(name), machines.clone(), Arc::clone(shared));
    Arc::new(move |env, start| {
        let (name, machines, shared) = parts.clone();
        let node = Node { name, start, env, machines, shared, streams: Arc::default() };
        let running = main(node.clone());
        Box::pin(async move {
            let exit = match running.await {
                Ok(()) | Err(Error::Stopped) => Exit::Graceful,
                Err(error) => {
                    node.record_error(PROGRAM_FAILED, &error.to_string());
                    Exit::Died
                }
            };
            node.returned(Ok(exit)).await.unwrap_or(Exit::Died)
        })
    })
}

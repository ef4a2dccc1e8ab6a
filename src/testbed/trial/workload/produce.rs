//! Runs a simulated producer application, which sends records at the planned rate and records every outcome.

mod orders;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use kafka_protocol::protocol::StrBytes;
use rand_chacha::ChaCha8Rng;
use retrial_client::{ClientError, ProducerRecord};
use retrial_config::ProducerConfig;
use retrial_env::{Address, Env, Instant, Lock, WallTime};
use retrial_history::{ProgramEvent, RecordId, TransactionResult};
use retrial_machines::{Exit, Program, sample};
use retrial_plan::payloads::{Generated, Generator};
use retrial_plan::{AwaitSend, OnSendError, ProducerExit, ProducerPlan};
use retrial_protocol::batch::RecordHeader;
use retrial_types::{Timestamp, TopicName};

use super::pace::Backoff;
use super::{
    Control,
    observe::ClientRecorder,
    sending::{Outbox, RecordedProducer},
};

/// The state of a producer application that survives restarts.
pub(super) struct ProducerApp {
    pub name: Arc<str>,
    pub plan: ProducerPlan,
    pub topic: TopicName,
    pub generator: Generator,
    pub real: Arc<dyn super::RealClients>,
    pub config: ProducerConfig,
    pub bootstrap: Vec<Address>,
    pub recorder: ClientRecorder,
    pub control: Arc<Control>,
    /// Set in a serial run.
    pub pacer: Option<Arc<super::serial::Pacer>>,
    pub stories: Option<Arc<super::stories::Stories>>,
    /// The number of the next record. It survives a crash, as the position of a durable input would, so a send with an
    /// unknown outcome is repeated only from the outbox.
    pub next: AtomicU64,
    pub outbox: Outbox,
    /// The number of records that it has made beyond those of its plan.
    pub extras: AtomicU64,
    /// The timestamp of the latest record of each story that steps have sent, by its pass and key.
    pub story_times: Lock<BTreeMap<(u64, Bytes), Timestamp>>,
    /// True if it sends only what steps ask for.
    pub is_paced: bool,
    pub machines: retrial_machines::Machines,
}

/// One run of the program, from a start of the machine to its end.
struct Run {
    app: Arc<ProducerApp>,
    env: Env,
    sending: RecordedProducer,
    rng: ChaCha8Rng,
    /// True if a send failed and the plan says to stop then.
    has_stopped: bool,
    /// Records in the open transaction.
    uncommitted: Vec<RecordId>,
    /// Number of transactions that the program has ended.
    ended: u64,
    backoff: Backoff,
    /// When each record was first made, if the program may resend records or they are a part of a story.
    made_at: BTreeMap<u64, WallTime>,
}

pub(super) fn program(app: Arc<ProducerApp>) -> Program {
    Arc::new(move |env, start| {
        let app = Arc::clone(&app);
        Box::pin(async move {
            app.control.begin();
            let sending = RecordedProducer::new(
                &env,
                &app.bootstrap,
                app.config.clone(),
                &app.recorder,
                start,
            );
            let rng = env.rng.stream("app");
            let run = Run {
                app: Arc::clone(&app),
                env,
                sending,
                rng,
                has_stopped: false,
                uncommitted: Vec::new(),
                ended: 0,
                backoff: Backoff::default(),
                made_at: BTreeMap::new(),
            };
            run.run().await.unwrap_or_else(|error| {
                app.recorder.error(&error);
                Exit::Died
            })
        })
    })
}

impl Run {
    /// Runs the program. Fails on an error that is fatal to a transactional producer.
    async fn run(mut self) -> Result<Exit, ClientError> {
        self.sending.initialise().await?;
        self.resend_outbox().await?;
        self.send_all().await?;
        let app = Arc::clone(&self.app);
        if !self.uncommitted.is_empty() && app.plan.app.exit == ProducerExit::Close {
            self.end_transaction().await?;
        }
        let is_flushed = app.plan.app.flush && self.flush().await;
        self.react().await?;
        // An abandoned producer ends without these outcomes.
        if app.plan.app.exit == ProducerExit::Close || is_flushed {
            self.await_outcomes().await?;
        }
        let abandoned = self.sending.open();
        if app.plan.app.exit == ProducerExit::Close {
            self.sending.close().await;
        }
        app.recorder.record(None, ProgramEvent::ProducerDone { abandoned });
        Ok(Exit::Graceful)
    }

    /// Sends again what an earlier process has left without an acknowledgement, if the plan says to resend.
    async fn resend_outbox(&mut self) -> Result<(), ClientError> {
        if self.app.plan.app.on_error != OnSendError::Resend || self.sending.is_transactional() {
            return Ok(());
        }
        self.sending.outbox = Some(Arc::clone(&self.app.outbox));
        let left = self.app.outbox.lock().clone();
        for (number, attempt) in left {
            self.send(number, attempt + 1).await?;
        }
        Ok(())
    }

    /// Flushes the producer. Returns false on timeout.
    async fn flush(&mut self) -> bool {
        let flushed = self.sending.flush();
        match self.app.plan.app.flush_timeout {
            None => flushed.await,
            Some(time) => {
                let clock = &self.env.clock;
                tokio::select! {
                    biased;
                    () = flushed => {}
                    () = clock.sleep_until(clock.now() + time.0) => return false,
                }
            }
        }
        true
    }

    async fn send_all(&mut self) -> Result<(), ClientError> {
        let app = Arc::clone(&self.app);
        if let Some(pacer) = &app.pacer {
            let clock = Arc::clone(&self.env.clock);
            while let Some(number) = pacer.begin_turn(&app.name, &*clock).await {
                let sent = clock.now();
                self.send(number, 1).await?;
                self.await_outcomes().await?;
                pacer.end_turn(&app.plan.topic, sent, &*clock).await;
            }
            return Ok(());
        }
        let mut due = self.env.clock.now();
        while !self.has_stopped && !app.control.is_stopping() {
            self.send_ordered().await?;
            let number = app.next.load(Ordering::Relaxed);
            if app.is_paced || number >= app.plan.records {
                break;
            }
            self.wait_until(due).await?;
            self.await_predecessors(number).await;
            app.next.store(number + 1, Ordering::Relaxed);
            self.send(number, 1).await?;
            self.after_send().await?;
            due = due.max(self.env.clock.now()) + sample(&app.plan.interval(), &mut self.rng);
        }
        Ok(())
    }

    async fn await_predecessors(&mut self, number: u64) {
        let ProducerApp { stories: Some(stories), name, machines, .. } = &*self.app else { return };
        let time = stories.wait(name, number, machines, &*self.env.clock).await;
        self.made_at.insert(number, time);
    }

    async fn after_send(&mut self) -> Result<(), ClientError> {
        self.react().await?;
        if self.app.plan.app.await_send == AwaitSend::Each {
            self.await_outcomes().await?;
        }
        if self.uncommitted.len() as u64 >= self.app.plan.app.records_per_transaction {
            self.end_transaction().await?;
        }
        Ok(())
    }

    /// Handles outcomes as they come until the next send is due.
    async fn wait_until(&mut self, due: Instant) -> Result<(), ClientError> {
        while self.env.clock.now() < due {
            let clock = Arc::clone(&self.env.clock);
            tokio::select! {
                biased;
                true = self.sending.next_outcome() => {}
                () = clock.sleep_until(due) => return Ok(()),
            }
            self.react().await?;
        }
        Ok(())
    }

    async fn await_outcomes(&mut self) -> Result<(), ClientError> {
        while self.sending.next_outcome().await {
            self.react().await?;
        }
        Ok(())
    }

    /// Reacts to failed sends as the plan says. In a transaction, the program reacts when it ends.
    async fn react(&mut self) -> Result<(), ClientError> {
        if self.sending.is_transactional() {
            return Ok(());
        }
        loop {
            let failed = self.sending.take_failed();
            match self.app.plan.app.on_error {
                _ if failed.is_empty() => return Ok(()),
                OnSendError::Ignore => {}
                OnSendError::Stop => self.has_stopped = true,
                OnSendError::Resend => self.resend(failed).await?,
            }
        }
    }

    async fn resend(&mut self, records: Vec<RecordId>) -> Result<(), ClientError> {
        self.backoff.wait(&*self.env.clock).await;
        for RecordId { number, attempt, .. } in records {
            self.send(number, attempt + 1).await?;
        }
        Ok(())
    }

    /// Commits the transaction, or aborts it if `abort_every` selects it. After an error it is aborted, and retried if
    /// the plan says so.
    async fn end_transaction(&mut self) -> Result<(), ClientError> {
        let app = Arc::clone(&self.app);
        self.ended += 1;
        let aborts = app.plan.app.abort_every.is_some_and(|every| self.ended.is_multiple_of(every));
        loop {
            let records = std::mem::take(&mut self.uncommitted);
            let result = if aborts { TransactionResult::Abort } else { TransactionResult::Commit };
            let Err(error) = self.sending.end(result).await else { return Ok(()) };
            app.recorder.error(&error);
            // This fails as well after a fatal error, such as fencing.
            self.sending.end(TransactionResult::Abort).await?;
            match app.plan.app.on_error {
                OnSendError::Ignore => return Ok(()),
                OnSendError::Stop => {
                    self.has_stopped = true;
                    return Ok(());
                }
                OnSendError::Resend => self.resend(records).await?,
            }
        }
    }

    async fn send(&mut self, number: u64, attempt: u32) -> Result<(), ClientError> {
        let record = self.record(number)?;
        self.send_record(number, attempt, record).await
    }

    async fn send_record(
        &mut self,
        number: u64,
        attempt: u32,
        record: ProducerRecord,
    ) -> Result<(), ClientError> {
        let id = RecordId { producer: Arc::clone(&self.app.name), number, attempt };
        if self.sending.is_transactional() {
            if !self.sending.in_transaction() {
                self.sending.begin()?;
            }
            self.uncommitted.push(id.clone());
        }
        if self.app.plan.has_schema() {
            let [key, value] =
                [&record.key, &record.value].map(|it| it.as_deref().unwrap_or_default());
            if let Some(event) = self.app.real.describe(&id, &self.app.plan.topic, [key, value]) {
                self.app.recorder.record(None, event);
            }
        }
        self.sending.send(id, None, record).await;
        Ok(())
    }

    /// Makes a record. A resent one is the same as before, although the time has changed.
    fn record(&mut self, number: u64) -> Result<ProducerRecord, ClientError> {
        let ProducerApp { plan, topic, generator, .. } = &*self.app;
        let now = self.made_at.get(&number).copied().unwrap_or(self.env.clock.wall_time());
        if plan.app.on_error == OnSendError::Resend {
            self.made_at.insert(number, now);
        }
        // Loading has made every record once, so this fails only if a record depends on the time in order to be valid.
        let Generated { key, value, headers, timestamp } = generator
            .generate(number, now.0)
            .map_err(|invalid| ClientError::IllegalArgument(invalid.to_string()))?;
        let headers = headers.into_iter().map(|(name, value)| header(name, value));
        Ok(ProducerRecord {
            topic: topic.clone(),
            partition: plan.partition,
            key: key.map(Bytes::from),
            value: value.map(Bytes::from),
            headers: headers.collect(),
            timestamp: timestamp.or(plan.follows.as_ref().map(|_| now.0)).map(Timestamp),
        })
    }
}

/// Returns a record header.
pub fn header(name: String, value: String) -> RecordHeader {
    RecordHeader { key: StrBytes::from_string(name), value: Some(value.into()) }
}

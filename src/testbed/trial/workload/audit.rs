//! The testbed's own client, which executes admin operations and reads everything back at the end.
//!
//! It uses the same client library and network as the applications, on a machine of its own.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use retrial_client::{Admin, AdminConfig, ClientError, Consumer, ConsumerRecord};
use retrial_config::{ConsumerConfig, IsolationLevel};
use retrial_env::{Address, Env, Lock, WallTime};
use retrial_history::{AppendedRecord, LoggedRecord, NodeName, key_text};
use retrial_machines::{Archive, Machines, Program, is_internal};
use retrial_plan::{Action, Plan};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use tokio::sync::{Notify, mpsc};

use super::{consume::stored, observe::ClientRecorder, operator};

const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of the cluster at the end.
#[derive(Clone, Debug, Default)]
pub(crate) struct FinalState {
    /// The log of every partition: start, end, records.
    pub logs: SortedMap<TopicPartition, (Offset, Offset, Vec<LoggedRecord>)>,
    /// The last stable offset of every partition; empty in a trial without transactions.
    pub last_stable: SortedMap<TopicPartition, Offset>,
    /// Partitions without a leader, whose logs could not be read.
    pub leaderless: Vec<TopicPartition>,
    /// Committed offsets by group.
    pub committed: SortedMap<String, SortedMap<TopicPartition, Option<Offset>>>,
    /// The last committed value of each key, in the topics whose state an expectation is about.
    values: SortedMap<String, BTreeMap<Bytes, Bytes>>,
}

impl FinalState {
    /// Returns a line `key|value` for each key of the topic. What has a schema is written as JSON.
    ///
    /// # Errors
    /// Fails if not all of its partitions could be read.
    pub(crate) fn state_of(
        &self,
        topic: &str,
        real: &dyn super::RealClients,
    ) -> Result<String, String> {
        if let Some(partition) = self.leaderless.iter().find(|it| it.topic.as_str() == topic) {
            return Err(format!("{partition} has no leader"));
        }
        let text = |bytes: &[u8]| match str::from_utf8(bytes) {
            Ok(text) if !text.contains(char::is_control) => text.to_owned(),
            _ => bytes.escape_ascii().to_string(),
        };
        let values = self.values.get(topic).ok_or_else(|| format!("{topic} does not exist"))?;
        if values.contains_key(&[][..]) {
            return Err(format!("{topic} has records without a key. Inspect it with a `command`"));
        }
        let decoded = values.iter().map(|(key, value)| real.decode(topic, [key, value]));
        let mut pairs: Vec<_> = decoded.collect();
        pairs.sort();
        Ok(pairs.iter().map(|[key, value]| format!("{}|{}\n", text(key), text(value))).collect())
    }
}

/// A handle through which the driver requests the final read-back and awaits its result.
pub(crate) struct Auditor {
    plan: Arc<Plan>,
    bootstrap: Vec<Address>,
    /// The records of real programs.
    real: Arc<dyn super::RealClients>,
    /// Runs first, if the cluster lacks the plan's topics.
    create_topics: Option<Program>,
    requested: Notify,
    done: Notify,
    /// Partitions that cannot be read.
    leaderless: Lock<SortedSet<TopicPartition>>,
    findings: Lock<Option<Result<FinalState, String>>>,
}

impl Auditor {
    pub(crate) fn new(
        plan: Arc<Plan>,
        bootstrap: Vec<Address>,
        real: Arc<dyn super::RealClients>,
        create_topics: Option<Program>,
    ) -> Arc<Self> {
        Arc::new(Auditor {
            plan,
            bootstrap,
            real,
            create_topics,
            requested: Notify::new(),
            done: Notify::new(),
            leaderless: Lock::default(),
            findings: Lock::default(),
        })
    }

    /// Returns the workload's records in the archived batches, in the order of their appends.
    pub(crate) fn appended(
        &self,
        partition: &TopicPartition,
        archive: &Archive,
        start: WallTime,
    ) -> Vec<AppendedRecord> {
        let mut appended = Vec::new();
        for (append, batch) in &archive.batches {
            for record in batch.records().into_iter().flatten().map_while(Result::ok) {
                let id = self.real.identify(partition, (&record).into());
                appended.extend(id.map(|id| AppendedRecord {
                    append: *append,
                    offset: record.offset,
                    id,
                    key: record.key.as_deref().map(key_text),
                    is_tombstone: record.value.is_none(),
                    created_ms: record.timestamp.0.saturating_sub(start.0),
                }));
            }
        }
        appended
    }

    /// Reads back the cluster's state, skipping leaderless partitions. An error describes what could not be read.
    pub(crate) async fn read(
        &self,
        leaderless: SortedSet<TopicPartition>,
    ) -> Result<FinalState, String> {
        *self.leaderless.lock() = leaderless;
        self.requested.notify_one();
        self.done.notified().await;
        let mut findings = self.findings.lock();
        findings.take().expect("set before done")
    }

    /// Returns all partitions of the plan's topics, or those that the cluster has if steps or real programs may change them.
    async fn partitions(&self, env: &Env) -> Result<Vec<TopicPartition>, ClientError> {
        use Action::{AddPartitions, CreateTopic, DeleteTopic};
        let changes = self.plan.steps.iter().any(|step| {
            matches!(step.action, CreateTopic { .. } | DeleteTopic { .. } | AddPartitions { .. })
        });
        if changes || self.plan.has_programs() {
            let admin = Admin::new(env, &self.bootstrap, AdminConfig::default());
            let all = admin.describe_topics().await?.into_iter().map(|one| one.partition);
            return Ok(all.filter(|one| !is_internal(one)).collect());
        }
        let mut partitions = Vec::new();
        for (name, topic) in &self.plan.topics {
            let numbers = 0..topic.partitions as i32;
            partitions.extend(numbers.map(|number| TopicPartition::new(name.as_str(), number)));
        }
        Ok(partitions)
    }

    /// Reads the committed records of the topics whose state an expectation is about.
    async fn latest_values(
        &self,
        env: &Env,
        all: &[TopicPartition],
    ) -> Result<SortedMap<String, BTreeMap<Bytes, Bytes>>, ClientError> {
        let mut partitions = all.to_vec();
        partitions.retain(|partition| {
            let mut states = self.plan.final_states();
            states.any(|(_, it)| it.command.is_none() && it.of == partition.topic.as_str())
        });
        let mut values: SortedMap<_, _> =
            partitions.iter().map(|it| (it.topic.to_string(), BTreeMap::new())).collect();
        if partitions.is_empty() {
            return Ok(values);
        }
        let mut consumer = self.committed_reader(env, "audit-values")?;
        let ends = consumer.end_offsets(&partitions).await?;
        read_all(consumer, &partitions, &ends, Corrupt::Fail, |partition, record| {
            let values = values.get_mut(partition.topic.as_str()).expect("assigned");
            let key = record.key.clone().unwrap_or_default();
            match record.value.clone() {
                Some(value) => values.insert(key, value),
                None => values.remove(&key),
            };
        })
        .await?;
        Ok(values)
    }

    fn committed_reader(&self, env: &Env, name: &str) -> Result<Consumer, ClientError> {
        let config = ConsumerConfig {
            isolation_level: IsolationLevel::ReadCommitted,
            ..operator::config(name, None)
        };
        Consumer::new(env, &self.bootstrap, config, None)
    }

    async fn audit(&self, env: &Env) -> Result<FinalState, ClientError> {
        let mut findings = FinalState::default();
        let leaderless = self.leaderless.lock().clone();
        let mut partitions = self.partitions(env).await?;
        findings.leaderless = partitions.extract_if(.., |one| leaderless.contains(one)).collect();
        let mut consumer =
            Consumer::new(env, &self.bootstrap, operator::config("audit", None), None)?;
        let starts = consumer.beginning_offsets(&partitions).await?;
        let ends = consumer.end_offsets(&partitions).await?;
        for partition in &partitions {
            let bounds = (starts[partition], ends[partition], Vec::new());
            findings.logs.insert(partition.clone(), bounds);
        }
        read_all(consumer, &partitions, &ends, Corrupt::Skip, |partition, record| {
            let (_, end, records) = findings.logs.get_mut(partition).expect("assigned");
            if record.offset < *end {
                records.push(LoggedRecord {
                    partition: partition.clone(),
                    offset: record.offset,
                    id: self.real.identify(partition, stored(record)),
                    key: record.key.as_deref().map(key_text),
                    timestamp: record.timestamp,
                });
            }
        })
        .await?;
        if self.plan.has_transactions() || self.real.have_transactions() {
            let mut consumer = self.committed_reader(env, "audit-stable")?;
            findings.last_stable = consumer.end_offsets(&partitions).await?;
        }
        findings.values = self.latest_values(env, &partitions).await?;
        let planned = self.plan.groups.iter();
        let mut groups: Vec<_> =
            planned.map(|(name, group)| (name.clone(), self.plan.topics_of(group))).collect();
        let further = self.real.extra_groups().into_iter();
        groups.extend(further.filter(|(name, _)| !self.plan.groups.contains_key(name)));
        for (name, topics) in &groups {
            let mut of_group = partitions.clone();
            of_group.retain(|it| topics.iter().any(|topic| topic == it.topic.as_str()));
            let client = operator::config(&format!("audit-{name}"), Some(name));
            let mut consumer = Consumer::new(env, &self.bootstrap, client, None)?;
            let committed = match consumer.committed(&of_group).await {
                // The partition with the group's commits has no leader.
                Err(ClientError::Timeout(_)) if leaderless.iter().any(is_internal) => continue,
                committed => committed?,
            };
            let of_all =
                of_group.into_iter().map(|p| (p.clone(), committed.get(&p).copied().flatten()));
            findings.committed.insert(name.clone(), of_all.collect());
        }
        Ok(findings)
    }
}

/// What a corrupt record does to a read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Corrupt {
    Skip,
    Fail,
}

/// Passes the records of these partitions to `each`, from their beginning until `ends`, and closes the consumer.
async fn read_all(
    mut consumer: Consumer,
    partitions: &[TopicPartition],
    ends: &SortedMap<TopicPartition, Offset>,
    corrupt: Corrupt,
    mut each: impl FnMut(&TopicPartition, &ConsumerRecord),
) -> Result<(), ClientError> {
    consumer.assign(partitions.iter().cloned()).await?;
    consumer.seek_to_beginning(partitions)?;
    while !reached(&mut consumer, ends).await? {
        match consumer.poll(POLL_TIMEOUT).await {
            Err(ClientError::CorruptRecord { partition, offset, .. })
                if corrupt == Corrupt::Skip =>
            {
                consumer.seek(&partition, offset + 1)?;
            }
            polled => polled?.iter().for_each(|(partition, record)| each(partition, record)),
        }
    }
    consumer.close(Duration::ZERO).await;
    Ok(())
}

async fn reached(
    consumer: &mut Consumer,
    ends: &SortedMap<TopicPartition, Offset>,
) -> Result<bool, ClientError> {
    for (partition, end) in ends {
        if consumer.position(partition).await? < *end {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the program that executes admin operations and reads back on request; it never ends.
pub(crate) fn audit_program(
    auditor: Arc<Auditor>,
    operations: mpsc::UnboundedReceiver<super::actors::Operation>,
    machines: &Machines,
    node: &NodeName,
) -> Program {
    let recorder = ClientRecorder::new(machines.clone(), node.clone());
    let operations = Arc::new(tokio::sync::Mutex::new(operations));
    Arc::new(move |env, start| {
        let auditor = Arc::clone(&auditor);
        let operations = Arc::clone(&operations);
        let recorder = recorder.clone();
        Box::pin(async move {
            let mut operations = operations.lock().await;
            if let Some(create_topics) = &auditor.create_topics {
                create_topics(env.clone(), start).await;
            }
            loop {
                let operation = tokio::select! {
                    biased;
                    () = auditor.requested.notified() => None,
                    operation = operations.recv() => operation,
                };
                match operation {
                    Some(operation) => {
                        let Auditor { bootstrap, plan, .. } = &*auditor;
                        operator::execute(&env, bootstrap, &recorder, plan, &operation).await;
                    }
                    None => {
                        let findings = auditor.audit(&env).await.map_err(|e| e.to_string());
                        *auditor.findings.lock() = Some(findings);
                        auditor.done.notify_one();
                    }
                }
            }
        })
    })
}

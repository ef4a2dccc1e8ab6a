//! State shared by all real programs of a trial: the ids of their records, and the settings inferred from their
//! requests.

use retrial_env::Lock;
use std::{sync::Arc, time::Duration};

use kafka_protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, DeleteRecordsRequest, MetadataResponse,
};
use retrial_history::{GroupSetup, ProducerSetup, RecordId, Setup, TopicSetup};
use retrial_plan::EffectKind;
use retrial_protocol::ResponseError;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::identity::{Content, Identities, Stored, Transmission};
use crate::sends::Sender;

/// What the requests of all real programs in a trial have revealed: their records, groups, topics and settings.
#[derive(Debug, Default)]
pub struct Written(Lock<Known>);

/// A machine, a topic, and the content of a record that the machine sent to it.
pub(crate) type MachineContent = (Arc<str>, Arc<str>, Content);

#[derive(Debug, Default)]
struct Known {
    partitions: HashMap<TopicPartition, Identities>,
    /// The number of processes of real programs that have started.
    processes: u64,
    /// True once a real program has used a transactional id.
    has_transactions: bool,
    /// The number of records that each machine has written, over all starts of its program.
    counts: HashMap<Arc<str>, u64>,
    /// The last record of each machine, topic and content, with its sender.
    last_equal: HashMap<MachineContent, (RecordId, Sender)>,
    producers: SortedMap<Arc<str>, ProducerSetup>,
    /// The topics whose records a program has asked to delete, as Kafka Streams does.
    purged: SortedSet<Arc<str>>,
    /// The consumers that read only committed records.
    read_committed: SortedSet<Arc<str>>,
    /// The longest session timeout that a member requested.
    longest_session: Duration,
    /// The longest rebalance timeout that a member requested.
    longest_rebalance: Duration,
    /// The `group.instance.id` of each machine that has one.
    instance_ids: SortedMap<Arc<str>, Arc<str>>,
    /// The groups that the programs of each of the scenario's groups have used.
    used_groups: SortedMap<Arc<str>, SortedSet<Arc<str>>>,
    /// The groups that programs use in addition to the one that the scenario declares.
    extra_groups: SortedMap<Arc<str>, ExtraGroup>,
    /// The topics that programs have created.
    topics: SortedMap<Arc<str>, CreatedTopic>,
    /// Those that they would have created, had they not existed.
    existing_topics: SortedMap<Arc<str>, CreatedTopic>,
    /// The last response to each client's fetches of each partition.
    fetches: HashMap<(Arc<str>, TopicPartition), LastFetch>,
    /// Each machine that has received metadata, with the topics that were reported as unknown.
    unknown_topics: SortedMap<Arc<str>, SortedSet<String>>,
    /// True once a real program has requested the metadata of all topics.
    lists_topics: bool,
    obsolete_request: Option<String>,
    /// The machines that have begun a SASL handshake.
    with_sasl: SortedSet<Arc<str>>,
}

#[derive(Debug, Default)]
struct ExtraGroup {
    members: SortedSet<Arc<str>>,
    topics: SortedSet<Arc<str>>,
}

/// A topic as a program has asked for it.
#[derive(Clone, Debug)]
pub struct CreatedTopic {
    /// `None` if the brokers were to choose, and have not said how many.
    pub partitions: Option<u32>,
    /// `None` if the brokers were to choose.
    pub replication_factor: Option<u32>,
    /// By their names in Kafka.
    pub settings: SortedMap<String, String>,
}

/// The last response to a client's fetches of a partition.
#[derive(Clone, Copy, Debug)]
pub struct LastFetch {
    /// The time since the trial began.
    pub at: Duration,
    /// True if it had records of that partition.
    pub has_records: bool,
}

impl CreatedTopic {
    fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str)
    }

    fn is_compacted(&self) -> bool {
        self.setting("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    }
}

impl ExtraGroup {
    /// Describes the group without its members.
    fn setup(&self) -> GroupSetup {
        GroupSetup {
            topics: self.topics.iter().cloned().collect(),
            members: Vec::new(),
            effect: EffectKind::None,
            effects: Vec::new(),
            program: true,
            has_user_code: true,
            shows_work: false,
            reader: false,
            read_committed: false,
            rebalance_timeout: Duration::ZERO,
            instance_ids: std::iter::empty().collect(),
            matches_once: false,
            is_eager: false,
            delivery_limit: None,
        }
    }
}

impl Written {
    /// Returns the identity of a machine's next record.
    pub(crate) fn next_record_id(&self, machine: &Arc<str>) -> RecordId {
        let mut known = self.0.lock();
        let count = known.counts.entry(Arc::clone(machine)).or_default();
        let number = *count;
        *count += 1;
        RecordId { producer: Arc::clone(machine), number, attempt: 1 }
    }

    /// Returns the last record with this content that any process of the machine has sent, and its sender.
    pub(crate) fn last_equal(&self, content: &MachineContent) -> Option<(RecordId, Sender)> {
        self.0.lock().last_equal.get(content).cloned()
    }

    pub(crate) fn record_content(&self, content: MachineContent, id: RecordId, sender: Sender) {
        self.0.lock().last_equal.insert(content, (id, sender));
    }

    /// Records a producer's settings. It counts as writing tombstones if it has never sent a value.
    pub(crate) fn record_producer(&self, machine: &Arc<str>, mut setup: ProducerSetup) {
        let mut known = self.0.lock();
        let before = known.producers.get(machine);
        setup.tombstones &= before.is_none_or(|before| before.tombstones);
        known.producers.insert(Arc::clone(machine), setup);
    }

    pub(crate) fn record_read_committed(&self, machine: &Arc<str>) {
        self.0.lock().read_committed.insert(Arc::clone(machine));
    }

    pub(crate) fn record_member(&self, node: &Arc<str>, session: Duration, instance: Option<&str>) {
        let mut known = self.0.lock();
        known.longest_session = known.longest_session.max(session);
        known.instance_ids.extend(instance.map(|id| (Arc::clone(node), id.into())));
    }

    pub(crate) fn record_rebalance_timeout(&self, millis: i32) {
        let timeout = Duration::from_millis(u64::try_from(millis).unwrap_or(0));
        let mut known = self.0.lock();
        known.longest_rebalance = known.longest_rebalance.max(timeout);
    }

    /// Returns the longest rebalance timeout that a real program requested. Most clients send `max.poll.interval.ms`.
    pub fn longest_rebalance_timeout(&self) -> Duration {
        self.0.lock().longest_rebalance
    }

    /// Returns the longest session timeout that a real program requested, which is how long its death may go unnoticed.
    pub fn longest_session(&self) -> Duration {
        self.0.lock().longest_session
    }

    pub(crate) fn record_group(&self, expected: &Arc<str>, used: &Arc<str>) {
        let mut known = self.0.lock();
        let groups = known.used_groups.entry(Arc::clone(expected)).or_default();
        groups.insert(Arc::clone(used));
    }

    /// Returns the group that the programs have used instead of the scenario's `group`, if they have never used that
    /// one.
    pub fn used_instead_of(&self, group: &str) -> Option<Arc<str>> {
        let known = self.0.lock();
        let used = known.used_groups.get(group).filter(|used| !used.contains(group))?;
        used.first().cloned()
    }

    pub(crate) fn record_metadata(&self, machine: &Arc<str>, response: &MetadataResponse) {
        let code = ResponseError::UnknownTopicOrPartition.code();
        let unknown = response.topics.iter().filter(|topic| topic.error_code == code);
        let names = unknown.filter_map(|topic| Some(topic.name.as_ref()?.to_string()));
        let mut known = self.0.lock();
        known.unknown_topics.entry(Arc::clone(machine)).or_default().extend(names);
    }

    /// True if the machine has received metadata, which every client needs for its work.
    pub fn has_metadata(&self, machine: &str) -> bool {
        self.0.lock().unknown_topics.contains_key(machine)
    }

    /// Returns the topics that did not exist when the machine requested their metadata.
    pub fn unknown_topics(&self, machine: &str) -> Vec<String> {
        self.0.lock().unknown_topics.get(machine).into_iter().flatten().cloned().collect()
    }

    pub(crate) fn record_obsolete(&self, request: String) {
        self.0.lock().obsolete_request.get_or_insert(request);
    }

    /// Returns the first request of a real program whose version Kafka 4 has removed, such as `Fetch v0`.
    pub fn obsolete_request(&self) -> Option<String> {
        self.0.lock().obsolete_request.clone()
    }

    pub(crate) fn record_listing(&self) {
        self.0.lock().lists_topics = true;
    }

    /// True if a program has requested the metadata of all topics. It may then miss one without ever naming it.
    pub fn lists_topics(&self) -> bool {
        self.0.lock().lists_topics
    }

    pub(crate) fn record_sasl(&self, machine: &Arc<str>) {
        self.0.lock().with_sasl.insert(Arc::clone(machine));
    }

    /// True if the machine has begun a SASL handshake with a broker.
    pub fn uses_sasl(&self, machine: &str) -> bool {
        self.0.lock().with_sasl.contains(machine)
    }

    pub(crate) fn record_extra_group<'a>(
        &self,
        group: &Arc<str>,
        member: &Arc<str>,
        topics: impl Iterator<Item = &'a Arc<str>>,
    ) {
        let mut known = self.0.lock();
        let group = known.extra_groups.entry(Arc::clone(group)).or_default();
        group.members.insert(Arc::clone(member));
        group.topics.extend(topics.cloned());
    }

    /// Returns the groups that programs use in addition to the declared one, each with its topics.
    pub fn extra_groups(&self) -> Vec<(String, Vec<String>)> {
        let known = self.0.lock();
        let groups = known.extra_groups.iter().map(|(name, group)| {
            (name.to_string(), group.topics.iter().map(ToString::to_string).collect())
        });
        groups.collect()
    }

    pub(crate) fn record_topics(
        &self,
        request: &CreateTopicsRequest,
        response: &CreateTopicsResponse,
    ) {
        let mut known = self.0.lock();
        for result in response.topics.iter().filter(|_| !request.validate_only) {
            let Some(topic) = request.topics.iter().find(|topic| topic.name == result.name) else {
                continue;
            };
            let settings = topic.configs.iter().filter_map(|setting| {
                Some((setting.name.to_string(), setting.value.as_ref()?.to_string()))
            });
            let positive = |number: i32| u32::try_from(number).ok().filter(|number| *number > 0);
            let assigned = topic.assignments.len() as i32;
            let created = CreatedTopic {
                partitions: positive(topic.num_partitions.max(result.num_partitions).max(assigned)),
                replication_factor: positive(topic.replication_factor.into()),
                settings: settings.collect(),
            };
            let topics = match result.error_code {
                0 => &mut known.topics,
                code if code == ResponseError::TopicAlreadyExists.code() => {
                    &mut known.existing_topics
                }
                _ => continue,
            };
            topics.insert(topic.name.as_str().into(), created);
        }
    }

    /// Returns the topics that programs have created, or would have created had they not existed.
    pub fn created_topics(&self) -> SortedMap<Arc<str>, CreatedTopic> {
        let known = self.0.lock();
        let mut all = known.existing_topics.clone();
        all.extend(known.topics.clone());
        all
    }

    pub(crate) fn record_fetch(
        &self,
        client: &Arc<str>,
        partition: &TopicPartition,
        last: LastFetch,
    ) {
        self.0.lock().fetches.insert((Arc::clone(client), partition.clone()), last);
    }

    /// Returns the last response to the fetches of a partition by a real consumer.
    pub fn last_fetch(&self, client: &Arc<str>, partition: &TopicPartition) -> Option<LastFetch> {
        self.0.lock().fetches.get(&(Arc::clone(client), partition.clone())).copied()
    }

    pub(crate) fn record_purge(&self, request: &DeleteRecordsRequest) {
        self.0.lock().purged.extend(request.topics.iter().map(|topic| topic.name.as_str().into()));
    }

    /// True if a program has created this topic as a compacted one.
    pub fn is_compacted(&self, topic: &str) -> bool {
        self.0.lock().topics.get(topic).is_some_and(CreatedTopic::is_compacted)
    }

    /// Adds the settings inferred from requests to those of the plan.
    pub fn describe(&self, setup: &mut Setup) {
        let known = self.0.lock();
        setup.longest_poll_interval = known.longest_rebalance;
        let timeouts = [
            ("session.timeout.ms", known.longest_session),
            ("max.poll.interval.ms", known.longest_rebalance),
        ];
        let seen = timeouts.into_iter().filter(|(_, time)| !time.is_zero());
        setup.seen_settings.extend(seen.map(|(name, time)| (name, time.as_millis().to_string())));
        for (machine, producer) in &known.producers {
            setup.producers.insert(Arc::clone(machine), producer.clone());
        }
        for (name, topic) in &known.topics {
            let min_insync_replicas =
                topic.setting("min.insync.replicas").and_then(|count| count.parse().ok());
            let mut retention = setup.retention.with(|name| topic.setting(name));
            // Retention goes by timestamps, which the program chooses.
            retention.records = Duration::ZERO;
            setup.topics.entry(Arc::clone(name)).or_insert(TopicSetup {
                partitions: topic.partitions.unwrap_or(1),
                min_insync_replicas: min_insync_replicas.unwrap_or(setup.min_insync_replicas),
                compacted: topic.is_compacted(),
                syncs_each_append: false,
                retention,
                has_chosen_timestamps: false,
            });
        }
        for name in &known.purged {
            let topic = setup.topics.get_mut(name);
            topic.map_or(&mut setup.retention, |topic| &mut topic.retention).records =
                Duration::ZERO;
        }
        for (name, further) in &known.extra_groups {
            let group = setup.groups.entry(Arc::clone(name)).or_insert_with(|| further.setup());
            if further.members.iter().all(|member| group.members.contains(member)) {
                continue;
            }
            group.members.extend(further.members.iter().cloned());
            // These members have no declared effects.
            group.shows_work = false;
        }
        for group in setup.groups.values_mut() {
            for member in &group.members {
                group.read_committed |= known.read_committed.contains(member);
                if let Some(id) = known.instance_ids.get(member) {
                    group.instance_ids.insert(Arc::clone(member), Arc::clone(id));
                }
            }
        }
    }

    /// Records the start of a process, and returns its number.
    pub(crate) fn record_process(&self) -> u64 {
        let mut known = self.0.lock();
        known.processes += 1;
        known.processes
    }

    pub(crate) fn record_transactions(&self) {
        self.0.lock().has_transactions = true;
    }

    /// True if a real program has used a transactional id.
    pub fn has_transactions(&self) -> bool {
        self.0.lock().has_transactions
    }

    /// True if this real consumer has fetched with `isolation.level=read_committed`.
    pub fn reads_committed(&self, node: &str) -> bool {
        self.0.lock().read_committed.contains(node)
    }

    pub(crate) fn on_send(&self, partition: &TopicPartition, transmission: Transmission) {
        self.0.lock().partitions.entry(partition.clone()).or_default().on_send(transmission);
    }

    pub(crate) fn on_acknowledgement(
        &self,
        partition: &TopicPartition,
        sent: &Transmission,
        at: Offset,
    ) {
        self.0.lock().partitions.entry(partition.clone()).or_default().on_acknowledgement(sent, at);
    }

    /// Returns the identity of a record that was read from a log, whether a real or a simulated client wrote it.
    pub fn identify(&self, partition: &TopicPartition, record: Stored<'_>) -> Option<RecordId> {
        let mut known = self.0.lock();
        if known.processes == 0 {
            return record.header();
        }
        known.partitions.entry(partition.clone()).or_default().identify(record)
    }
}

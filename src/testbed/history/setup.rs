//! Describes a trial to checkers: who took part, and with which settings.

use std::{sync::Arc, time::Duration};

use indexmap::IndexMap;
use retrial_plan::EffectKind;
use retrial_types::Offset;

/// All that checkers know of a trial besides its events.
#[derive(Clone, PartialEq, Debug, Default)]
#[allow(missing_docs)]
pub struct Setup {
    pub topics: IndexMap<Arc<str>, TopicSetup>,
    pub producers: IndexMap<Arc<str>, ProducerSetup>,
    pub groups: IndexMap<Arc<str>, GroupSetup>,
    /// True if the network drops packets all the time.
    pub loses_packets: bool,
    /// True if the brokers are those of Apache Kafka. The history then has what they write and send, and not all of their
    /// state.
    pub apache_kafka: bool,
    /// How long a coordinator may rightly keep a simulated member that is gone.
    pub longest_session: Duration,
    /// True if leaders do not ask whether a batch is part of an open transaction (KIP-890).
    pub skips_verification: bool,
    /// How long a leader keeps what it knows of an idle producer.
    pub producer_id_expiration: Duration,
    /// The producers that are real programs.
    pub programs: Vec<Arc<str>>,
    /// Names of the historical behaviours that were switched on.
    pub behaviours: Vec<Arc<str>>,
    /// Machines that vote in the metadata quorum.
    pub voters: Vec<Arc<str>>,
    /// `min.insync.replicas` of topics that the plan does not name.
    pub min_insync_replicas: u32,
}

/// A topic of the plan, with the settings that decide which records must stay.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct TopicSetup {
    pub partitions: u32,
    pub min_insync_replicas: u32,
    /// True if compaction removes records whose key a later record has.
    pub compacted: bool,
    /// True if `flush.messages` is 1 all the time.
    pub syncs_each_append: bool,
    /// How long compaction keeps a tombstone; `None` if a step may change that.
    pub tombstones_stay: Option<Duration>,
    /// How long retention must keep a record; `None` if it may go earlier, or nothing deletes it.
    pub retention: Option<Duration>,
    /// The highest offset before which an operator deletes records; `None` if records may also go in other ways.
    pub deleted_before: Option<Offset>,
}

/// A producer, with the settings that decide what it is promised.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct ProducerSetup {
    pub topic: Arc<str>,
    pub idempotent: bool,
    /// `0`, `1` or `all`, as Kafka writes them.
    pub acks: Arc<str>,
    /// True if its records have no value.
    pub tombstones: bool,
}

/// A consumer group, or a reader without membership (its own "group" for the ledgers).
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct GroupSetup {
    pub topics: Vec<Arc<str>>,
    pub members: Vec<Arc<str>>,
    /// The effect that the application leaves in the sink, if any.
    pub effect: EffectKind,
    /// The effects by which a real program shows its work, in the order of the scenario; empty for simulated members.
    pub effects: Vec<EffectSetup>,
    /// True if its members are real programs.
    pub program: bool,
    /// False for a real program that the scenario gives no `effect`: the history does not show on which records it has worked.
    pub shows_work: bool,
    /// True if it uses `assign()` instead of `subscribe()`.
    pub reader: bool,
    /// True if its consumers get only committed records: `isolation.level=read_committed`.
    pub read_committed: bool,
    /// The steps in which an operator takes offsets from the group without a commit, by their index in the plan.
    pub deleted_by: Vec<usize>,
    /// The steps that start a member with other settings, by their index in the plan.
    pub reconfigured_by: Vec<usize>,
    /// The `group.instance.id` of each member that has one.
    pub instance_ids: IndexMap<Arc<str>, Arc<str>>,
    /// True if its members look for the topics of a regular expression only when they start.
    pub matches_once: bool,
    /// True if each generation of the classic protocol assigns all partitions: its members give them up before they join.
    pub is_eager: bool,
    /// `share.delivery.count.limit`, if it is a share group.
    pub delivery_limit: Option<i16>,
}

/// One of the effects of a real program.
#[derive(Clone, PartialEq, Debug)]
pub struct EffectSetup {
    /// How the scenario describes it: `line "charged {record}"`.
    pub name: Arc<str>,
    /// True if it completes a record in place of all required effects, as a dead-letter topic does.
    pub is_alternative: bool,
    /// True if it is a printed line, which a kill can hide while it is in the program's buffer.
    pub is_printed: bool,
}

//! Describes a trial to checkers: who took part, and with which settings.

use std::{sync::Arc, time::Duration};

use indexmap::IndexMap;
use retrial_plan::{Action, EffectKind};
use retrial_types::events::GroupChange;

use crate::event::EventKind;

/// Everything that checkers know about a trial besides its events.
#[derive(Clone, PartialEq, Debug, Default)]
#[allow(missing_docs)]
pub struct Setup {
    pub topics: IndexMap<Arc<str>, TopicSetup>,
    pub producers: IndexMap<Arc<str>, ProducerSetup>,
    pub groups: IndexMap<Arc<str>, GroupSetup>,
    /// The groups that a plan lists under `additional-groups`, each with the group that lists it.
    pub main_groups: IndexMap<Arc<str>, Arc<str>>,
    /// True if the network has a constant packet loss rate.
    pub loses_packets: bool,
    /// True if the brokers are Apache Kafka's. The history then contains only what they write and send, not their
    /// internal state.
    pub apache_kafka: bool,
    /// The longest session timeout of a simulated member: how long a coordinator may keep a dead one.
    pub longest_session: Duration,
    /// The longest `max.poll.interval.ms` that a real member has sent; zero without one.
    pub longest_poll_interval: Duration,
    /// True if leaders do not verify that a batch belongs to an ongoing transaction (KIP-890).
    pub skips_verification: bool,
    /// How long a leader keeps the state of an idle producer (`producer.id.expiration.ms`).
    pub producer_id_expiration: Duration,
    /// The producer that each of these follows.
    pub follows: IndexMap<Arc<str>, Arc<str>>,
    /// The producers that are real programs.
    pub programs: Vec<Arc<str>>,
    /// The hops of each caller's requests, and of each input's items. Its effects come last.
    pub callers: IndexMap<Arc<str>, Vec<EffectSetup>>,
    /// The contracts of groups and callers. Each output that an input may owe is one of the effects or hops.
    pub contracts: IndexMap<Arc<str>, Arc<crate::ContractSetup>>,
    /// The inputs that are declared in printed lines, each with the machines that print them.
    pub printed_inputs: IndexMap<Arc<str>, Vec<Arc<str>>>,
    /// The action of each step of the plan. A `Step` event has the index of one that fired.
    pub actions: Vec<Action>,
    /// The machines that run real servers.
    pub servers: Vec<Arc<str>>,
    /// The names of the historical bugs that are enabled.
    pub historical_bugs: Vec<Arc<str>>,
    /// Machines that vote in the metadata quorum.
    pub voters: Vec<Arc<str>>,
    /// `min.insync.replicas` of topics that the plan does not name.
    pub min_insync_replicas: u32,
    /// The retention of those topics.
    pub retention: Retention,
    /// Settings of real clients that their requests show, and that no other field has. They are only for reports.
    pub seen_settings: Vec<(&'static str, String)>,
}

impl Setup {
    /// Returns the group whose contract an additional group shares, and any other name unchanged.
    pub fn main_group<'s>(&'s self, name: &'s str) -> &'s str {
        self.main_groups.get(name).map_or(name, |main| main)
    }

    /// Returns a group, followed by its additional groups.
    pub fn with_additional<'s>(&'s self, group: &'s str) -> impl Iterator<Item = &'s str> + Clone {
        let additional = self.main_groups.iter().filter(move |(_, main)| ***main == *group);
        std::iter::once(group).chain(additional.map(|(name, _)| &**name))
    }

    /// Renames the clients in a coordinator's event about an additional group from `MACHINE`, which is all that a coordinator
    /// knows, to `MACHINE+GROUP`.
    pub(crate) fn name_members(&self, kind: &mut EventKind) {
        use GroupChange::*;
        let EventKind::Group { group, change } = kind else { return };
        let Some(main) = self.main_groups.get(group) else { return };
        let rename = |client: &mut Arc<str>| {
            if let Some(index) =
                self.groups[main].members.iter().position(|member| member == client)
            {
                *client = Arc::clone(&self.groups[&*group].members[index]);
            }
        };
        if let Reconciling { revoking, .. } = change {
            revoking.iter_mut().for_each(|(_, client)| rename(client));
        }
        match change {
            MemberJoined { client, .. }
            | MemberLeft { client, .. }
            | OffsetsCommitted { client, .. }
            | OffsetsPending { client, .. }
            | CommitRejected { client, .. } => rename(client),
            Loaded { members, .. } | GenerationFormed { members, .. } => {
                members.iter_mut().for_each(rename)
            }
            Generation { members, owners, .. } | Reconciling { members, owners, .. } => {
                owners.iter_mut().map(|(_, client)| client).chain(members).for_each(rename);
            }
            _ => {}
        }
    }

    /// Returns the first of a group and its additional groups that has this topic.
    pub fn group_reading<'s>(&'s self, group: &'s str, topic: &Arc<str>) -> Option<&'s str> {
        self.with_additional(group)
            .find(|name| self.groups.get(*name).is_some_and(|group| group.topics.contains(topic)))
    }

    /// Returns the effects of a group, or the hops of a caller or an input.
    pub fn effects_of(&self, of: &str) -> &[EffectSetup] {
        self.groups
            .get(of)
            .map(|it| &it.effects)
            .or(self.callers.get(of))
            .map_or(&[], Vec::as_slice)
    }

    /// Returns the names of the outputs by which a group, a caller or an input is judged.
    pub fn judged_outputs(&self, of: &str) -> Vec<&str> {
        let effects = self.effects_of(of).iter();
        let effects = effects.filter(|it| !it.is_via && !it.is_alternative && !it.is_covered);
        let outputs =
            self.contracts.get(self.main_group(of)).into_iter().flat_map(|it| &it.outputs);
        let outputs = outputs.filter(|it| matches!(it.treatment, crate::Treatment::Judged { .. }));
        let names = effects.map(|it| &*it.name).chain(outputs.map(|it| &*it.name));
        names.collect::<indexmap::IndexSet<_>>().into_iter().collect()
    }
}

/// A topic of the plan, with the settings that determine which records must be retained.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct TopicSetup {
    pub partitions: u32,
    pub min_insync_replicas: u32,
    /// True if the topic is compacted.
    pub compacted: bool,
    /// True if `flush.messages` is 1 throughout the trial.
    pub syncs_each_append: bool,
    /// Its retention when it is created.
    pub retention: Retention,
    /// True if a producer chooses the timestamps of its records, so that they may be old when they are appended.
    pub has_chosen_timestamps: bool,
}

/// For how long a topic keeps its records at least.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    /// `retention.ms`. It is zero if the time since a record's send does not decide on its deletion.
    pub records: Duration,
    /// `delete.retention.ms`, which applies to transaction markers too.
    pub tombstones: Duration,
}

impl Retention {
    /// Applies a topic's own settings. `setting` returns the value for a name.
    pub fn with<'s>(self, setting: impl Fn(&str) -> Option<&'s str>) -> Self {
        let number = |name| setting(name).and_then(|value| value.trim().parse::<i64>().ok());
        let duration = |ms| u64::try_from(ms).map_or(Duration::MAX, Duration::from_millis);
        let records = match number("retention.bytes") {
            Some(0..) => Duration::ZERO,
            _ => number("retention.ms").map_or(self.records, duration),
        };
        let tombstones = number("delete.retention.ms").map_or(self.tombstones, duration);
        Retention { records, tombstones }
    }

    /// Returns what both guarantee.
    pub fn min(self, other: Self) -> Self {
        let records = self.records.min(other.records);
        Retention { records, tombstones: self.tombstones.min(other.tombstones) }
    }
}

/// A producer, with the settings that determine its guarantees.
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

/// A consumer group, or a standalone reader, which checkers treat as a group of one.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct GroupSetup {
    pub topics: Vec<Arc<str>>,
    pub members: Vec<Arc<str>>,
    /// The effect that the application leaves in the sink, if any.
    pub effect: EffectKind,
    /// The effects that are declared for a real program or for the code of a library test, in order.
    pub effects: Vec<EffectSetup>,
    /// True if its members are real programs.
    pub program: bool,
    /// True if its members are real programs or run the code of a library test, and so decide for themselves what to skip.
    pub has_user_code: bool,
    /// False for a real program with neither an `effect` nor a contract: the history does not show which records it
    /// processed.
    pub shows_work: bool,
    /// True if it uses `assign()` instead of `subscribe()`.
    pub reader: bool,
    /// True if its consumers get only committed records: `isolation.level=read_committed`.
    pub read_committed: bool,
    /// The shortest `max.poll.interval.ms` of its simulated members, for which a rebalance waits at least.
    pub rebalance_timeout: Duration,
    /// The `group.instance.id` of each member that has one.
    pub instance_ids: IndexMap<Arc<str>, Arc<str>>,
    /// True if its members resolve a pattern subscription only when they start.
    pub matches_once: bool,
    /// True if it uses eager rebalancing: members revoke all their partitions before they rejoin.
    pub is_eager: bool,
    /// `share.delivery.count.limit`, if it is a share group.
    pub delivery_limit: Option<i16>,
}

/// One of the effects of a real program.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct EffectSetup {
    /// How the scenario describes it: `line "charged {record}"`.
    pub name: Arc<str>,
    /// True if it completes a record in place of all required effects, as a dead-letter topic does.
    pub is_alternative: bool,
    /// True if it is a printed line, which may be lost in the program's output buffer when it is killed.
    pub is_printed: bool,
    /// True if it is only on the way of a request, and not required.
    pub is_via: bool,
    /// True if it is hand-written, and describes outputs that the contract requires under their own names.
    pub is_covered: bool,
}

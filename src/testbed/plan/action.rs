//! The actions of steps.

use std::{fmt, str::FromStr};

use retrial_types::TopicPartition;
use schemars::JsonSchema;
use serde::de::{SeqAccess, value::SeqAccessDeserializer};
use serde::{Deserialize, Serialize, Serializer};

use crate::named;

use super::settings::{consumer_settings, settings, topic_settings};
use super::written::{Written, written};
use super::{ConfigMap, SeekTo, Span, Step};

/// A machine, by its name (`b1`, `c1`, `shop`, `billing/2`) or by the role that it has when the step fires.
///
/// A step does not fire if no machine has the role when the step is due, for example if a partition has no leader.
/// Steps that wait for it do not fire either. As with every step that does not fire, a scenario's trial then fails.
/// Drawn plans ignore this, because their faults may miss.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs)]
pub enum NodeRef {
    Name(String),
    /// Leader of a partition: `leader:orders-0`.
    Leader(TopicPartition),
    /// The broker that coordinates a group, or the transactions of a producer or member: `coordinator:billing`.
    Coordinator(String),
    /// The active controller: `controller`.
    Controller,
    /// The first follower of a partition in the order of its replicas: `follower:orders-0`.
    Follower(TopicPartition),
    /// All followers of a partition, in sync or not: `followers:orders-0`.
    Followers(TopicPartition),
    /// All in-sync replicas of a partition, the leader first: `isr:orders-0`.
    Isr(TopicPartition),
    /// The first controller that is not active: `standby`.
    Standby,
    /// All controllers: `voters`.
    Voters,
    /// The machines on which an earlier step acted: `step:kill`.
    Step(String),
}

impl NodeRef {
    /// True if several machines can have the role at once.
    pub fn may_be_many(&self) -> bool {
        matches!(self, NodeRef::Followers(_) | NodeRef::Isr(_) | NodeRef::Voters | NodeRef::Step(_))
    }
}

impl fmt::Display for NodeRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeRef::Name(name) => f.write_str(name),
            NodeRef::Leader(partition) => write!(f, "leader:{partition}"),
            NodeRef::Follower(partition) => write!(f, "follower:{partition}"),
            NodeRef::Followers(partition) => write!(f, "followers:{partition}"),
            NodeRef::Isr(partition) => write!(f, "isr:{partition}"),
            NodeRef::Coordinator(group) => write!(f, "coordinator:{group}"),
            NodeRef::Controller => f.write_str("controller"),
            NodeRef::Standby => f.write_str("standby"),
            NodeRef::Voters => f.write_str("voters"),
            NodeRef::Step(step) => write!(f, "step:{step}"),
        }
    }
}

/// The roles that need a partition, a group or a step: `leader:orders-0`.
const ROLES: [&str; 6] = ["leader", "follower", "followers", "isr", "coordinator", "step"];

fn partition(text: &str) -> Result<TopicPartition, String> {
    TopicPartition::try_from(text.to_owned())
        .map_err(|_| format!("`{text}` is not a partition, like orders-0"))
}

impl FromStr for NodeRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "controller" => return Ok(NodeRef::Controller),
            "standby" => return Ok(NodeRef::Standby),
            "voters" => return Ok(NodeRef::Voters),
            _ => {}
        }
        let Some((role, of)) = text.split_once(':') else {
            return Ok(NodeRef::Name(text.to_owned()));
        };
        Ok(match role {
            "leader" => NodeRef::Leader(partition(of)?),
            "follower" => NodeRef::Follower(partition(of)?),
            "followers" => NodeRef::Followers(partition(of)?),
            "isr" => NodeRef::Isr(partition(of)?),
            "coordinator" => NodeRef::Coordinator(of.to_owned()),
            "step" => NodeRef::Step(of.to_owned()),
            _ => return Err(format!("unknown role `{role}`: known are {}", ROLES.join(", "))),
        })
    }
}

impl Written for NodeRef {
    const EXPECTED: &'static str = "a machine in quotes, like \"b1\" or \"leader:orders-0\"";

    fn from_text(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

written!(NodeRef as text);

/// A link between two machines, one way or both ways: `b1 -> b2`, `b1 <-> b2`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Link {
    pub from: NodeRef,
    pub to: NodeRef,
    pub both_ways: bool,
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arrow = if self.both_ways { "<->" } else { "->" };
        write!(f, "{} {arrow} {}", self.from, self.to)
    }
}

impl Written for Link {
    const EXPECTED: &'static str = "a link in quotes, like \"b1 -> b2\" or \"shop <-> b1\"";

    fn from_text(text: &str) -> Result<Self, String> {
        let (from, to, both_ways) = match (text.split_once("<->"), text.split_once("->")) {
            (Some((from, to)), _) => (from, to, true),
            (None, Some((from, to))) => (from, to, false),
            (None, None) => {
                return Err(format!("`{text}` is not a link, like \"b1 -> b2\" or \"b1 <-> b2\""));
            }
        };
        Ok(Link { from: from.trim().parse()?, to: to.trim().parse()?, both_ways })
    }
}

written!(Link as text);

/// `links = ["b1 <-> b2"]`, `links = "all"`, or all links of a machine: `node = "b1"`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Links {
    Some(Vec<Link>),
    Of(NodeRef),
    All,
}

impl Written for Links {
    const EXPECTED: &'static str = "a list of links, \"all\", or a machine";

    fn from_text(text: &str) -> Result<Self, String> {
        Ok(match text {
            "all" => Links::All,
            link if link.contains("->") => Links::Some(vec![Link::from_text(link)?]),
            node => Links::Of(node.parse()?),
        })
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        Deserialize::deserialize(SeqAccessDeserializer::new(list)).map(Links::Some)
    }
}

written!(Links, schemars::json_schema!({ "type": ["string", "array"] }));

impl fmt::Display for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Links::Some(links) => {
                f.write_str(&links.iter().map(Link::to_string).collect::<Vec<_>>().join(", "))
            }
            Links::Of(node) => write!(f, "all links of {node}"),
            Links::All => f.write_str("all links"),
        }
    }
}

impl Serialize for Links {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Links::Some(links) => links.serialize(serializer),
            Links::Of(node) => node.serialize(serializer),
            Links::All => serializer.serialize_str("all"),
        }
    }
}

/// Milliseconds to move a clock by: `"2s"`, or `"-2s"` to move it back.
mod shift {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    use crate::Span;

    pub(super) fn serialize<S: Serializer>(by: &i64, serializer: S) -> Result<S::Ok, S::Error> {
        let sign = if *by < 0 { "-" } else { "" };
        serializer.collect_str(&format_args!("{sign}{}", Span::from_millis(by.unsigned_abs())))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
        let text = String::deserialize(deserializer)?;
        let (sign, length) = text.strip_prefix('-').map_or((1, text.as_str()), |back| (-1, back));
        let length: Span = length.parse().map_err(D::Error::custom)?;
        let millis = i64::try_from(length.0.as_millis());
        millis.map(|millis| sign * millis).map_err(|_| D::Error::custom("too long"))
    }
}

/// A fault, the end of one, or an action of an application or an operator. A fault with `lasts` ends by itself.
///
/// The comments are the documentation of scenario files. A key is described where it first occurs.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, rename_all_fields = "kebab-case")]
#[allow(missing_docs)]
pub enum Action {
    /// Kills the process. The machine's page cache survives, so all written data is there after a restart.
    Crash {
        /// A machine or client (b1, billing/2), or a role that one has when the step fires: leader:orders-0,
        /// follower:orders-0, followers:orders-0, isr:orders-0, coordinator:billing, controller, standby, voters. step:ID
        /// stands for the machines of an earlier step.
        node: NodeRef,
    },
    /// Cuts the machine's power. Each unsynced page may survive, be lost, or be partly written.
    PowerLoss { node: NodeRef },
    /// Starts the machine's program again.
    Restart { node: NodeRef },
    /// Pauses the whole process with its timers, for the time in `for` or until `resume`.
    Pause {
        node: NodeRef,
        /// How long it lasts.
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Ends a pause.
    Resume { node: NodeRef },
    /// A member's handler hangs for the time in `for`. The client's own tasks, such as heartbeats, go on.
    Stall {
        node: NodeRef,
        #[serde(rename = "for")]
        lasts: Span,
    },
    /// A member's handler fails on its current record. `app.on-error` says how the loop reacts.
    Throw { node: NodeRef },
    /// A reader calls seek() for all of its partitions, before its next poll.
    Seek {
        node: NodeRef,
        /// The new position or committed offset: "beginning", "end", an offset, or a time of the trial like "90s".
        to: SeekTo,
    },
    /// Starts a producer, a group, one member or a reader. `node` names it.
    Start {
        /// A producer, a group, a member or a reader.
        #[serde(rename = "node", alias = "actor")]
        actor: String,
    },
    /// Closes a client, or shuts a broker or controller down cleanly. Other brokers first become the leaders of its
    /// partitions.
    Stop {
        #[serde(alias = "actor")]
        node: NodeRef,
    },
    /// Closes a member and starts it again, as a rolling deployment does. `config` is laid over the member's settings in
    /// the file. If it has `group.protocol`, the file's settings of the other protocol are left out.
    Deploy {
        node: NodeRef,
        /// Settings that a step changes.
        #[serde(
            default,
            deserialize_with = "settings",
            skip_serializing_if = "ConfigMap::is_empty"
        )]
        #[schemars(schema_with = "consumer_settings")]
        config: ConfigMap,
    },
    /// The links lose all packets, for the time in `for` or until `heal`. Neither end gets an error.
    NetworkPartition {
        /// Links such as "b1 <-> b2" or "b1 -> b2", or "all". `node` stands for all links of a machine.
        #[serde(alias = "node")]
        links: Links,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Packets wait on the links and arrive when the hold ends.
    Hold {
        #[serde(alias = "node")]
        links: Links,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Packets arrive later, by the time in `by`.
    Delay {
        #[serde(alias = "node")]
        links: Links,
        /// The additional time.
        by: Span,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// The links lose each packet with this `probability`. TCP sends them again later.
    LosePackets {
        #[serde(alias = "node")]
        links: Links,
        /// The share of packets that is lost, from 0 to 1.
        probability: f64,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// The links carry at most `bytes-per-second`.
    Throttle {
        #[serde(alias = "node")]
        links: Links,
        /// The bandwidth of the links.
        bytes_per_second: u64,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Breaks the open connections over the links. Both ends get an error.
    Reset {
        #[serde(alias = "node")]
        links: Links,
    },
    /// The network forgets the open connections over the links, as a NAT or a load balancer does: their packets are
    /// lost for good, and neither end gets an error. New connections work.
    ForgetConnections {
        #[serde(alias = "node")]
        links: Links,
    },
    /// Ends every fault of the links. Forgotten connections stay lost.
    Heal {
        #[serde(alias = "node")]
        links: Links,
    },
    /// Syncs take longer, by the time in `by`.
    SlowDisk {
        node: NodeRef,
        by: Span,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// The disk has no space left.
    FullDisk {
        node: NodeRef,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Syncs report success, but write nothing to the disk.
    LyingDisk {
        node: NodeRef,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Writes and syncs fail with an I/O error.
    FailingDisk {
        node: NodeRef,
        #[serde(rename = "for")]
        lasts: Option<Span>,
    },
    /// Changes bytes of a partition's log on the disk, in the batch that holds the record at `offset`.
    DamageLog {
        node: NodeRef,
        /// The partition on which the step acts: orders-0.
        #[schemars(with = "String")]
        partition: TopicPartition,
        /// The offset of a record in the damaged batch.
        offset: i64,
        /// The kind of damage.
        #[serde(default)]
        damage: Damage,
    },
    /// Deletes everything on the disk. The machine must be down.
    WipeDisk { node: NodeRef },
    /// Ends every fault of the disk.
    HealDisk { node: NodeRef },
    /// Moves the machine's wall clock by the time in `by`. `-2s` moves it back.
    Skew {
        node: NodeRef,
        /// The time to move the clock by: "-2s" moves it back.
        #[serde(rename = "by", with = "shift")]
        #[schemars(with = "String")]
        by_ms: i64,
    },
    /// An operator creates a topic.
    CreateTopic {
        /// The topic that an operator changes.
        topic: String,
        /// The number of partitions that the topic then has.
        #[serde(default = "one_partition")]
        partitions: u32,
        /// Copies of each partition of a new topic. Without it, `default.replication.factor` applies.
        replication_factor: Option<u32>,
    },
    /// An operator deletes a topic.
    DeleteTopic { topic: String },
    /// An operator adds partitions to a topic. `partitions` is the new total.
    AddPartitions { topic: String, partitions: u32 },
    /// An operator moves a partition to other `replicas`, the preferred leader first.
    Reassign {
        #[schemars(with = "String")]
        partition: TopicPartition,
        /// The brokers to which the partition moves.
        replicas: Vec<String>,
    },
    /// An operator cancels the reassignment of a partition.
    CancelReassignment {
        #[schemars(with = "String")]
        partition: TopicPartition,
    },
    /// An operator asks for a preferred or an unclean `election`, for one partition or for all.
    Elect {
        #[schemars(with = "Option<String>")]
        partition: Option<TopicPartition>,
        /// The kind of election.
        #[serde(default)]
        election: ElectionType,
    },
    /// An operator sets topic settings while the cluster runs.
    AlterConfig {
        topic: String,
        /// Settings that an operator changes.
        #[serde(deserialize_with = "settings")]
        #[schemars(schema_with = "topic_settings")]
        config: ConfigMap,
        /// True if all other settings of the topic go back to their defaults, as with the older API AlterConfigs.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        replace: bool,
    },
    /// An operator sets the committed offsets of a group `to` "beginning", "end", an offset, or the first records since a
    /// time of the trial: "90s". The group must have no members.
    ResetOffsets {
        /// The group on which an operator acts.
        group: String,
        to: SeekTo,
    },
    /// An operator deletes a group with its committed offsets. The group must have no members.
    DeleteGroup { group: String },
    /// An operator deletes the offsets that a group has in its topics. The group must have no members.
    DeleteOffsets { group: String },
    /// An operator asks each broker about its topics, groups, transactions and the quorum. The trial ends as a crash if an
    /// answer contradicts itself.
    Describe,
    /// An operator deletes the records of a partition `before` an offset.
    DeleteRecords {
        #[schemars(with = "String")]
        partition: TopicPartition,
        /// The first offset that stays, or "end" to delete all records.
        before: SeekTo,
    },
    /// A new broker with an empty disk joins the cluster, for example b4 after b1 to b3.
    AddBroker {
        /// The name of the new broker.
        #[serde(rename = "node")]
        broker: String,
        /// The rack of a new broker.
        rack: Option<String>,
    },
    /// Only prints its `say`.
    Note,
}

/// The part of the cluster on which an action acts.
#[derive(Debug)]
#[allow(missing_docs)]
pub enum Target<'a> {
    Machine(&'a mut NodeRef),
    Links(&'a mut Links),
    /// An operator's command, or an actor that a step starts by its name.
    None,
}

impl Action {
    /// Returns the machine or links on which it acts, so that a caller can check or replace them.
    pub fn target(&mut self) -> Target<'_> {
        match self {
            Action::Crash { node }
            | Action::PowerLoss { node }
            | Action::Restart { node }
            | Action::Pause { node, .. }
            | Action::Resume { node }
            | Action::Stall { node, .. }
            | Action::Throw { node }
            | Action::Seek { node, .. }
            | Action::Stop { node }
            | Action::Deploy { node, .. }
            | Action::SlowDisk { node, .. }
            | Action::FullDisk { node, .. }
            | Action::LyingDisk { node, .. }
            | Action::FailingDisk { node, .. }
            | Action::DamageLog { node, .. }
            | Action::WipeDisk { node }
            | Action::HealDisk { node }
            | Action::Skew { node, .. } => Target::Machine(node),
            Action::NetworkPartition { links, .. }
            | Action::Hold { links, .. }
            | Action::Delay { links, .. }
            | Action::LosePackets { links, .. }
            | Action::Throttle { links, .. }
            | Action::Reset { links }
            | Action::ForgetConnections { links }
            | Action::Heal { links } => Target::Links(links),
            _ => Target::None,
        }
    }

    /// Returns the time after which the fault ends, and the action that ends it; `None` for a fault that stays.
    pub fn end(&self) -> Option<(Span, Action)> {
        let (lasts, end) = match self.clone() {
            Action::Pause { node, lasts } => (lasts, Action::Resume { node }),
            Action::NetworkPartition { links, lasts }
            | Action::Hold { links, lasts }
            | Action::Delay { links, lasts, .. }
            | Action::LosePackets { links, lasts, .. }
            | Action::Throttle { links, lasts, .. } => (lasts, Action::Heal { links }),
            Action::SlowDisk { node, lasts, .. }
            | Action::FullDisk { node, lasts }
            | Action::LyingDisk { node, lasts }
            | Action::FailingDisk { node, lasts } => (lasts, Action::HealDisk { node }),
            _ => return None,
        };
        Some((lasts?, end))
    }
}

impl fmt::Display for Action {
    /// Writes the action as reports show it: `crash billing/1`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Crash { node } => write!(f, "crash {node}"),
            Action::PowerLoss { node } => write!(f, "power loss of {node}"),
            Action::Restart { node } => write!(f, "restart {node}"),
            Action::Pause { node, .. } => write!(f, "pause {node}"),
            Action::Resume { node } => write!(f, "resume {node}"),
            Action::Stall { node, lasts } => write!(f, "stall the handler of {node} for {lasts}"),
            Action::Throw { node } => write!(f, "the handler of {node} fails"),
            Action::Seek { node, to } => write!(f, "{node} seeks to {to}"),
            Action::Start { actor } => write!(f, "start {actor}"),
            Action::Stop { node } => write!(f, "stop {node}"),
            Action::Deploy { node, config } if config.is_empty() => write!(f, "deploy {node}"),
            Action::Deploy { node, config } => write!(f, "deploy {node} with {}", listed(config)),
            Action::NetworkPartition { links, .. } => write!(f, "network partition {links}"),
            Action::Hold { links, .. } => write!(f, "hold {links}"),
            Action::Delay { links, by, .. } => write!(f, "delay by {by} {links}"),
            Action::LosePackets { links, probability, .. } => {
                write!(f, "lose {} % of packets {links}", probability * 100.0)
            }
            Action::Throttle { links, bytes_per_second, .. } => {
                write!(f, "{bytes_per_second} bytes a second {links}")
            }
            Action::Reset { links } => write!(f, "reset {links}"),
            Action::ForgetConnections { links } => {
                write!(f, "forget the open connections {links}")
            }
            Action::Heal { links } => write!(f, "heal {links}"),
            Action::SlowDisk { node, by, .. } => write!(f, "slow disk at {node}, by {by}"),
            Action::FullDisk { node, .. } => write!(f, "full disk at {node}"),
            Action::LyingDisk { node, .. } => write!(f, "lying disk at {node}"),
            Action::FailingDisk { node, .. } => write!(f, "I/O errors at {node}"),
            Action::DamageLog { node, partition, offset, damage } => {
                write!(f, "{damage} in the log of {node} at {partition}@{offset}")
            }
            Action::WipeDisk { node } => write!(f, "wipe the disk of {node}"),
            Action::HealDisk { node } => write!(f, "heal the disk of {node}"),
            Action::Skew { node, by_ms } => write!(f, "move the clock of {node} by {by_ms}ms"),
            Action::CreateTopic { topic, partitions, .. } => {
                write!(f, "create topic {topic}, partitions: {partitions}")
            }
            Action::DeleteTopic { topic } => write!(f, "delete topic {topic}"),
            Action::AddPartitions { topic, partitions } => {
                write!(f, "give topic {topic} {partitions} partitions")
            }
            Action::AlterConfig { topic, config, replace } => {
                let only = if *replace { "only " } else { "" };
                write!(f, "set {only}{} of topic {topic}", listed(config))
            }
            Action::Reassign { partition, replicas } => {
                write!(f, "move {partition} to {}", replicas.join(", "))
            }
            Action::CancelReassignment { partition } => {
                write!(f, "cancel the reassignment of {partition}")
            }
            Action::Elect { partition: Some(partition), election } => {
                write!(f, "ask for the {election} election of {partition}")
            }
            Action::Elect { partition: None, election } => {
                write!(f, "ask for {election} elections of all partitions")
            }
            Action::ResetOffsets { group, to } => {
                write!(f, "set the committed offsets of {group} to {to}")
            }
            Action::DeleteGroup { group } => write!(f, "delete group {group}"),
            Action::DeleteOffsets { group } => write!(f, "delete the offsets of {group}"),
            Action::Describe => f.write_str("describe the cluster"),
            Action::DeleteRecords { partition, before } => {
                write!(f, "delete the records of {partition} before {before}")
            }
            Action::AddBroker { broker, .. } => write!(f, "add broker {broker}"),
            Action::Note => f.write_str("note"),
        }
    }
}

fn listed(config: &ConfigMap) -> String {
    let settings: Vec<_> = config.iter().map(|(name, it)| format!("{name} = {it}")).collect();
    settings.join(", ")
}

fn one_partition() -> u32 {
    1
}

/// The kinds of elections that an operator can ask for.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ElectionType {
    /// The first replica in the assignment becomes the leader, if it is in sync.
    #[default]
    Preferred,
    /// If no in-sync replica is alive, any live replica becomes the leader. The records that it lacks are lost.
    Unclean,
}

/// The change of bytes on a disk.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Damage {
    /// One bit of the batch's last record is wrong.
    #[default]
    FlippedBit,
    /// The second half of the batch is zeros, as after a write that was only partly done.
    TornWrite,
}

named!(ElectionType, Damage);

impl Step {
    /// True if the step only prints its `say`. If such a step does not fire, the trial does not fail.
    pub fn is_narration(&self) -> bool {
        self.action == Action::Note
    }
}

//! The few parts of a plan that cannot run on Apache Kafka's own brokers.

use std::fmt;

use retrial_config::MIN_SEGMENT_BYTES;
use retrial_historical_bugs::HistoricalBugs;

use crate::{EventName, GroupPlan, Plan, Reference, Start, Subject, Trigger};

/// Segment size settings for which Kafka 4 enforces a minimum (KIP-1030), with that minimum in bytes. For ordinary
/// topics the minimum can be bypassed.
const SEGMENTS: [(&str, i64); 4] = [
    ("metadata.log.segment.bytes", 8 << 20),
    ("offsets.topic.segment.bytes", MIN_SEGMENT_BYTES),
    ("transaction.state.log.segment.bytes", MIN_SEGMENT_BYTES),
    ("share.coordinator.state.topic.segment.bytes", MIN_SEGMENT_BYTES),
];

/// A part of a plan that cannot run on Apache Kafka.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Obstacle {
    /// Where it is in the plan.
    pub part: Part,
    /// Why it cannot run. The text does not name the part.
    pub why: String,
}

/// The location of an obstacle in the plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Part {
    /// The trigger of the step with this index.
    Step(usize),
    /// The `start` of a client, given as the top-level table and the client's name.
    Start(&'static str, String),
    /// A broker setting.
    Setting(&'static str),
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.part {
            Part::Step(index) => write!(f, "step {} can never fire: {}", index + 1, self.why),
            Part::Start(_, name) => write!(f, "{name} can never start: {}", self.why),
            Part::Setting(_) => f.write_str(&self.why),
        }
    }
}

impl Plan {
    /// True if the plan enables a historical bug in the brokers, which is impossible with a real release. Client-side
    /// bugs work against any broker, and `transaction-version` is a regular Kafka feature flag.
    pub fn has_broker_bugs(&self) -> bool {
        let HistoricalBugs { producer, consumer, transactions, .. } = self.historical_bugs;
        let mut present = HistoricalBugs { producer, consumer, ..HistoricalBugs::default() };
        present.transactions.transaction_version = transactions.transaction_version;
        self.historical_bugs != present
    }

    /// Returns everything that prevents the plan from running on Apache Kafka.
    pub fn obstacles(&self) -> Vec<Obstacle> {
        let mut all = Vec::new();
        for (name, least) in SEGMENTS {
            let bytes = self.cluster.config.get(name).and_then(|bytes| bytes.parse::<i64>().ok());
            if bytes.is_some_and(|bytes| bytes < least) {
                let why = format!("Apache Kafka requires `{name}` to be at least {least}");
                all.push(Obstacle { part: Part::Setting(name), why });
            }
        }
        let producers = self.producers.iter().map(|(name, it)| ("producers", name, &it.start));
        let groups = self.groups.iter().map(|(name, it)| ("groups", name, &it.start));
        let readers = self.readers.iter().map(|(name, it)| ("readers", name, &it.start));
        for (table, name, start) in producers.chain(groups).chain(readers) {
            let Start::When { event, of, .. } = start else { continue };
            let why = self.why_unobservable(*event, Some(of));
            all.extend(why.map(|why| Obstacle { part: Part::Start(table, name.clone()), why }));
        }
        for (index, step) in self.steps.iter().enumerate() {
            let Trigger::When { event, of, .. } = &step.trigger else { continue };
            let why = self.why_unobservable(*event, of.as_deref());
            all.extend(why.map(|why| Obstacle { part: Part::Step(index), why }));
        }
        all
    }

    /// Returns why an event cannot be observed on Apache Kafka, or `None` if it can be inferred from what the broker
    /// writes, syncs or sends. This is the complete list of unobservable events.
    fn why_unobservable(&self, event: EventName, of: Option<&str>) -> Option<String> {
        use EventName::*;
        let named =
            of.and_then(|of| self.groups.get(Reference::parse(of).as_kind(Subject::Group)?));
        let mut groups =
            named.map_or_else(|| self.groups.values().collect(), |it| vec![it]).into_iter();
        let which = match event {
            MetadataApplied => "",
            MemberAdded | MemberRemoved | RebalanceStarted if groups.any(may_be_classic) => {
                " of a group with the classic protocol"
            }
            _ => return None,
        };
        Some(format!("Apache Kafka neither writes nor sends anything at `{event}`{which}"))
    }
}

fn may_be_classic(group: &GroupPlan) -> bool {
    let mut settings = group.members.iter().map(|member| group.settings_of(member));
    group.share.is_none()
        && !settings.all(|it| it.get("group.protocol").is_some_and(|it| it == "consumer"))
}

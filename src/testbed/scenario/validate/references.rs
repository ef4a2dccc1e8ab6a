//! Checks references to other parts of the file: clients, machines, links, partitions, records and steps.

use retrial_plan::{Link, NodeRef, RecordAt, Reference, Subject};
use retrial_types::TopicPartition;

use super::names::{Names, partition};
use crate::dotted::{self, toml_key};
use crate::glossary::did_you_mean;
use crate::problem::{Findings, Place};

/// Resolves references against the names that the file defines.
#[derive(Clone, Copy)]
pub(super) struct References<'n> {
    pub names: &'n Names,
}

impl References<'_> {
    /// Like [`Self::resolve`], where the plan must have a plain name.
    pub(super) fn check(
        &self,
        name: &str,
        place: Place,
        allowed: &[Subject],
        found: &mut Findings,
    ) -> Option<Subject> {
        let subject = self.resolve(name, place, allowed, found)?;
        let Reference { kind: Some(_), name: plain } = Reference::parse(name) else {
            return Some(subject);
        };
        found.add(place, "this key takes a name without its kind").help(format!("write `{plain}`"));
        None
    }

    /// Returns the kind of the only entity among `allowed` that the name can mean, and otherwise reports a problem.
    pub(super) fn resolve(
        &self,
        name: &str,
        place: Place,
        allowed: &[Subject],
        found: &mut Findings,
    ) -> Option<Subject> {
        let kinds = self.names.kinds(name);
        let mut fitting: Vec<_> = kinds.iter().copied().filter(|it| allowed.contains(it)).collect();
        // A topic without `partitions` is taken to have any partition, which must not make `shop-2` ambiguous.
        if fitting.len() > 1 && !self.names.all(&[Subject::Partition]).iter().any(|it| it == name) {
            fitting.retain(|it| *it != Subject::Partition);
        }
        match fitting[..] {
            [subject] => Some(subject),
            // Two clients of one name are reported where they are defined.
            [_, _, ..] if fitting.iter().all(|it| Subject::CLIENTS.contains(it)) => None,
            [_, _, ..] => {
                let spellings: Vec<_> =
                    fitting.iter().map(|it| format!("`{}`", it.qualify(name))).collect();
                let message = format!("`{name}` is ambiguous: it can be {}", nouns(&fitting));
                found.add(place, message).help(format!("write {}", spellings.join(" or ")));
                None
            }
            [] if !kinds.is_empty() => {
                let message = format!("`{name}` is {}", nouns(&kinds));
                let members = self
                    .names
                    .groups
                    .get(Reference::parse(name).name)
                    .filter(|_| allowed.contains(&Subject::Member));
                let help = match members {
                    Some(members) if !members.is_empty() => {
                        format!("name a member: {}", members.join(", "))
                    }
                    _ => format!("expected {}", nouns(allowed)),
                };
                found.add(place, message).help(help);
                None
            }
            [] => {
                self.unknown(name, place, allowed, found);
                None
            }
        }
    }

    /// Reports an undefined name.
    fn unknown(&self, name: &str, place: Place, allowed: &[Subject], found: &mut Findings) {
        if let Some(beyond) = partition(name).filter(|_| allowed.contains(&Subject::Partition))
            && let topic = beyond.topic.as_str()
            && let Some(count) = self.names.topics.get(topic)
        {
            let last = (count.unwrap_or(1) - 1).max(0);
            let message = format!("`{topic}` has no partition {}", beyond.partition);
            found.add(place, message).help(format!("its partitions are 0 to {last}"));
            return;
        }
        if name.starts_with("__") {
            let help = "use coordinator:billing for the broker that stores the offsets or transactions of billing";
            found
                .add(place, format!("`{name}` refers to one of Kafka's internal topics"))
                .help(help);
            return;
        }
        let all = self.names.all(allowed);
        let near = did_you_mean(name, all.iter().map(String::as_str));
        let mut help = near.unwrap_or_else(|| match all.len() {
            0 => format!("expected {}, but the file defines none", nouns(allowed)),
            1..=12 => format!("defined in this file: {}", all.join(", ")),
            _ => format!("expected {}", nouns(allowed)),
        });
        // `[topics.app.config]` is valid, but defines `app`.
        if name.split_once('.').is_some_and(|(first, _)| all.iter().any(|it| it == first)) {
            help +=
                &format!("\n{}", dotted::help(name, &format!("{} in its header", toml_key(name))));
        }
        found.add(place, format!("there is no `{name}`")).help(help);
    }

    /// Checks a machine's name or role.
    pub(super) fn node(&self, node: &NodeRef, place: Place, found: &mut Findings) {
        match node {
            NodeRef::Name(name) => {
                self.check(name, place, Subject::MACHINES, found);
            }
            NodeRef::Leader(partition)
            | NodeRef::Follower(partition)
            | NodeRef::Followers(partition)
            | NodeRef::Isr(partition) => self.partition(partition, place, found),
            NodeRef::Coordinator(group) => {
                let coordinated = &[Subject::Group, Subject::Producer, Subject::Member];
                self.check(group, place, coordinated, found);
            }
            NodeRef::Step(step) | NodeRef::Party(_, step) => self.step(step, place, found),
            NodeRef::Controller | NodeRef::Standby | NodeRef::Voters => {}
        }
    }

    pub(super) fn partition(&self, partition: &TopicPartition, place: Place, found: &mut Findings) {
        self.check(&partition.to_string(), place, &[Subject::Partition], found);
    }

    pub(super) fn link(&self, link: &Link, place: Place, found: &mut Findings) {
        self.node(&link.from, place, found);
        self.node(&link.to, place, found);
        // A role that covers several machines has links among them, but a single machine has no link to itself.
        if link.from == link.to && !link.from.may_be_many() {
            found.add(place, "a machine has no link to itself");
        }
    }

    pub(super) fn record(&self, record: &RecordAt, place: Place, found: &mut Findings) {
        self.partition(&record.partition, place, found);
        if record.offset.0 < 0 {
            found.add(place, "an offset cannot be negative");
        }
    }

    /// Checks a list of records. Consecutive records of one partition are checked once, to avoid repeating an error.
    pub(super) fn records(&self, records: &[RecordAt], place: Place, found: &mut Findings) {
        let mut last = None;
        for record in records {
            if last != Some(&record.partition) || record.offset.0 < 0 {
                self.record(record, place, found);
            }
            last = Some(&record.partition);
        }
    }

    pub(super) fn step(&self, id: &str, place: Place, found: &mut Findings) {
        if !self.names.steps.contains(id) {
            let help = did_you_mean(id, self.names.steps.iter().map(String::as_str));
            found.add(place, format!("no step has id `{id}`")).help = help;
        }
    }
}

/// Joins the kinds into a phrase: `a topic or a partition`.
fn nouns(kinds: &[Subject]) -> String {
    let nouns: Vec<_> = kinds.iter().map(|kind| kind.noun()).collect();
    match nouns.split_last() {
        Some((last, [])) => (*last).to_owned(),
        Some((last, others)) => format!("{} or {last}", others.join(", ")),
        None => String::new(),
    }
}

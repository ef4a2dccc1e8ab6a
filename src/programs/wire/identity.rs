//! Identifies the records that consumers read from a log.
//!
//! A simulated producer writes a record's identity into a header. A real program does not, and it may copy that header
//! from its input. So a record is first matched against the records that real programs sent to its partition, and the
//! header counts only if none matches. Batch checksums are of no use here: brokers change them when they recompress a
//! batch, set its timestamps or compact it.

use std::{
    collections::VecDeque,
    hash::{DefaultHasher, Hash, Hasher},
};

use retrial_history::RecordId;
pub use retrial_machines::Stored;
use retrial_types::{Offset, Timestamp};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

impl Content {
    pub(crate) fn of(record: Stored<'_>) -> Content {
        let mut hasher = DefaultHasher::new();
        (record.key, record.value).hash(&mut hasher);
        // A program that takes them from a hash map sends one record with its headers in any order.
        let mut headers: Vec<_> = record.headers.iter().collect();
        headers.sort_by_key(|header| header.key.as_bytes());
        for header in headers {
            (header.key.as_bytes(), &header.value).hash(&mut hasher);
        }
        Content(hasher.finish())
    }
}

/// A hash of a record's key, value and headers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Content(u64);

/// A record in one produce request. Each retry is another transmission, because each may be appended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Transmission {
    pub id: RecordId,
    pub content: Content,
    pub timestamp: Timestamp,
}

/// The records that real programs sent to one partition.
#[derive(Debug, Default)]
pub(crate) struct Identities {
    /// Transmissions whose offset is not known, oldest first.
    unplaced: HashMap<Content, VecDeque<Transmission>>,
    /// The transmissions acknowledged at each offset. Offsets are reused after a truncation.
    acknowledged: HashMap<Offset, Vec<Transmission>>,
    /// Records with a known offset.
    placed: HashSet<RecordId>,
    /// The ids already returned, so that all readers agree.
    read: HashMap<(Offset, Content, Timestamp), Option<RecordId>>,
}

impl Identities {
    pub(crate) fn on_send(&mut self, transmission: Transmission) {
        self.unplaced.entry(transmission.content).or_default().push_back(transmission);
    }

    /// Records the offset from a Produce response. It holds a different record if the leader mistook this one for a
    /// duplicate.
    pub(crate) fn on_acknowledgement(&mut self, transmission: &Transmission, offset: Offset) {
        if let Some(unplaced) = self.unplaced.get_mut(&transmission.content)
            && let Some(index) = unplaced.iter().position(|it| it == transmission)
        {
            unplaced.remove(index);
        }
        self.placed.insert(transmission.id.clone());
        self.acknowledged.entry(offset).or_default().push(transmission.clone());
    }

    /// Returns the identity of a record, which is the same for all of its readers.
    pub(crate) fn identify(&mut self, record: Stored<'_>) -> Option<RecordId> {
        let content = Content::of(record);
        let key = (record.offset, content, record.timestamp);
        if let Some(known) = self.read.get(&key) {
            return known.clone();
        }
        // With `LogAppendTime` the leader has replaced the timestamp.
        let sent = self.find(record.offset, content, Some(record.timestamp));
        let sent = sent.or_else(|| self.find(record.offset, content, None));
        self.placed.extend(sent.clone());
        let id = sent.or_else(|| record.header());
        self.read.insert(key, id.clone());
        id
    }

    /// Returns the record that was acknowledged at the offset, or else the oldest one without an offset: a consumer may
    /// read a record before its producer gets the response.
    fn find(
        &mut self,
        offset: Offset,
        content: Content,
        timestamp: Option<Timestamp>,
    ) -> Option<RecordId> {
        let matches = |it: &Transmission| {
            it.content == content && timestamp.is_none_or(|timestamp| it.timestamp == timestamp)
        };
        if let Some(found) =
            self.acknowledged.get(&offset).into_iter().flatten().rfind(|it| matches(it))
        {
            return Some(found.id.clone());
        }
        let unplaced = self.unplaced.get_mut(&content)?;
        let first = unplaced.iter().position(|it| matches(it) && !self.placed.contains(&it.id));
        let index = first.or_else(|| unplaced.iter().position(matches))?;
        Some(unplaced.remove(index)?.id)
    }
}

#[cfg(test)]
mod tests {
    use retrial_protocol::batch::{Record, RecordHeader};

    use super::*;

    /// Returns a record with the header of `shop#0`.
    fn record(offset: i64, value: &'static str, timestamp: i64) -> Record {
        let header = RecordHeader { key: RecordId::HEADER.into(), value: Some("shop#0".into()) };
        Record {
            offset: Offset(offset),
            sequence: retrial_types::Sequence(-1),
            timestamp: Timestamp(timestamp),
            key: None,
            value: Some(value.into()),
            headers: vec![header],
        }
    }

    fn send(log: &mut Identities, id: &str, value: &'static str, timestamp: i64) -> Transmission {
        let content = Content::of(Stored::from(&record(0, value, timestamp)));
        let sent =
            Transmission { id: id.parse().unwrap(), content, timestamp: Timestamp(timestamp) };
        log.on_send(sent.clone());
        sent
    }

    fn read(log: &mut Identities, offset: i64, value: &'static str, timestamp: i64) -> String {
        log.identify((&record(offset, value, timestamp)).into()).unwrap().to_string()
    }

    #[test]
    fn the_order_of_headers_matters_only_for_one_key() {
        let content = |headers: [(&'static str, &'static str); 2]| {
            let headers = headers
                .map(|(key, value)| RecordHeader { key: key.into(), value: Some(value.into()) });
            Content::of(Stored::from(&Record { headers: headers.into(), ..record(0, "a", 5) }))
        };
        assert_eq!(content([("a", "1"), ("b", "2")]), content([("b", "2"), ("a", "1")]));
        assert_ne!(content([("a", "1"), ("a", "2")]), content([("a", "2"), ("a", "1")]));
    }

    #[test]
    fn a_verbatim_copy_is_not_its_original() {
        let log = &mut Identities::default();
        assert_eq!(read(log, 0, "a", 5), "shop#0");
        send(log, "app#0", "a", 5);
        assert_eq!([read(log, 0, "a", 5), read(log, 1, "a", 5)], ["shop#0", "app#0"]);
    }

    #[test]
    fn a_record_is_found_although_the_leader_replaced_its_timestamp() {
        let log = &mut Identities::default();
        send(log, "app#0", "a", 5);
        assert_eq!(read(log, 0, "a", 9), "app#0");
    }

    #[test]
    fn an_acknowledgement_does_not_name_the_record_of_a_false_duplicate() {
        let log = &mut Identities::default();
        send(log, "app#0", "a", 5);
        let dropped = send(log, "app#1", "b", 5);
        log.on_acknowledgement(&dropped, Offset(0));
        assert_eq!(read(log, 0, "a", 5), "app#0");
    }

    #[test]
    fn a_lost_transmission_does_not_take_the_place_of_an_equal_record() {
        let log = &mut Identities::default();
        send(log, "app#0", "a", 5);
        let retry = send(log, "app#0", "a", 5);
        log.on_acknowledgement(&retry, Offset(0));
        send(log, "app#1", "a", 5);
        assert_eq!([read(log, 1, "a", 5), read(log, 0, "a", 5)], ["app#1", "app#0"]);
    }
}

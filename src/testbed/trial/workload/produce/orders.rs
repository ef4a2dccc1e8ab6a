//! Sends the records that `send` steps ask for.

use std::collections::BTreeMap;
use std::sync::{Arc, atomic::Ordering::Relaxed};

use bytes::Bytes;
use retrial_client::{ClientError, ProducerRecord};
use retrial_history::{ProgramEvent, RecordId};
use retrial_machines::{Order, sample};
use retrial_plan::{
    Format,
    Irregularity::{self, *},
    ProducerPlan,
};

use retrial_types::Timestamp;

use super::{Run, header};

/// How many records are searched for the next one with a hot key.
const MAX_KEYS: usize = 1_000;
/// The time between two records of a serial run.
const STORY_STEP_MILLIS: i64 = 1_000;

impl Run {
    /// Sends all that steps have asked for so far.
    pub(super) async fn send_ordered(&mut self) -> Result<(), ClientError> {
        while let Some(order) = self.app.machines.take_order(&self.app.name) {
            if order.with == Some(Interleaved) {
                self.send_interleaved(&order).await?;
                continue;
            }
            let hot = self.record(0)?.key;
            for index in 0..order.records {
                if order.with == Some(Expiring) {
                    self.send_unowed(
                        &order,
                        Expiring,
                        (index % u64::from(order.partitions)) as i32,
                    )
                    .await?;
                    continue;
                }
                let number = match order.with {
                    Some(HotKey) => self.next_with_key(hot.as_ref())?,
                    Some(Backlog) => self.next_extra(),
                    _ => self.next_number(),
                };
                self.await_predecessors(number).await;
                self.send_one(&order, number, order.with.filter(|_| index == order.records / 2))
                    .await?;
                self.after_send().await?;
                let pause = sample(&order.every.unwrap_or(self.app.plan.interval()), &mut self.rng);
                self.wait_until(self.env.clock.now() + pause).await?;
            }
        }
        Ok(())
    }

    async fn send_interleaved(&mut self, order: &Order) -> Result<(), ClientError> {
        let (mut counts, mut waves) = (BTreeMap::<_, usize>::new(), BTreeMap::<_, Vec<_>>::new());
        for _ in 0..order.records {
            let number = self.next_number();
            let count = counts.entry(self.record(number)?.key.ok_or(number)).or_default();
            waves.entry(*count).or_default().push(number);
            *count += 1;
        }
        let mut due = self.env.clock.now();
        for wave in waves.into_values() {
            self.wait_until(due).await?;
            for number in wave {
                self.await_predecessors(number).await;
                self.send_one(order, number, None).await?;
                self.after_send().await?;
            }
            due = due + sample(&order.every.unwrap_or(self.app.plan.interval()), &mut self.rng);
        }
        Ok(())
    }

    fn next_number(&self) -> u64 {
        match self.app.next.load(Relaxed) < self.app.plan.records {
            true => self.app.next.fetch_add(1, Relaxed),
            false => self.next_extra(),
        }
    }

    fn next_extra(&self) -> u64 {
        self.app.plan.records + self.app.extras.fetch_add(1, Relaxed)
    }

    /// Skips records instead of changing their keys, because a value may repeat its key.
    fn next_with_key(&mut self, key: Option<&Bytes>) -> Result<u64, ClientError> {
        for _ in 0..MAX_KEYS {
            let number = self.next_extra();
            if self.record(number)?.key.as_ref() == key {
                return Ok(number);
            }
        }
        Ok(self.next_extra())
    }

    async fn send_one(
        &mut self,
        order: &Order,
        number: u64,
        with: Option<Irregularity>,
    ) -> Result<(), ClientError> {
        let mut record = self.record(number)?;
        if record.key.is_none() {
            // The sticky partitioner would send a few records to only one partition.
            record.partition.get_or_insert((number % u64::from(order.partitions)) as i32);
        }
        record.timestamp =
            record.timestamp.or_else(|| self.time_in_story(number, record.key.clone()?));
        match with {
            Some(Duplicate) => {
                self.send_record(number, 1, record.clone()).await?;
                return self.send_record(number, 2, record).await;
            }
            Some(LargeRecord) => pad(&mut record),
            Some(with @ (Tombstone | MissingKey | Malformed)) => {
                for partition in 0..order.partitions {
                    self.send_unowed(order, with, partition as i32).await?;
                }
            }
            Some(Unusual) => self.send_unusual(order).await?,
            Some(Backlog | HotKey | Expiring | Interleaved) | None => {}
        }
        self.send_record(number, 1, record).await
    }

    /// Returns the timestamp of a record that continues a story. It leaves out the wait between rounds, which the serial run
    /// does not have, and for which a program could rightly time the entity out.
    fn time_in_story(&self, number: u64, key: Bytes) -> Option<Timestamp> {
        let samples = Some(self.app.plan.samples.len() as u64)
            .filter(|samples| *samples > 1 && self.app.is_paced)?;
        let (now, mut times) =
            (Timestamp(self.env.clock.wall_time().0), self.app.story_times.lock());
        let story = times.entry((number / samples, key));
        Some(
            *story
                .and_modify(|last| *last = now.min(Timestamp(last.0 + STORY_STEP_MILLIS)))
                .or_insert(now),
        )
    }

    async fn send_unowed(
        &mut self,
        order: &Order,
        with: Irregularity,
        partition: i32,
    ) -> Result<(), ClientError> {
        let (id, mut record) = self.unowed(self.next_extra(), with, partition)?;
        match with {
            Tombstone => record.value = None,
            Malformed => {
                record.value =
                    Some(order.value.clone().unwrap_or(ProducerPlan::MALFORMED_VALUE.into()).into())
            }
            _ => {}
        }
        self.send_record(id.number, 1, record).await
    }

    /// Sends each variation of each sample in a record of its own, to the partitions in turn.
    async fn send_unusual(&mut self, order: &Order) -> Result<(), ClientError> {
        let samples = self.app.plan.samples.len().max(1);
        let mut partitions = (0..order.partitions as i32).cycle();
        let mut misses = 0;
        for index in 0.. {
            let number = self.next_extra();
            let values = self.app.generator.unusual_values(number, self.env.clock.wall_time().0);
            let variation = values.into_iter().nth(index / samples);
            misses = if variation.is_some() { 0 } else { misses + 1 };
            let Some((value, how)) = variation else {
                if misses < samples { continue } else { break }
            };
            let (id, record) = self.unowed(number, Unusual, partitions.next().unwrap_or(0))?;
            self.app.recorder.record(None, ProgramEvent::Unusual { record: id, how: how.into() });
            self.send_record(number, 1, ProducerRecord { value: Some(value.into()), ..record })
                .await?;
        }
        Ok(())
    }

    /// Returns a record that is not owed, and records that.
    fn unowed(
        &mut self,
        number: u64,
        with: Irregularity,
        partition: i32,
    ) -> Result<(RecordId, ProducerRecord), ClientError> {
        let mut record = ProducerRecord { partition: Some(partition), ..self.record(number)? };
        // The event time of its own number would make the records after it late.
        record.timestamp = record.timestamp.min(self.record(0)?.timestamp);
        // With the key of other records, it would rightly delete or supersede their work.
        record.key = record
            .key
            .filter(|_| with != MissingKey)
            .map(|key| new_key(&key, &self.app.plan.key_format));
        let id = RecordId { producer: Arc::clone(&self.app.name), number, attempt: 1 };
        let waived = ProgramEvent::Waived { record: id.clone(), with: Some(with) };
        self.app.recorder.record(None, waived);
        Ok((id, record))
    }
}

/// Returns a key of the same form that no other record is likely to have.
fn new_key(key: &[u8], format: &Format) -> Bytes {
    const UUID_BYTES: usize = 36;
    let mut key = key.to_vec();
    let last = key.iter().rposition(u8::is_ascii_alphanumeric);
    match (format, last) {
        (Format::Text, Some(at)) if key.len() != UUID_BYTES => {
            drop(key.splice(at + 1..at + 1, *b"9999"))
        }
        (Format::Text, _) => key.iter_mut().take(8).for_each(|it| *it = b'f'),
        _ => key.iter_mut().rev().take(1).for_each(|it| *it ^= 0x40),
    }
    key.into()
}

/// Makes a record large without changing what it means.
fn pad(record: &mut ProducerRecord) {
    let value = record.value.as_deref().unwrap_or_default();
    let padding = " ".repeat(ProducerPlan::LARGE_BYTES.saturating_sub(value.len()));
    match value {
        [b'{', rest @ ..] => record.value = Some([b"{", padding.as_bytes(), rest].concat().into()),
        _ => record.headers.push(header("padding".to_owned(), padding)),
    }
}

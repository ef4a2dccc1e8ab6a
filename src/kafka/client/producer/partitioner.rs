//! The partitioners of each client library. The table has the defaults.
//!
//! | library | with a key | without a key |
//! |---|---|---|
//! | java | murmur2(key) modulo partitions | sticky for about `batch.size` bytes (KIP-480, KIP-794) |
//! | kafka-python | as Java | random for each record |
//! | librdkafka | CRC-32(key) modulo partitions; an empty key counts as none | sticky for `sticky.partitioning.linger.ms` |
//! | kafkajs | as Java | round-robin |
//!
//! Each new partition for keyless records is chosen at random; kafkajs only chooses the first at random, and
//! repartitions on every retry. Departure: the adaptive part of KIP-794, which prefers brokers with shorter queues, is
//! not implemented, so `partitioner.adaptive.partitioning.enable` behaves as `false`.

use rand::Rng as _;

use crate::{network::PartitionMetadata, prelude::*};

/// Kafka's murmur2 (`Utils.murmur2`): 32 bits, fixed seed, the tail read little-endian.
pub(super) fn murmur2(data: &[u8]) -> i32 {
    const M: u32 = 0x5bd1_e995;
    const R: u32 = 24;
    const SEED: u32 = 0x9747_b28c;

    // Java's `length` is an int; a key longer than 2 GiB does not exist on the wire.
    let mut hash = SEED ^ data.len() as u32;
    let (words, tail) = data.as_chunks();
    for word in words {
        let mut k = u32::from_le_bytes(*word);
        k = k.wrapping_mul(M);
        k ^= k >> R;
        k = k.wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ k;
    }
    if !tail.is_empty() {
        for (index, byte) in tail.iter().enumerate() {
            hash ^= u32::from(*byte) << (8 * index);
        }
        hash = hash.wrapping_mul(M);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(M);
    hash ^= hash >> 15;
    hash as i32
}

/// Clears the sign bit (`Utils.toPositive`). This is not the absolute value, and partitions depend on the difference.
pub(super) fn to_positive(number: i32) -> i32 {
    number & i32::MAX
}

/// librdkafka's FNV-1a (`rd_fnv1a`), which takes the absolute value, as Sarama does.
fn fnv1a(data: &[u8]) -> u32 {
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    data.iter().fold(0x811c_9dc5, step).cast_signed().unsigned_abs()
}

/// Returns the partition of a record with this key (`BuiltInPartitioner.partitionForKey`, `rd_kafka_msg_partitioner`);
/// `None` if the key does not decide it. The result depends on the count in `partitions`, so adding partitions breaks
/// per-key ordering.
pub fn partition_for_key(
    config: &ProducerConfig,
    key: Option<&[u8]>,
    partitions: i32,
) -> Option<i32> {
    let or_empty = key.unwrap_or_default();
    let hash = match config.partitioner {
        _ if config.partitioner_ignore_keys => return None,
        Partitioner::Random => return None,
        Partitioner::Consistent => crc32fast::hash(or_empty),
        Partitioner::ConsistentRandom => crc32fast::hash(key.filter(|key| !key.is_empty())?),
        Partitioner::Murmur2 => to_positive(murmur2(or_empty)).cast_unsigned(),
        Partitioner::Murmur2Random => to_positive(murmur2(key?)).cast_unsigned(),
        Partitioner::Fnv1a => fnv1a(or_empty),
        Partitioner::Fnv1aRandom => fnv1a(key?),
    };
    Some((hash % partitions.cast_unsigned()).cast_signed())
}

/// How long records without a key stay on one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stickiness {
    /// For about this many bytes.
    Bytes(usize),
    OneRecord,
    /// For one record, advancing round-robin.
    RoundRobin,
    For(Duration),
}

/// The current partition for a topic's records without a key.
#[derive(Debug)]
pub(crate) struct StickyPartitioner {
    rng: ChaCha8Rng,
    stickiness: Stickiness,
    current: Option<i32>,
    since: Instant,
    produced_bytes: usize,
}

/// The state of the partition's last batch. Switching away from an open one would send it partly filled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LastBatch {
    Open,
    Full,
}

impl StickyPartitioner {
    pub(crate) fn new(config: &ProducerConfig, rng: ChaCha8Rng) -> Self {
        let stickiness = match config.library {
            ClientLibrary::Java => Stickiness::Bytes(config.batch_size.max(1)),
            ClientLibrary::KafkaPython => Stickiness::OneRecord,
            ClientLibrary::Librdkafka if config.sticky_linger.is_zero() => Stickiness::OneRecord,
            ClientLibrary::Librdkafka => Stickiness::For(config.sticky_linger),
            ClientLibrary::Kafkajs => Stickiness::RoundRobin,
        };
        let since = Instant::default();
        StickyPartitioner { rng, stickiness, current: None, since, produced_bytes: 0 }
    }

    /// Returns the partition to append to.
    pub(crate) fn current(&mut self, partitions: &[PartitionMetadata], now: Instant) -> i32 {
        let over = matches!(self.stickiness, Stickiness::For(time) if now >= self.since + time);
        match self.current {
            Some(partition) if !over => partition,
            _ => {
                self.since = now;
                self.switch(partitions)
            }
        }
    }

    /// Counts appended bytes, and switches partition after `batch.size` of them. The switch is deferred while the last
    /// batch is open, up to twice that size, to avoid small batches.
    pub(crate) fn on_append(
        &mut self,
        bytes: usize,
        last_batch: LastBatch,
        partitions: &[PartitionMetadata],
    ) {
        self.produced_bytes += bytes;
        let may_switch = last_batch == LastBatch::Full;
        let over = match self.stickiness {
            Stickiness::Bytes(limit) => {
                self.produced_bytes >= limit && may_switch || self.produced_bytes >= 2 * limit
            }
            Stickiness::OneRecord | Stickiness::RoundRobin => bytes > 0,
            Stickiness::For(_) => false,
        };
        if over {
            self.switch(partitions);
        }
    }

    /// Returns the current partition and advances to the next.
    pub(crate) fn next_round_robin(&mut self, partitions: &[PartitionMetadata]) -> i32 {
        let led = self.current.filter(|number| {
            partitions.get(*number as usize).is_some_and(|it| it.leader.is_some())
        });
        let number = led.unwrap_or_else(|| self.switch(partitions));
        self.switch(partitions);
        number
    }

    fn switch(&mut self, partitions: &[PartitionMetadata]) -> i32 {
        let chosen = self.pick(partitions);
        self.current = Some(chosen);
        self.produced_bytes = 0;
        chosen
    }

    /// Picks among the partitions with a known leader. If there are none, picks among all, and the batch waits for a
    /// leader.
    pub(crate) fn pick(&mut self, partitions: &[PartitionMetadata]) -> i32 {
        let random = match (self.stickiness, self.current) {
            (Stickiness::RoundRobin, Some(last)) => last as usize + 1,
            _ => to_positive(self.rng.next_u32() as i32) as usize,
        };
        let mut led = (0..).zip(partitions).filter(|(_, partition)| partition.leader.is_some());
        let count = led.clone().count();
        match count {
            0 => (random % partitions.len().max(1)) as i32,
            _ => led.nth(random % count).map_or(0, |(number, _)| number),
        }
    }
}

#[cfg(test)]
mod tests {
    use retrial_config::{Settings, Side};
    use retrial_env::Rng;

    use super::*;

    fn config(library: ClientLibrary, pairs: &[(&str, &str)]) -> ProducerConfig {
        let settings = Settings::of_library(Side::Producer, library).with(pairs.iter().copied());
        ProducerConfig::from_settings(&settings.unwrap()).unwrap()
    }

    fn sticky(library: ClientLibrary, batch_size: &str) -> StickyPartitioner {
        let config = config(library, &[("batch.size", batch_size)]);
        StickyPartitioner::new(&config, Rng::new(3).stream("sticky"))
    }

    #[test]
    fn murmur2_agrees_with_kafkas_own_test_vectors() {
        let cases: [(&str, i32); 6] = [
            ("21", -973932308),
            ("foobar", -790332482),
            ("a-little-bit-long-string", -985981536),
            ("a-little-bit-longer-string", -1486304829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971),
            ("abc", 479470107),
        ];
        for (key, hash) in cases {
            assert_eq!(murmur2(key.as_bytes()), hash, "{key}");
        }
    }

    #[test]
    fn a_negative_hash_loses_its_sign_bit_not_its_sign() {
        assert_eq!(to_positive(-1), i32::MAX);
        assert_eq!(to_positive(i32::MIN), 0);
        let partition = partition_for_key(&config(ClientLibrary::Java, &[]), Some(b"foobar"), 10);
        assert_eq!(partition, Some((-790332482i32 & i32::MAX) % 10));
    }

    /// Returns partitions 0 to `count - 1`; those in `led` have a leader.
    fn partitions(count: i32, led: &[i32]) -> Vec<PartitionMetadata> {
        let leader = |number: &i32| led.contains(number).then_some(BrokerId(1));
        let epoch = LeaderEpoch(0);
        (0..count).map(|number| PartitionMetadata { leader: leader(&number), epoch }).collect()
    }

    #[test]
    fn records_without_a_key_stay_until_batch_size_and_then_move_at_a_full_batch() {
        let mut sticky = sticky(ClientLibrary::Java, "100");
        let all: Vec<i32> = (0..1000).collect();
        let partitions = partitions(1000, &all);
        let first = sticky.current(&partitions, Instant::default());
        sticky.on_append(99, LastBatch::Full, &partitions);
        assert_eq!(sticky.current(&partitions, Instant::default()), first, "not enough bytes");
        sticky.on_append(1, LastBatch::Open, &partitions);
        assert_eq!(
            sticky.current(&partitions, Instant::default()),
            first,
            "the batch may still grow"
        );
        sticky.on_append(1, LastBatch::Full, &partitions);
        assert_ne!(sticky.current(&partitions, Instant::default()), first);
    }

    #[test]
    fn partitions_without_a_leader_are_avoided() {
        let mut sticky = sticky(ClientLibrary::Java, "1");
        let partitions = partitions(6, &[4]);
        for _ in 0..50 {
            assert_eq!(sticky.current(&partitions, Instant::default()), 4);
            sticky.on_append(2, LastBatch::Full, &partitions);
        }
    }

    #[test]
    fn librdkafka_hashes_keys_with_crc32_and_takes_an_empty_one_for_none() {
        let partition =
            |key| partition_for_key(&config(ClientLibrary::Librdkafka, &[]), Some(key), 1000);
        // The check value of CRC-32, 0xcbf43926.
        assert_eq!(partition(b"123456789"), Some((0xcbf4_3926_u32 % 1000) as i32));
        assert_eq!(partition(b""), None);
    }

    #[test]
    fn records_without_a_key_leave_after_one_record_or_ten_milliseconds_elsewhere() {
        let all: Vec<i32> = (0..1000).collect();
        let partitions = partitions(1000, &all);
        let sticky = |library| sticky(library, "100");
        let at = |millis| Instant::default() + Duration::from_millis(millis);

        let mut python = sticky(ClientLibrary::KafkaPython);
        let first = python.current(&partitions, at(0));
        python.on_append(1, LastBatch::Open, &partitions);
        assert_ne!(python.current(&partitions, at(0)), first);

        let mut librdkafka = sticky(ClientLibrary::Librdkafka);
        let first = librdkafka.current(&partitions, at(20));
        librdkafka.on_append(1_000_000, LastBatch::Full, &partitions);
        assert_eq!(librdkafka.current(&partitions, at(29)), first);
        assert_ne!(librdkafka.current(&partitions, at(30)), first);
    }
}

//! When a node writes a snapshot of its metadata (`SnapshotGenerator`).

use crate::prelude::*;

/// Tracks the metadata loaded since the last snapshot, whether written locally or fetched.
///
/// As in Kafka it is checked only after records were loaded, so unchanged metadata is never snapshotted again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotSchedule {
    bytes: u64,
    since: Instant,
    /// A snapshot is being written.
    is_writing: bool,
}

impl SnapshotSchedule {
    pub(crate) fn new(now: Instant) -> Self {
        SnapshotSchedule { bytes: 0, since: now, is_writing: false }
    }

    pub(crate) fn on_loaded(&mut self, bytes: u64) {
        self.bytes += bytes;
    }

    /// Resets the schedule after loading a snapshot, which already covers everything so far.
    pub(crate) fn on_snapshot_loaded(&mut self, now: Instant) {
        (self.bytes, self.since) = (0, now);
    }

    pub(crate) fn is_due(&self, now: Instant, config: &MetadataLogConfig) -> bool {
        let by_time =
            config.snapshot_interval.is_some_and(|interval| now.since(self.since) >= interval);
        !self.is_writing && self.bytes > 0 && (self.bytes >= config.snapshot_after_bytes || by_time)
    }

    pub(crate) fn begin(&mut self, now: Instant) {
        *self = SnapshotSchedule { is_writing: true, ..SnapshotSchedule::new(now) };
    }

    pub(crate) fn on_written(&mut self) {
        self.is_writing = false;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use retrial_config::{BrokerConfig, Settings, Side};

    use super::*;

    fn config(bytes: &str, interval: &str) -> MetadataLogConfig {
        let pairs = [
            ("metadata.log.max.record.bytes.between.snapshots", bytes),
            ("metadata.log.max.snapshot.interval.ms", interval),
        ];
        let settings = Settings::from_pairs(Side::Broker, pairs).unwrap();
        BrokerConfig::from_settings(&settings).unwrap().metadata_log
    }

    fn at(seconds: u64) -> Instant {
        Instant::default() + Duration::from_secs(seconds)
    }

    #[test]
    fn a_snapshot_is_due_by_bytes_or_time_but_only_after_changes() {
        let both = config("100", "10000");
        let mut schedule = SnapshotSchedule::new(at(0));
        assert!(!schedule.is_due(at(99), &both));
        schedule.on_loaded(99);
        assert!(!schedule.is_due(at(9), &both));
        assert!(schedule.is_due(at(10), &both) && !schedule.is_due(at(99), &config("100", "0")));
        schedule.on_loaded(1);
        assert!(schedule.is_due(at(0), &both));
        schedule.on_snapshot_loaded(at(5));
        schedule.on_loaded(1);
        assert!(!schedule.is_due(at(14), &both) && schedule.is_due(at(15), &both));
    }

    #[test]
    fn records_during_a_snapshot_count_for_the_next() {
        let config = config("100", "0");
        let mut schedule = SnapshotSchedule::new(at(0));
        schedule.on_loaded(150);
        schedule.begin(at(1));
        schedule.on_loaded(150);
        assert!(!schedule.is_due(at(2), &config));
        schedule.on_written();
        assert!(schedule.is_due(at(2), &config));
        schedule.begin(at(2));
        schedule.on_written();
        assert!(!schedule.is_due(at(3), &config));
    }
}

//! Settings that a node reads for the metadata log: `metadata.log.*` and `metadata.max.*`.

use std::time::Duration;

use super::super::{
    error::{ConfigError, conflict},
    settings::Settings,
};

/// Size and time limits of the metadata log and its snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct MetadataLogConfig {
    pub segment_bytes: u32,
    pub segment_age: Duration,
    /// Bytes of records between two snapshots.
    pub snapshot_after_bytes: u64,
    /// The longest time between two snapshots, if there is any change; `None` for no limit.
    pub snapshot_interval: Option<Duration>,
    /// The total size of log and snapshots above which old snapshots are deleted.
    pub retention_bytes: Option<u64>,
    /// The age above which a snapshot is deleted, if there is a newer one.
    pub retention: Option<Duration>,
    /// How often an idle controller writes a no-op record.
    pub no_op_interval: Option<Duration>,
    /// The maximum bytes that one quorum Fetch, and one FetchSnapshot, requests.
    pub fetch_max_bytes: i32,
    pub fetch_snapshot_max_bytes: i32,
}

impl MetadataLogConfig {
    pub(super) fn of(settings: &Settings) -> Result<Self, Vec<ConfigError>> {
        let segment = "metadata.log.segment.bytes";
        let least = "metadata.log.segment.min.bytes";
        if settings.int(segment) < settings.int(least) {
            let reason = format!("{segment} must not be below {}", settings.int(least));
            return conflict(&[segment, least], reason);
        }
        let snapshot_interval = settings.millis("metadata.log.max.snapshot.interval.ms");
        let no_op_interval = settings.millis("metadata.max.idle.interval.ms");
        Ok(MetadataLogConfig {
            segment_bytes: settings.int(segment) as u32,
            segment_age: settings.millis("metadata.log.segment.ms").max(Duration::from_millis(1)),
            snapshot_after_bytes: settings
                .int("metadata.log.max.record.bytes.between.snapshots")
                .unsigned_abs(),
            snapshot_interval: (!snapshot_interval.is_zero()).then_some(snapshot_interval),
            retention_bytes: u64::try_from(settings.int("metadata.max.retention.bytes")).ok(),
            retention: settings.duration("metadata.max.retention.ms"),
            no_op_interval: (!no_op_interval.is_zero()).then_some(no_op_interval),
            fetch_max_bytes: settings.int("controller.quorum.fetch.max.bytes") as i32,
            fetch_snapshot_max_bytes: settings.int("controller.quorum.fetch.snapshot.max.bytes")
                as i32,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Side;

    fn config(pairs: &[(&str, &str)]) -> Result<MetadataLogConfig, Vec<ConfigError>> {
        let settings = Settings::from_pairs(Side::Broker, pairs.iter().copied()).unwrap();
        MetadataLogConfig::of(&settings)
    }

    #[test]
    fn defaults_are_kafkas() {
        let config = config(&[]).unwrap();
        assert_eq!((config.segment_bytes, config.snapshot_after_bytes), (1 << 30, 20 << 20));
        assert_eq!(config.snapshot_interval, Some(Duration::from_secs(3600)));
        assert_eq!(config.retention_bytes, Some(100 << 20));
        assert_eq!(config.no_op_interval, Some(Duration::from_millis(500)));
    }

    #[test]
    fn zero_or_less_turns_a_limit_off_and_small_segments_are_for_tests() {
        let never = [
            ("metadata.log.max.snapshot.interval.ms", "0"),
            ("metadata.max.retention.bytes", "-1"),
            ("metadata.max.retention.ms", "-1"),
            ("metadata.max.idle.interval.ms", "0"),
        ];
        let config_of = config(&never).unwrap();
        assert_eq!((config_of.snapshot_interval, config_of.retention_bytes), (None, None));
        assert_eq!((config_of.retention, config_of.no_op_interval), (None, None));
        let small = ("metadata.log.segment.bytes", "4096");
        assert!(config(&[small]).is_err());
        let smaller = ("metadata.log.segment.min.bytes", "4096");
        assert_eq!(config(&[small, smaller]).unwrap().segment_bytes, 4096);
    }
}

//! Maps a group id or transactional id to its partition of an internal topic.

/// Returns the partition that stores the state of `key`: the absolute value of Java's `String.hashCode`, modulo the
/// partition count (`GroupCoordinatorService.partitionFor`, `TransactionStateManager.partitionFor`).
pub fn partition_of_key(key: &str, partitions: i32) -> i32 {
    let hash = key
        .encode_utf16()
        .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // `Utils.abs` maps `Integer.MIN_VALUE` to 0.
    hash.checked_abs().unwrap_or(0) % partitions.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_get_the_partitions_that_java_gives_them() {
        // "abc".hashCode() = 96354 and "polygenelubricants".hashCode() = Integer.MIN_VALUE.
        assert_eq!(partition_of_key("abc", 50), 4);
        assert_eq!(partition_of_key("polygenelubricants", 50), 0);
        // "console-consumer".hashCode() is negative.
        assert!((0..50).contains(&partition_of_key("console-consumer", 50)));
    }
}

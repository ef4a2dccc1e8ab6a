//! Says which partition of an internal topic keeps the state of a group or of a transactional id.

/// Returns the partition that keeps the state of `key`: Java's `String.hashCode` without its sign, modulo the number of
/// partitions (`GroupCoordinatorService.partitionFor`, `TransactionStateManager.partitionFor`).
pub fn partition_of_key(key: &str, partitions: i32) -> i32 {
    let hash = key
        .encode_utf16()
        .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // `Utils.abs` takes the least integer to 0.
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

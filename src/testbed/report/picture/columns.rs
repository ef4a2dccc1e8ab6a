//! Chooses the offsets that a table shows: all of a short log, and of a long one those where something changes.

/// A log with at most this many offsets is shown in full.
const SHORT: i64 = 40;
/// The maximum number of offsets that a longer log shows.
const MAX_COLUMNS: usize = 26;
/// How many offsets to show on either side of a change; the first value that fits is used.
const AROUND: [i64; 5] = [6, 4, 3, 2, 1];
/// This many offsets at the end are always shown.
const LAST: usize = 2;

/// Chooses the columns from `0..end`; `None` marks a gap. `points` are offsets of interest, and `appearance` returns the
/// final appearance of an offset.
pub(super) fn columns<T: PartialEq>(
    end: i64,
    points: &[i64],
    appearance: impl Fn(i64) -> T,
) -> Vec<Option<i64>> {
    if end <= SHORT {
        return (0..end).map(Some).collect();
    }
    let mut changes = vec![0, end];
    changes.extend(points);
    let mut before = appearance(0);
    for offset in 1..end {
        let current = appearance(offset);
        if current != before {
            changes.push(offset);
        }
        before = current;
    }
    let mut choices = AROUND.iter().map(|around| near(&changes, *around, end));
    let shown = choices.find(|offsets| offsets.len() <= MAX_COLUMNS).unwrap_or_else(|| {
        // Too many changes: keep the first ones, which show how the problem began.
        let mut all = near(&changes, AROUND[AROUND.len() - 1], end);
        let last = all.split_off(all.len() - LAST);
        all.truncate(MAX_COLUMNS - LAST);
        all.extend(last);
        all
    });
    let mut columns: Vec<Option<i64>> = Vec::new();
    for offset in shown {
        if let Some(Some(last)) = columns.last()
            && last + 1 != offset
        {
            columns.push(None);
        }
        columns.push(Some(offset));
    }
    columns
}

/// Returns the offsets in `0..end` that are within `around` of a change.
fn near(changes: &[i64], around: i64, end: i64) -> Vec<i64> {
    let near = changes.iter().flat_map(|change| change - around..change + around);
    let mut near: Vec<i64> = near.filter(|offset| (0..end).contains(offset)).collect();
    near.sort_unstable();
    near.dedup();
    near
}

#[cfg(test)]
mod tests {
    use super::columns;

    #[test]
    fn a_long_log_shows_where_it_changes() {
        let laid_out = columns(100, &[], |offset| (40..43).contains(&offset));
        let shown: Vec<i64> = laid_out.iter().flatten().copied().collect();
        let expected: Vec<i64> = (0..4).chain(36..47).chain(96..100).collect();
        assert_eq!(shown, expected);
        assert_eq!(laid_out[4], None, "{laid_out:?}");
        assert_eq!(columns(3, &[], |_| ()), [Some(0), Some(1), Some(2)]);
        assert!(columns(9999, &[], |offset| offset % 2).len() < 50);
    }
}

//! Tests the limit on the bytes of a scenario's records.

use super::load;

/// Returns the line at which a file is too large, if it is. `BIG` stands for 100,000 characters.
fn refused_at(lines: &str) -> Option<usize> {
    let text = format!("scenario = 1\ntopics.t.partitions = 256\n{lines}");
    let problems = load(&text.replace("BIG", &"x".repeat(100_000))).err()?;
    let findings: Vec<_> = problems.findings().collect();
    let [finding] = &findings[..] else { panic!("{findings:#?}") };
    assert!(finding.message.ends_with("and 1073741824 are allowed"), "{finding:?}");
    Some(finding.line)
}

fn producer(name: &str, records: u64, keys: &str) -> String {
    format!("producers.{name} = {{ topic = 't', records = {records}, {keys} }}\n")
}

#[test]
fn every_part_of_a_record_counts() {
    for keys in [
        "value = 'BIG'",
        "key = 'BIG'",
        "headers.a = 'BIG'",
        "headers.BIG = 'a'",
        "samples = ['BIG']",
        "samples = ['{\"a\": \"BIG\"}'], value = '{sample.a}'",
        "samples = ['a', 'BIG'], value = '{sample}{sample}'",
    ] {
        assert_eq!(refused_at(&producer("p", 1_000_000, keys)), Some(3), "{keys}");
        assert_eq!(refused_at(&producer("p", 11_000, keys)), Some(3), "{keys}");
        assert_eq!(refused_at(&producer("p", 10, keys)), None, "{keys}");
    }
    assert_eq!(
        refused_at(&producer("p", 1_000_000, &format!("value = '{}'", "x".repeat(1000)))),
        None
    );
}

#[test]
fn all_senders_count_together() {
    let first = producer("p", 10_000, "value = 'BIG'");
    assert_eq!(refused_at(&first), None);
    assert_eq!(refused_at(&(first.clone() + &producer("q", 1_000, "value = 'BIG'"))), Some(4));
    let caller = "callers.c = { call = 'POST http://s/{i}', requests = 1000, body = 'BIG' }\nservers.s = { program = ['s'], port = 80 }";
    assert_eq!(refused_at(&(first + caller)), Some(4));
}

#[test]
fn a_record_that_is_larger_than_memory_is_not_made() {
    let keys = format!("samples = ['BIGBIGBIGBIGBIG'], value = '{}'", "{sample}".repeat(60_000));
    for records in [0, 1] {
        assert_eq!(refused_at(&producer("p", records, &keys)), Some(3));
    }
}

#[test]
fn the_records_of_steps_count() {
    let steps = |count: usize, keys: &str| {
        let step = format!("{{ at = '1s', do = 'send', node = 'p', {keys} }},");
        refused_at(&format!("{}step = [{}]", producer("p", 1, "value = 'BIG'"), step.repeat(count)))
    };
    assert_eq!(steps(1, "records = 10000"), None);
    assert_eq!(steps(2, "records = 10000"), Some(4));
    for (count, with) in [(1200, "large-record"), (50, "tombstone"), (200, "unusual")] {
        let keys = format!("records = 1, with = '{with}'");
        assert_eq!((steps(1, &keys), steps(count, &keys)), (None, Some(4)), "{with}");
    }
}

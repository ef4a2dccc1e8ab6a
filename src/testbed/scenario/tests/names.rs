//! Tests references to things that share a name.

use super::load;
use crate::to_toml;

const NAMESAKES: &str = "
topics = { parcels = {}, shop = { partitions = 2 }, shop-1 = {} }
producers.shop = { topic = 'parcels', records = 1 }
groups.parcels = { topics = ['parcels'], program = ['sorter'] }
services.parcels = {}";

/// Returns the plan as it is written back, or its problems.
fn resolved(line: &str) -> Result<String, String> {
    let text = format!("scenario = 1\ntitle = 't'\n{line}{NAMESAKES}");
    let plan = load(&text).map_err(|problems| problems.to_string())?.plan;
    assert_eq!(load(&to_toml(&plan)).unwrap().plan, plan);
    Ok(to_toml(&plan).replace('"', "'"))
}

fn holds(guarantee: &str, of: &str) -> String {
    format!("expect = [{{ guarantee = '{guarantee}', of = '{of}', verdict = 'holds' }}]")
}

fn fact(fact: &str, of: &str) -> String {
    format!("expect = [{{ fact = '{fact}', of = '{of}', is = 1 }}]")
}

fn when(event: &str, of: &str) -> String {
    format!("step = [{{ when = '{event}', of = '{of}', do = 'crash', node = 'b1' }}]")
}

fn act(action: &str, node: &str) -> String {
    format!("step = [{{ at = '1s', do = '{action}', node = '{node}' }}]")
}

#[test]
fn a_name_means_the_kind_that_its_key_allows() {
    for (line, written) in [
        (holds("lag-drains", "parcels"), "of = 'parcels'"),
        (holds("lag-drains", "group:parcels"), "of = 'parcels'"),
        (holds("key-order", "parcels"), "of = 'topic:parcels'"),
        (holds("key-order", "producer:shop"), "of = 'producer:shop'"),
        (fact("records", "parcels"), "of = 'topic:parcels'"),
        (fact("lag", "group:parcels partition:shop-1"), "of = 'parcels shop-1'"),
        (when("called", "parcels"), "of = 'service:parcels'"),
        (when("failed", "parcels"), "of = 'group:parcels'"),
        (when("ready", "broker:b1"), "of = 'b1'"),
        (act("crash", "service:parcels"), "node = 'parcels'"),
        (act("crash", "coordinator:group:parcels"), "node = 'coordinator:parcels'"),
        (act("stop", "group:parcels"), "node = 'group:parcels'"),
    ] {
        let text = resolved(&line).unwrap();
        assert!(text.contains(written), "{line}\n{text}");
    }
}

#[test]
fn a_name_that_fits_two_things_or_none_is_rejected() {
    for (line, message) in [
        (when("processed", "parcels"), "write `group:parcels` or `topic:parcels`"),
        (holds("key-order", "shop"), "write `producer:shop` or `topic:shop`"),
        (fact("records", "shop-1"), "write `topic:shop-1` or `partition:shop-1`"),
        (act("stop", "parcels"), "write `group:parcels` or `service:parcels`"),
        (holds("lag-drains", "topic:parcels"), "`topic:parcels` is a topic"),
        (when("called", "group:parcels"), "never occurs"),
        (act("crash", "group:parcels"), "name a member: parcels/1"),
        (act("crash", "server:parcels"), "there is no `server:parcels`"),
        ("groups.other.topics = ['topic:shop']".into(), "write `shop`"),
        ("groups.shop.topics = ['shop']".into(), "already in use"),
    ] {
        let problems = resolved(&line).unwrap_err();
        assert!(problems.contains(message), "{line}\n{problems}");
    }
}

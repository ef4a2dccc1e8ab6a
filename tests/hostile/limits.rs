//! The limits in Kafka's settings: connections, connections per address, idle time, requests in memory.

use std::time::Duration;

use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{ApiVersionsRequest, CreateTopicsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;

use super::untrusted::{Outcome, UntrustedClient, bare_frame, frame_of};
use super::{both_worlds, fixture::Fixture};

both_worlds! {
    at_max_connections_newcomers_wait_until_one_ends with &[("max.connections", "12")];
    an_address_with_all_its_connections_is_turned_away with &[("max.connections.per.ip", "12")];
    a_slow_client_is_not_idle with &[("connections.max.idle.ms", "3000")];
    a_request_that_does_not_go_on_gives_way_to_others with
        &[("queued.max.request.bytes", "100000"), ("socket.request.max.bytes", "100000")];
    absurd_topics_are_rejected with &[];
}

fn request() -> bytes::Bytes {
    frame_of(5, 0, &ApiVersionsRequest::default())
}

/// Opens connections until one is not accepted, and returns them all.
async fn fill(fixture: &Fixture) -> (Vec<UntrustedClient>, UntrustedClient, Outcome) {
    let mut let_in = Vec::new();
    loop {
        assert!(let_in.len() <= 12);
        let mut untrusted = UntrustedClient::open(fixture).await;
        untrusted.send(&request()).await;
        match untrusted.outcome(fixture.pick(Duration::from_secs(1), Duration::from_secs(10))).await
        {
            Outcome::Response(_) => let_in.push(untrusted),
            outcome => return (let_in, untrusted, outcome),
        }
    }
}

async fn at_max_connections_newcomers_wait_until_one_ends(fixture: &Fixture) {
    let (mut let_in, mut waiting, outcome) = fill(fixture).await;
    assert_eq!(outcome, Outcome::Nothing);
    // The two well-behaved clients have connections too.
    assert!((5..12).contains(&let_in.len()), "{}", let_in.len());
    let_in.pop();
    assert_eq!(waiting.correlation(fixture.soon()).await, 5);
    for untrusted in &mut let_in {
        untrusted.call(0, &ApiVersionsRequest::default()).await;
    }
}

async fn an_address_with_all_its_connections_is_turned_away(fixture: &Fixture) {
    let (mut let_in, _, outcome) = fill(fixture).await;
    assert_eq!(outcome, Outcome::Closed);
    // Over TCP the two well-behaved clients have the same address.
    let expected = fixture.pick(12..13, 5..12);
    assert!(expected.contains(&let_in.len()), "{}", let_in.len());
    let_in.pop();
    fixture.pause(Duration::from_millis(500)).await;
    UntrustedClient::open(fixture).await.call(0, &ApiVersionsRequest::default()).await;
}

async fn a_slow_client_is_not_idle(fixture: &Fixture) {
    let mut silent = UntrustedClient::open(fixture).await;
    let mut slow = UntrustedClient::open(fixture).await;
    let request = request();
    let start = fixture.untrusted_env.clock.now();
    for part in request.chunks(request.len().div_ceil(4)) {
        slow.send(part).await;
        fixture.pause(Duration::from_secs(1)).await;
    }
    assert_eq!(slow.correlation(fixture.soon()).await, 5);
    assert_eq!(silent.outcome(fixture.soon()).await, Outcome::Closed);
    assert_eq!(slow.outcome(fixture.soon()).await, Outcome::Closed);
    let lived = fixture.untrusted_env.clock.now() - start;
    assert!(lived >= Duration::from_secs(6), "{lived:?}");
}

/// Regression test: one client that started a large request used to be able to block all others, as it can in Kafka.
async fn a_request_that_does_not_go_on_gives_way_to_others(fixture: &Fixture) {
    let large = bare_frame(9999, 0, 1, &[0; 99_988]);
    let mut hogs = Vec::new();
    for _ in 0..3 {
        let mut hog = UntrustedClient::open(fixture).await;
        hog.send(&large[..99_900]).await;
        fixture.pause(Duration::from_millis(200)).await;
        UntrustedClient::open(fixture).await.call(0, &ApiVersionsRequest::default()).await;
        hogs.push(hog);
    }
    // Together they exceed the memory limit for requests.
    assert_eq!(hogs[0].outcome(fixture.soon()).await, Outcome::Closed);
    assert_eq!(hogs[1].outcome(Duration::from_secs(1)).await, Outcome::Nothing);
}

async fn absurd_topics_are_rejected(fixture: &Fixture) {
    let topic = |name: String, partitions| {
        CreatableTopic::default()
            .with_name(TopicName(StrBytes::from_string(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(1)
    };
    let mut untrusted = UntrustedClient::open(fixture).await;
    let absurd = vec![topic("absurd".into(), i32::MAX)];
    let many = (0..1_000).map(|index| topic(format!("many-{index}"), 10_000)).collect();
    for topics in [absurd, many] {
        let request = CreateTopicsRequest::default().with_topics(topics);
        let response = untrusted.call(7, &request).await;
        assert!(response.topics.iter().all(|topic| topic.error_code != 0));
    }
}

//! The identity of sends, and the producers of a process.

use kafka_protocol::messages::{produce_request::*, produce_response::*};
use proptest::prelude::*;
use retrial_types::{ProducerEpoch, ProducerId, Sequence};

use super::*;

/// The producer id, epoch and sequence number of a producer that is not idempotent.
const PLAIN: (i64, i16, i32) = (-1, -1, -1);

fn request(values: &[&'static str], timestamp: i64, number: (i64, i16, i32)) -> ProduceRequest {
    let options = BatchOptions {
        producer_id: ProducerId(number.0),
        producer_epoch: ProducerEpoch(number.1),
        base_sequence: Sequence(number.2),
        ..BatchOptions::default()
    };
    let data =
        PartitionProduceData::default().with_records(Some(batch(values, timestamp, &options)));
    let topic = TopicProduceData::default().with_name(orders()).with_partition_data(vec![data]);
    ProduceRequest::default().with_acks(-1).with_topic_data(vec![topic])
}

impl Process {
    fn send(
        &mut self,
        values: &[&'static str],
        timestamp: i64,
        number: (i64, i16, i32),
    ) -> Pending {
        self.request(7, &request(values, timestamp, number))
    }

    fn produced(&mut self, to: Pending, error: Option<ResponseError>) {
        self.produced_at(0, to, error);
    }

    fn produced_at(&mut self, partition: i32, to: Pending, error: Option<ResponseError>) {
        let result = PartitionProduceResponse::default()
            .with_index(partition)
            .with_error_code(error.map_or(0, |it| it.code()));
        let topic = TopicProduceResponse::default()
            .with_name(orders())
            .with_partition_responses(vec![result]);
        self.respond(to, &ProduceResponse::default().with_responses(vec![topic]));
    }

    fn deliver(&mut self, values: &[&'static str], timestamp: i64, number: (i64, i16, i32)) {
        let sent = self.send(values, timestamp, number);
        self.produced(sent, None);
    }

    fn is_librdkafka(&mut self) {
        self.request(
            3,
            &ApiVersionsRequest::default().with_client_software_name("librdkafka".into()),
        );
    }

    fn send_in_transaction(
        &mut self,
        id: &'static str,
        value: &'static str,
        number: (i64, i16, i32),
    ) {
        let id = Some(StrBytes::from(id).into());
        let sent = self.request(7, &request(&[value], 5, number).with_transactional_id(id));
        self.produced(sent, None);
    }
}

proptest! {
    /// The loss of a send shows only if its acknowledgement is in the history. No send here is a retry.
    #[test]
    fn each_equal_send_keeps_its_acknowledgement(
        sends in prop::collection::vec((0..2, 0..3_u64, 5..7_i64, any::<bool>()), 2..5),
        (is_transactional, is_librdkafka, is_unique) in any::<(bool, bool, bool)>(),
    ) {
        let mut app = Process::new();
        app.wire.expect_unique_records(is_unique);
        if is_librdkafka {
            app.is_librdkafka();
        }
        let (mut sequences, mut pending) = ([0, 0], Vec::new());
        for (index, &(partition, seconds, timestamp, is_awaited)) in (0..).zip(&sends) {
            let sequence = &mut sequences[partition as usize];
            // Without sequence numbers, only its partition tells a send from a retry.
            let (number, partition) = if is_transactional { ((7, 0, *sequence), partition) } else { (PLAIN, index) };
            *sequence += 1;
            let mut request = request(&["a"], timestamp, number);
            request.transactional_id = is_transactional.then(|| StrBytes::from("one").into());
            request.topic_data[0].partition_data[0].index = partition;
            pending.push((partition, app.request(7, &request)));
            app.wait(seconds);
            if is_awaited || index as usize + 1 == sends.len() {
                pending.drain(..).for_each(|(partition, sent)| app.produced_at(partition, sent, None));
            }
        }
        let events = app.take_events();
        prop_assert_eq!(events.matches("ok app#").count(), sends.len(), "{}", events);
    }

    #[test]
    fn an_equal_send_beside_a_slow_request_is_a_retry_only_if_records_are_unique(
        (seconds, is_librdkafka, is_unique) in (1..90_u64, any::<bool>(), any::<bool>()),
    ) {
        let mut app = Process::new();
        app.wire.expect_unique_records(is_unique);
        if is_librdkafka {
            app.is_librdkafka();
        }
        let first = app.send(&["a"], 5, PLAIN);
        app.wait(seconds);
        let second = app.send(&["a"], 5, PLAIN);
        app.produced(first, None);
        app.produced(second, None);
        let events = app.take_events();
        prop_assert_eq!(events.matches("ok app#").count(), if is_unique { 1 } else { 2 }, "{}", &events);
        prop_assert_eq!(events.contains("uncertain Sends"), !is_unique, "{}", events);
    }
}

#[test]
fn a_retry_is_known_although_it_is_encoded_and_batched_again() {
    for [first, second] in [[PLAIN; 2], [(7, 0, 0), (7, 0, 1)]] {
        let mut app = Process::new();
        app.send(&["a", "b"], 5, first);
        app.disconnect();
        app.deliver(&["a"], 9, first);
        app.deliver(&["b", "c"], 9, second);
        let retry = "try 2 after NetworkException";
        assert_eq!(
            app.take_events(),
            format!(
                "sent app#0; sent app#1; {retry}; ok app#0; sent app#2; {retry}; ok app#1; ok app#2"
            )
        );
    }
}

#[test]
fn a_retry_under_a_new_epoch_is_the_same_send() {
    let mut app = Process::new();
    app.is_librdkafka();
    let sent = app.send(&["a"], 5, (7, 0, 3));
    app.produced(sent, Some(ResponseError::OutOfOrderSequenceNumber));
    app.deliver(&["a"], 5, (7, 1, 0));
    assert_eq!(app.take_events(), "sent app#0; try 2 after OutOfOrderSequenceException; ok app#0");
}

#[test]
fn the_applications_resend_is_a_second_attempt() {
    for [first, second] in [[PLAIN; 2], [(7, 0, 0), (7, 1, 0)]] {
        let mut app = Process::new();
        app.send(&["a"], 5, first);
        app.disconnect();
        app.is_librdkafka();
        app.deliver(&["a"], 2005, second);
        assert_eq!(app.take_events(), "sent app#0; unknown app#0; sent app#0.2; ok app#0.2");
    }
}

#[test]
fn a_resend_may_overtake_the_response_for_which_the_application_has_timed_out() {
    let mut app = Process::new();
    app.is_librdkafka();
    let first = app.send(&["a"], 5, (7, 0, 0));
    app.wait(2);
    app.send(&["a"], 2005, (7, 0, 1));
    app.produced(first, None);
    assert_eq!(app.take_events(), "sent app#0; sent app#0.2; ok app#0");
}

#[test]
fn equal_records_are_separate_sends_if_nothing_went_wrong() {
    let mut app = Process::new();
    app.deliver(&["a"], 5, PLAIN);
    app.send(&["a", "a"], 5, PLAIN);
    app.send(&["a"], 5, PLAIN);
    assert_eq!(
        app.take_events(),
        "sent app#0; ok app#0; sent app#1; like app#0; sent app#2; like app#1; sent app#3; like app#2"
    );
}

#[test]
fn only_sequence_numbers_distinguish_a_retry_from_an_equal_record() {
    for (number, is_uncertain) in [(PLAIN, true), ((7, 0, 0), false)] {
        let mut app = Process::new();
        app.send(&["a", "a"], 5, number);
        app.disconnect();
        app.deliver(&["a", "a"], 5, number);
        assert_eq!(app.take_events().contains("uncertain Sends"), is_uncertain);
    }
}

#[test]
fn an_equal_record_after_a_slow_acknowledgement_may_be_a_resend() {
    let mut app = Process::new();
    let sent = app.send(&["a"], 5, PLAIN);
    app.wait(30);
    app.produced(sent, None);
    app.send(&["a"], 9, PLAIN);
    assert_eq!(app.take_events(), "sent app#0; ok app#0; uncertain Sends; sent app#1; like app#0");
}

#[test]
fn a_batch_is_retried_after_its_late_acknowledgement_only_if_records_are_unique() {
    for (timestamp, is_retry) in [(5, true), (5, false), (6, false)] {
        let mut app = Process::new();
        app.is_librdkafka();
        app.wire.expect_unique_records(is_retry);
        let sent = app.send(&["a"], 5, PLAIN);
        app.wait(2);
        app.produced(sent, None);
        app.deliver(&["a"], timestamp, PLAIN);
        let events = app.take_events();
        assert_eq!(events.contains("try 2"), is_retry, "{events}");
        assert_eq!(events.contains("uncertain"), !is_retry, "{events}");
    }
}

#[test]
fn equal_records_are_one_record_if_the_scenario_declares_them_unique() {
    let mut app = Process::new();
    app.wire.expect_unique_records(true);
    app.send(&["a", "a", "b"], 5, PLAIN);
    assert_eq!(app.take_events(), "sent app#0; sent app#0.2; sent app#1");
}

#[test]
fn a_unique_record_is_known_after_each_restart() {
    let mut app = Process::new();
    app.wire.expect_unique_records(true);
    app.send(&["a"], 5, PLAIN);
    let mut app = app.restart();
    app.send(&["a", "b"], 9, PLAIN);
    assert_eq!(app.take_events(), "sent app#0.2; sent app#1");
    let mut app = app.restart();
    app.send(&["b", "a"], 13, PLAIN);
    assert_eq!(app.take_events(), "sent app#1.2; sent app#0.3");
}

#[test]
fn an_attempt_at_a_unique_record_belongs_to_the_transaction_that_made_it() {
    let mut app = Process::new();
    app.wire.expect_unique_records(true);
    app.send_in_transaction("one", "a", (7, 0, 0));
    app.take_events();
    app.send_in_transaction("two", "a", (8, 0, 0));
    assert_eq!(
        app.take_events(),
        "+producer-2 begun; +producer-2 sent app#0.2; +producer-2 ok app#0.2"
    );
    app.send_in_transaction("one", "a", (7, 0, 1));
    assert_eq!(app.take_events(), "sent app#0.3; ok app#0.3");
}

#[test]
fn an_equal_record_after_a_restart_may_be_a_resend() {
    let mut app = Process::new();
    app.deliver(&["a"], 5, PLAIN);
    let mut app = app.restart();
    app.send(&["a", "b"], 9, PLAIN);
    assert_eq!(app.take_events(), "sent app#1; perhaps again app#0; sent app#2");
}

#[test]
fn an_equal_record_of_a_replacement_producer_may_be_a_resend() {
    let mut app = Process::new();
    app.deliver(&["a"], 5, (7, 0, 0));
    app.disconnect();
    app.send(&["a"], 9, (8, 0, 0));
    assert_eq!(app.take_events(), "sent app#0; ok app#0; sent app#1; perhaps again app#0");
}

#[test]
fn equal_records_that_waited_in_the_buffer_are_no_proven_resend() {
    let mut app = Process::new();
    app.send(&["a"], 5, PLAIN);
    app.send(&["a"], 5005, PLAIN);
    assert_eq!(app.take_events(), "sent app#0; uncertain Sends; sent app#1; like app#0");
}

#[test]
fn another_record_under_a_reused_sequence_number_ends_the_first() {
    let mut app = Process::new();
    app.is_librdkafka();
    let sent = app.send(&["a"], 5, (7, 0, 0));
    app.produced(sent, Some(ResponseError::NotLeaderOrFollower));
    app.deliver(&["b"], 5, (7, 0, 0));
    assert_eq!(app.take_events(), "sent app#0; sent app#1; unknown app#0; ok app#1");
}

#[test]
fn a_batch_is_still_open_when_its_successor_is_acknowledged() {
    let mut app = Process::new();
    app.is_librdkafka();
    let sent = app.send(&["a"], 5, (7, 0, 0));
    app.produced(sent, Some(ResponseError::RequestTimedOut));
    app.deliver(&["b"], 5, (7, 0, 1));
    assert_eq!(app.take_events(), "sent app#0; sent app#1; ok app#1");
}

#[test]
fn a_client_that_reorders_its_retries_has_not_abandoned_them() {
    let mut app = Process::new();
    app.send(&["a"], 5, (7, 0, 0));
    app.disconnect();
    app.deliver(&["b"], 5, (7, 0, 0));
    assert_eq!(app.take_events(), "sent app#0; sent app#1; ok app#1");
    app.wait(60);
    app.deliver(&["c"], 5, (7, 0, 1));
    assert_eq!(app.take_events(), "sent app#2; unknown app#0; ok app#2");
}

#[test]
fn a_rejected_retry_may_be_in_the_log() {
    let mut app = Process::new();
    app.send(&["a"], 5, PLAIN);
    app.disconnect();
    let sent = app.send(&["a", "b"], 5, PLAIN);
    app.take_events();
    app.produced(sent, Some(ResponseError::TopicAuthorizationFailed));
    assert_eq!(app.take_events(), "unknown app#0; failed app#1");
}

#[test]
fn producers_that_live_side_by_side_have_their_own_names() {
    let mut app = Process::new();
    app.on(1).send(&["a"], 5, (7, 0, 0));
    app.on(2).send(&["b"], 5, (8, 0, 0));
    app.on(3).send(&["c"], 5, PLAIN);
    app.on(4).send(&["d"], 5, (7, 0, 1));
    assert_eq!(
        app.take_events(),
        "sent app#0; +producer-2 sent app+producer-2#0; +producer-3 sent app+producer-3#0; sent app#1"
    );
    let mut setup = retrial_history::Setup::default();
    app.written.describe(&mut setup);
    assert_eq!(
        setup.producers.values().map(|it| it.idempotent).collect::<Vec<_>>(),
        [true, true, false]
    );
}

#[test]
fn each_transactional_id_has_its_own_transactions() {
    let mut app = Process::new();
    app.send_in_transaction("one", "a", (7, 0, 0));
    app.send_in_transaction("two", "a", (8, 0, 0));
    app.take_events();
    let end = EndTxnRequest::default().with_transactional_id(StrBytes::from("one").into());
    let end = app.request(3, &end);
    app.respond(end, &EndTxnResponse::default());
    app.send_in_transaction("two", "b", (8, 0, 1));
    app.send_in_transaction("one", "a", (7, 0, 1));
    assert_eq!(
        app.take_events(),
        "Abort; ended ok; +producer-2 sent app+producer-2#1; +producer-2 ok app+producer-2#1; begun; \
         sent app#1; perhaps again app+producer-2#0; ok app#1"
    );
}

#[test]
fn a_new_epoch_ends_the_open_transaction() {
    let mut app = Process::new();
    app.send_in_transaction("one", "a", (7, 0, 0));
    let id = Some(StrBytes::from("one").into());
    let init = app.request(2, &InitProducerIdRequest::default().with_transactional_id(id));
    app.respond(init, &InitProducerIdResponse::default());
    app.send_in_transaction("one", "a", (7, 1, 0));
    assert_eq!(
        app.take_events(),
        "begun; sent app#0; ok app#0; initialised; begun; sent app#1; perhaps again app#0; ok app#1"
    );
}

#[test]
fn skipped_sequence_numbers_show_records_that_never_left_the_client() {
    for (sequence, is_uncertain) in [(2, false), (3, true)] {
        let mut app = Process::new();
        app.deliver(&["a", "b"], 5, (7, 0, 0));
        app.deliver(&["c"], 6, (7, 0, sequence));
        assert_eq!(app.take_events().contains("uncertain Drops"), is_uncertain);
    }
}

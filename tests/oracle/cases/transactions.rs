//! Transactions: their steps, their errors, and their traces on the disk.

use bytes::Bytes;
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeProducersRequest,
    DescribeTransactionsRequest, EndTxnRequest, InitProducerIdRequest, ListOffsetsRequest,
    ListTransactionsRequest, OffsetFetchRequest, ProduceRequest, TransactionalId,
    TxnOffsetCommitRequest, WriteTxnMarkersRequest,
    add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction},
    describe_producers_request::TopicRequest,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
    write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
};
use retrial_protocol::batch::{BatchOptions, Compression};
use retrial_types::{ProducerEpoch, ProducerId, Sequence};
use uuid::Uuid;

use super::groups::member_of;
use super::records::{at, batch, fetch_from, produce_to};
use crate::oracle::{message::message, session::Session};

/// A transactional id with its producer's id and epoch.
#[derive(Clone, Copy)]
struct Producer {
    name: &'static str,
    id: i64,
    epoch: i16,
}

/// Returns the request for a producer's identity. A new process has -1 for its id and epoch.
fn init(name: &'static str, producer_id: i64, producer_epoch: i16) -> InitProducerIdRequest {
    let init =
        message!(InitProducerIdRequest { transactional_id: name, producer_id, producer_epoch });
    init.with_transaction_timeout_ms(60_000)
}

impl Producer {
    fn init(session: &mut Session<'_>, name: &'static str) -> Self {
        // While its last transaction ends, the coordinator returns CONCURRENT_TRANSACTIONS.
        let initialised =
            session.until(4, &init(name, -1, -1), |response| response.error_code == 0);
        Producer { name, id: initialised.producer_id.0, epoch: initialised.producer_epoch }
    }

    fn add(self, topic: &'static str, partition: i32) -> AddPartitionsToTxnRequest {
        let topic = message!(AddPartitionsToTxnTopic { name: topic, partitions: [partition] });
        message!(AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.name,
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: [topic]
        })
    }

    /// As [`Producer::add`], in the form that brokers use.
    fn verify(self, topic: &'static str, partition: i32) -> AddPartitionsToTxnRequest {
        let topic = message!(AddPartitionsToTxnTopic { name: topic, partitions: [partition] });
        let transaction = message!(AddPartitionsToTxnTransaction {
            transactional_id: self.name,
            producer_id: self.id,
            producer_epoch: self.epoch,
            verify_only: true,
            topics: [topic]
        });
        message!(AddPartitionsToTxnRequest { transactions: [transaction] })
    }

    fn add_offsets(self, group_id: &'static str) -> AddOffsetsToTxnRequest {
        let Producer { name: transactional_id, id: producer_id, epoch: producer_epoch } = self;
        message!(AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id })
    }

    fn produce(self, topic: &'static str, id: Uuid, records: Bytes) -> ProduceRequest {
        produce_to(topic, id, 0, records)
            .with_transactional_id(Some(TransactionalId(self.name.into())))
    }

    /// Both the name and the id of the topic are set: each version has one of them.
    fn commit_offset(
        self,
        group: &'static str,
        topic: &'static str,
        id: Uuid,
    ) -> TxnOffsetCommitRequest {
        let partition = message!(TxnOffsetCommitRequestPartition { committed_offset: 5 });
        let topic = message!(TxnOffsetCommitRequestTopic {
            name: topic,
            partitions: [partition],
            topic_id: id
        });
        message!(TxnOffsetCommitRequest {
            transactional_id: self.name,
            group_id: group,
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: [topic]
        })
    }

    fn end(self, committed: bool) -> EndTxnRequest {
        let Producer { name: transactional_id, id: producer_id, epoch: producer_epoch } = self;
        message!(EndTxnRequest { transactional_id, producer_id, producer_epoch, committed })
    }

    fn options(self, sequence: i32) -> BatchOptions {
        BatchOptions {
            producer_id: ProducerId(self.id),
            producer_epoch: ProducerEpoch(self.epoch),
            base_sequence: Sequence(sequence),
            transactional: true,
            ..BatchOptions::default()
        }
    }
}

pub fn transactions(session: &mut Session<'_>) {
    let topic = session.topic("written", 1, &[]);
    for (version, committed) in [(3, true), (4, false)] {
        session.about("a transaction from begin to end");
        let producer = Producer::init(session, "writer");
        session.call(3, &producer.add("written", 0));
        let records = batch(Compression::None, Some("k"), &["a", "b"], &producer.options(0));
        session.call(11, &producer.produce("written", topic, records));
        session.call(version, &producer.add_offsets("reader"));
        session.call(version, &producer.commit_offset("reader", "written", topic));
        session.about("as consumers see it");
        let fetch = fetch_from("written", topic, at(0));
        session.call(12, &fetch);
        session.call(12, &fetch.with_isolation_level(1));
        let last = message!(ListOffsetsPartition { timestamp: -1 });
        let last = message!(ListOffsetsTopic { name: "written", partitions: [last] });
        for isolation_level in [0, 1] {
            let topics = [last.clone()];
            session
                .call(7, &message!(ListOffsetsRequest { replica_id: -1, isolation_level, topics }));
        }
        session.about("as an operator sees it");
        session.call_all_versions(&message!(DescribeTransactionsRequest {
            transactional_ids: ["writer"]
        }));
        session.call_all_versions(&message!(ListTransactionsRequest {
            producer_id_filters: [producer.id]
        }));
        let requested = message!(TopicRequest { name: "written", partition_indexes: [0, 7] });
        session.call_all_versions(&message!(DescribeProducersRequest { topics: [requested] }));
        let topic = message!(OffsetFetchRequestTopics { name: "written", partition_indexes: [0] });
        let group = message!(OffsetFetchRequestGroup { group_id: "reader", topics: [topic] });
        for require_stable in [true, false] {
            session
                .call(8, &message!(OffsetFetchRequest { groups: [group.clone()], require_stable }));
        }
        session.about("its end, and once more");
        session.call(version, &producer.end(committed));
        await_end(session, "writer");
        session.call(version, &producer.end(committed));
        session.call(version, &producer.end(!committed));
        let fetch = message!(OffsetFetchRequest { groups: [group.clone()], require_stable: true });
        session.until(8, &fetch, |response| {
            response.groups[0].topics[0].partitions[0].error_code == 0
        });
        session.call(8, &fetch);
    }
    session.about("with the second protocol of transactions, each end begins an epoch");
    let mut producer = Producer::init(session, "writer");
    session.call(5, &producer.end(true));
    let records = batch(Compression::None, Some("k"), &["a"], &producer.options(0));
    session.call(12, &producer.produce("written", topic, records));
    session.call(5, &producer.commit_offset("reader", "written", topic));
    session.call(6, &producer.commit_offset("reader", "written", topic));
    let ended = session.call(5, &producer.end(true));
    (producer.id, producer.epoch) = (ended.producer_id.0, ended.producer_epoch);
    await_end(session, "writer");
    session.call(5, &producer.end(false));
    await_end(session, "writer");
    session.disk("written-0");
    session.call(12, &fetch_from("written", topic, at(0)).with_isolation_level(1));
}

/// Producers continue after errors (KIP-360), and commit offsets for members of a group (KIP-447).
pub fn continuing(session: &mut Session<'_>) {
    let topic = session.topic("continued", 1, &[]);
    let first = Producer::init(session, "continuing");
    let init = |id, epoch| init("continuing", id, epoch);
    session
        .about("with its epoch, with the same one again, with one to come, and as a new process");
    session.call(4, &init(first.id, first.epoch));
    session.call(4, &init(first.id, first.epoch));
    session.call(4, &init(first.id, first.epoch + 7));
    session.call(4, &init(-1, -1));
    session.about("while its last process has an open transaction");
    let old = Producer::init(session, "continuing");
    session.call(3, &old.add("continued", 0));
    session.call(4, &init(-1, -1));
    let new = Producer::init(session, "continuing");
    session.call(3, &old.add("continued", 0));
    session.call(3, &old.end(true));
    session.about("offsets of members");
    let member = member_of(session, "continuing");
    session.call(3, &new.add_offsets("continuing"));
    for (member, generation) in
        [(member.clone(), 1), (member, 7), ("unknown".into(), 1), ("".into(), 1), ("".into(), -1)]
    {
        let mut commit = new.commit_offset("continuing", "continued", topic);
        (commit.member_id, commit.generation_id_or_member_epoch) = (member, generation);
        session.call(3, &commit);
    }
    session.call(3, &new.commit_offset("continuing", "continued-none", topic));
    let nowhere =
        new.commit_offset("nowhere", "continued", topic).with_generation_id_or_member_epoch(1);
    for version in [3, 6] {
        session.call(version, &nowhere);
    }
    session.call(3, &new.end(false));
}

/// Waits until the coordinator has written all markers.
fn await_end(session: &mut Session<'_>, producer: &'static str) {
    let ask = message!(DescribeTransactionsRequest { transactional_ids: [producer] });
    session.until(0, &ask, |response| {
        response.transaction_states[0].transaction_state.starts_with("Complete")
    });
}

pub fn errors(session: &mut Session<'_>) {
    let topic = session.topic("refused", 1, &[]);
    session.about("begin");
    for (name, timeout, id, epoch) in [
        (Some("refused"), 60_000, -1, -1),
        (Some("refused"), 0, -1, -1),
        (Some("refused"), 100_000_000, -1, -1),
        (Some(""), 60_000, -1, -1),
        (Some("refused"), 60_000, 5, -1),
        (Some("refused"), 60_000, 999_999, 0),
        (None, 0, 5, 5),
    ] {
        let name = name.map(|name| TransactionalId(name.into()));
        session.call_all_versions(
            &init("", id, epoch).with_transactional_id(name).with_transaction_timeout_ms(timeout),
        );
    }
    let good = Producer::init(session, "refused");
    let unknown = Producer { name: "nobody", id: 5, epoch: 0 };
    let other_id = Producer { id: 999_999, ..good };
    let old = Producer { epoch: good.epoch - 1, ..good };
    let new = Producer { epoch: good.epoch + 1, ..good };
    let nameless = Producer { name: "", ..good };
    for (who, producer) in [
        ("a transactional id that does not exist", unknown),
        ("another producer id", other_id),
        ("an old epoch", old),
        ("an epoch to come", new),
        ("no transactional id", nameless),
    ] {
        session.about(who);
        session.call_all_versions(&producer.add("refused", 0));
        session.call_all_versions(&producer.verify("refused", 0));
        session.call_all_versions(&producer.add_offsets("reader"));
        session.call_all_versions(&producer.commit_offset("reader", "refused", topic));
        session.call_all_versions(&producer.end(true));
    }
    session.about("topics that do not exist, and a partition that is not in the transaction");
    session.call_all_versions(&good.add("refused", 7));
    session.call_all_versions(&good.add("refused-none", 0));
    session.call_all_versions(&good.verify("refused", 0));
    session.call_all_versions(&good.add_offsets(""));
    session.call_all_versions(&good.commit_offset("", "refused", topic));
    session.call(6, &good.commit_offset("reader", "", Uuid::from_u128(7)));
    session.call(3, &good.end(true));
    await_end(session, "refused");
    session.call_all_versions(&good.end(true));
    session.about("questions about nothing");
    let names = ["nobody", ""];
    session.call_all_versions(&message!(DescribeTransactionsRequest { transactional_ids: names }));
    session
        .call_all_versions(&message!(ListTransactionsRequest { state_filters: ["Odd", "Dead"] }));
    session.call_all_versions(&message!(ListTransactionsRequest {
        transactional_id_pattern: "refus.*",
        state_filters: ["Empty"]
    }));
    session.call_all_versions(&message!(ListTransactionsRequest { transactional_id_pattern: "(" }));
    session.call_all_versions(&message!(ListTransactionsRequest { duration_filter: 1_000_000 }));
    let requested = message!(TopicRequest { name: "refused-none", partition_indexes: [0] });
    session.call_all_versions(&message!(DescribeProducersRequest { topics: [requested] }));
}

/// An operator ends a hanging transaction with these.
pub fn markers(session: &mut Session<'_>) {
    let topic = session.topic("marked", 1, &[]);
    let producer = Producer::init(session, "marker");
    session.until(3, &producer.add("marked", 0), |response| {
        response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code == 0
    });
    let records = batch(Compression::None, Some("k"), &["a"], &producer.options(0));
    session.call_unrecorded(11, &producer.produce("marked", topic, records));
    let mut write = |name: &'static str, partition, epoch, coordinator| {
        let topic = message!(WritableTxnMarkerTopic { name, partition_indexes: [partition] });
        let marker = message!(WritableTxnMarker {
            producer_id: producer.id,
            producer_epoch: epoch,
            coordinator_epoch: coordinator,
            topics: [topic]
        });
        session.call_all_versions(&message!(WriteTxnMarkersRequest { markers: [marker] }));
    };
    write("marked", 7, producer.epoch, 0);
    write("marked-none", 0, producer.epoch, 0);
    write("marked", 0, producer.epoch - 1, 0);
    write("marked", 0, producer.epoch, 5);
    write("marked", 0, producer.epoch, 5);
    write("marked", 0, producer.epoch, 4);
    session.disk("marked-0");
}

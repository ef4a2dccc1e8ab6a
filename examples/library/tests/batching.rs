//! A consumer that collects orders over several polls, and writes them to its database in bulk.

use retrial::{Fault, Guarantee, Member, Node, Record, Sim};
use std::time::Duration;

const BATCH_SIZE: usize = 10;

/// Stands in for one bulk `INSERT`.
async fn write(node: &Node, batch: &mut Vec<Record>) {
    node.sleep(Duration::from_millis(50)).await;
    for record in batch.drain(..) {
        node.processed(&record);
    }
}

/// The bug: a commit covers all that was polled, including the orders that are still in the batch.
async fn commits_after_each_poll(mut member: Member) -> retrial::Result {
    let mut batch = Vec::new();
    loop {
        let records = member.poll().await?;
        let is_idle = records.is_empty();
        batch.extend(records);
        if batch.len() >= BATCH_SIZE || (is_idle && !batch.is_empty()) {
            write(&member, &mut batch).await;
        }
        member.commit().await?;
    }
}

/// The fix: commit only once the batch is written.
async fn commits_after_each_write(mut member: Member) -> retrial::Result {
    let mut batch = Vec::new();
    loop {
        let records = member.poll().await?;
        let is_idle = records.is_empty();
        batch.extend(records);
        if batch.len() >= BATCH_SIZE || (is_idle && !batch.is_empty()) {
            write(&member, &mut batch).await;
            member.commit().await?;
        }
    }
}

fn sim() -> Sim {
    Sim::new(3)
        .topic("orders", 3)
        .producer("shop", "orders", 45)
        // Orders trickle in, so that a batch spans several polls.
        .set("producers.shop.every", "200ms")
        .group("billing", "orders", 2)
        .config("billing", "auto.offset.reset", "earliest")
        .config("billing", "enable.auto.commit", false)
        .chaos([Fault::Crash, Fault::NetworkPartition])
        .expect(Guarantee::ProcessedAtLeastOnce, "billing")
}

#[test]
#[should_panic(expected = "committed-before-processing")]
fn committing_after_each_poll_loses_orders() {
    sim().member_code("billing", commits_after_each_poll).check(0..20);
}

#[test]
fn committing_after_each_write_loses_nothing() {
    sim().member_code("billing", commits_after_each_write).check(0..20);
}

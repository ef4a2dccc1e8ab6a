use retrial::{Fault, Guarantee, Member, Sim};
use std::time::Duration;

async fn billing(mut member: Member) -> retrial::Result {
    loop {
        for record in member.poll().await? {
            member.sleep(Duration::from_millis(20)).await;
            member.processed(&record);
        }
        member.commit().await?;
    }
}

#[test]
fn billing_loses_nothing() {
    Sim::new(3)
        .topic("orders", 3)
        .producer("shop", "orders", 30)
        .group("billing", "orders", 2)
        .config("billing", "auto.offset.reset", "earliest")
        .config("billing", "enable.auto.commit", false)
        .member_code("billing", billing)
        .chaos([Fault::Crash, Fault::NetworkPartition])
        .expect(Guarantee::ProcessedAtLeastOnce, "billing")
        .check(0..100);
}

//! DescribeTransactions and ListTransactions.

use super::*;

#[test]
fn transactions_are_described_and_listed() {
    coordinator().plays(transcript!(@r"
    init a id=pay-1
        + pay-1 Empty 1000:0
        * initialized 1000:0
        a <- init 1000:0
    tick 5s
    init b id=pay-2
        + pay-2 Empty 1001:0
        * initialized 1001:0
        b <- init 1001:0
    add b q-1 p-0 p-3 id=pay-2
        + pay-2 Ongoing 1001:0 [p-0 p-3 q-1]
        * began by 1001:0
        * added [p-0 p-3 q-1]
        b <- add q-1 ok p-0 ok p-3 ok
    describe pay-2
        Ongoing 1001:0 timeout 60000 since 5000 p-0,3 q-1
    describe pay-3
        TRANSACTIONAL_ID_NOT_FOUND
    list
        pay-1 Empty 1000
        pay-2 Ongoing 1001
    list states=Ongoing,Dead,Open
        pay-2 Ongoing 1001
        unknown state Open
    list producers=1000
        pay-1 Empty 1000
    tick 3s
    list longer=3000 states=Ongoing
    list longer=2999 states=Ongoing
        pay-2 Ongoing 1001
    list pattern=pay-[13]
        pay-1 Empty 1000
    list pattern=pay
    list pattern=pay-[
        INVALID_REGULAR_EXPRESSION
    "));
}

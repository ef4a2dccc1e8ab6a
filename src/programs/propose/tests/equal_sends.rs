//! A program means to send equal records, each in a transaction of its own. One that is lost never passes for another.

use proptest::{prelude::*, sample::select};

use super::*;

/// What becomes of one send.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Fate {
    Committed,
    Retried,
    Lost,
    /// Its retry goes to the wrong partition.
    Misplaced,
}

fn send(record: u64, partition: i32) -> String {
    format!("topic~bills value.id=order-{record}>{partition};")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn an_equal_send_hides_no_loss_in_the_serial_run(
        sends in prop::collection::vec((0..2, select(&[Fate::Committed, Fate::Retried, Fate::Lost, Fate::Misplaced][..])), 1..4),
        affected in 1..=4_u64,
    ) {
        let steps = |record: u64| String::from_iter(sends.iter().map(|&(partition, fate)| {
            let aborted = format!("aborted {} @1;", send(record, partition));
            match if record < affected { fate } else { Fate::Committed } {
                Fate::Committed => send(record, partition),
                Fate::Retried => aborted + &send(record, partition),
                Fate::Lost => aborted,
                Fate::Misplaced => aborted + &send(record, 2),
            }
        }));
        let program = |record, _| steps(record);
        let spec = proposed_spec(&plan(""), program);
        let is_asked = spec.setup.untested.iter().any(|it| it.answer.contains("aborted records"));
        prop_assert_eq!(is_asked, sends.iter().any(|(_, fate)| *fate != Fate::Committed));
    }

    #[test]
    fn a_repetition_hides_no_loss_in_another_partition(reached in prop::collection::vec(0..3, 0..6)) {
        let broadcast: Program = |record, _| (0..3).map(|partition| send(record, partition)).collect();
        let sends = String::from_iter(reached.iter().map(|partition| send(3, *partition)));
        let verdict = judge(broadcast, &[0, 1, 2], &format!("3; fault; {sends}"));
        let is_complete = (0..3).all(|partition| reached.contains(&partition));
        prop_assert_eq!(["", "twice 3"].contains(&&*verdict), is_complete, "{}", verdict);
    }
}

//! Tests which steps fire at which event and time, and what the report says of those that never did.

use std::time::Duration;

use retrial_history::Event;
use retrial_plan::{Action, EventName, NodeRef, Span, Step, Trigger};
use retrial_script::history_of;

use super::board::Board;

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn step(id: Option<&str>, trigger: Trigger) -> Step {
    let action = Action::Crash { node: NodeRef::Name("b1".into()) };
    Step { id: id.map(str::to_owned), trigger, action, rejected: None, clicked: false, say: None }
}

fn at(seconds: u64) -> Trigger {
    Trigger::At(Span(secs(seconds)))
}

fn after(id: &str, seconds: u64) -> Trigger {
    Trigger::After { step: id.into(), wait: Span(secs(seconds)) }
}

fn when(event: EventName, of: &str, record: Option<&str>, count: u64) -> Trigger {
    let record = record.map(|record| record.parse().expect("a record"));
    Trigger::When { event, of: Some(of.into()), record, count, after: None }
}

/// Returns the event by which billing/1 finished a record.
fn processed(offset: i64) -> Event {
    history_of(&format!("billing/1 finishes {offset}")).events.remove(1)
}

/// Returns the lines of the history, counted from 1, at which the step is due.
fn due(trigger: Trigger, lines: &str) -> Vec<u64> {
    let mut board = Board::new(&[step(None, trigger)]);
    let events = history_of(lines).events.into_iter();
    events
        .filter(|event| !board.on_event(event).is_empty())
        .map(|event| event.at / 1_000_000)
        .collect()
}

#[test]
fn a_step_fires_at_the_event_that_completes_its_count_and_once() {
    let lines = ["billing/1 processes 0"; 4].join("\n");
    assert_eq!(due(when(EventName::Processed, "billing", None, 3), &lines), [3]);
    assert_eq!(due(when(EventName::Polled, "billing", None, 1), &lines), [0; 0]);
}

#[test]
fn of_is_a_machine_an_actor_or_a_partition() {
    let lines = "billing/1 processes 0\n billing/2 processes 1\n audit processes 2";
    for (of, line) in [
        ("billing/2", Some(2)),
        ("billing", Some(1)),
        ("bill", None),
        ("audit", Some(3)),
        ("orders-0", Some(1)),
        ("orders", Some(1)),
        ("orders-1", None),
    ] {
        let due = due(when(EventName::Processed, of, None, 1), lines);
        assert_eq!(due, Vec::from_iter(line), "{of}");
    }
}

#[test]
fn a_record_matches_the_poll_of_its_batch_and_a_commit_past_it() {
    let third = |event| when(event, "billing", Some("orders-0@2"), 1);
    let polls = "billing/1 polls 0..1\n billing/1 polls 2..4";
    assert_eq!(due(third(EventName::Polled), polls), [2]);
    let commits = "billing/1 commits 2\n billing/1 commits 3";
    assert_eq!(due(third(EventName::Committed), commits), [2]);
}

#[test]
fn steps_of_one_moment_are_due_in_file_order_and_earlier_ones_first() {
    let mut board = Board::new(&[step(None, at(3)), step(None, at(1)), step(None, at(1))]);
    assert_eq!(board.next_time(), Some(secs(1)));
    assert_eq!(board.take_due(Duration::ZERO), [0; 0]);
    assert_eq!(board.take_due(secs(3)), [1, 2, 0]);
    assert_eq!(board.next_time(), None);
}

#[test]
fn a_waiting_step_counts_from_when_the_earlier_one_fired() {
    let steps = [step(Some("kill"), at(1)), step(None, after("kill", 5))];
    let mut board = Board::new(&steps);
    assert_eq!(board.take_due(secs(2)), [0]);
    assert_eq!(board.next_time(), None);
    board.fire(0, Some("kill"), secs(2));
    assert_eq!(board.next_time(), Some(secs(7)));
    assert!(!board.is_done(&steps));
    assert_eq!(board.take_due(secs(7)), [1]);
    board.fire(1, None, secs(7));
    assert!(board.is_done(&steps) && board.unfired(&steps).is_empty());
}

#[test]
fn an_event_counts_only_after_the_step_it_waits_for() {
    let (event, of) = (EventName::Processed, Some("billing".into()));
    let later = Trigger::When { event, of, record: None, count: 1, after: Some("kill".into()) };
    let mut board = Board::new(&[step(Some("kill"), at(1)), step(None, later)]);
    assert_eq!(board.on_event(&processed(0)), [0; 0]);
    board.fire(0, Some("kill"), secs(1));
    assert_eq!(board.on_event(&processed(1)), [1]);
}

#[test]
fn a_closed_board_fires_nothing_more() {
    let trigger = when(EventName::Processed, "billing", None, 1);
    let mut board = Board::new(&[step(None, at(1)), step(None, trigger)]);
    board.close();
    assert!(!board.wants(&processed(0)));
    assert_eq!(board.on_event(&processed(0)), [0; 0]);
    assert_eq!((board.next_time(), board.take_due(secs(9)).len()), (None, 0));
}

#[test]
fn an_unfired_step_reports_how_many_events_matched() {
    let steps = [
        step(Some("kill"), when(EventName::Processed, "billing", Some("orders-0@9"), 2)),
        step(None, after("kill", 1)),
        step(None, at(60)),
    ];
    let mut board = Board::new(&steps);
    board.on_event(&processed(9));
    let unfired = board.unfired(&steps);
    let said = unfired.iter().map(|unfired| (unfired.step, &*unfired.progress));
    let expected = [
        (0, "processed of billing at orders-0@9 reached 1 of 2"),
        (1, "step `kill` did not fire"),
        (2, "the trial ended before its time"),
    ];
    assert_eq!(said.collect::<Vec<_>>(), expected);
}

#[test]
fn steps_after_a_missed_step_are_missed_and_do_not_delay_the_end() {
    let event = EventName::Acked;
    let last =
        Trigger::When { event, of: None, record: None, count: 1, after: Some("back".into()) };
    let steps = [
        step(Some("kill"), at(1)),
        step(Some("back"), after("kill", 1)),
        step(None, last),
        step(None, at(5)),
    ];
    let mut board = Board::new(&steps);
    assert_eq!(board.take_due(secs(1)), [0]);
    board.miss(0, "no machine was `leader:orders-0` at 1s".into());
    assert!(!board.is_done(&steps));
    assert_eq!(board.take_due(secs(5)), [3]);
    board.fire(3, None, secs(5));
    assert!(board.is_done(&steps));
    let unfired: Vec<_> = board.unfired(&steps).into_iter().map(|it| it.progress).collect();
    let expected = ["no machine was `leader:orders-0` at 1s", "step `kill` did not fire"];
    assert_eq!(unfired, [&expected[..], &["step `back` did not fire"]].concat());
}

//! Timer slack.

use std::time::Duration;

use super::{PYTHON, run_on_machine, with_program};
use crate::Program;

/// An event loop with a tick of one millisecond. `report` prints the ticks and the milliseconds that something takes.
const LOOP: &str = "
import select, socket, time
loop, ticks = select.epoll(), 0
def tick():
    global ticks
    ticks += 1
    return loop.poll(0.001)
def sleep(seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        tick()
def connect():
    tick()
    peer = socket.create_connection(('server', 7))
    loop.register(peer, select.EPOLLIN)
    sleep(1)
    return peer
def report(work):
    before, began = ticks, time.monotonic()
    work()
    print(ticks - before, int(1000 * (time.monotonic() - began)), end='')
";

fn ticks_and_milliseconds(script: &str) -> (u32, u32) {
    let ran = with_program(&PYTHON, &["-c", &format!("{LOOP}{script}")], |program| {
        let timer_slack = Some(Duration::from_millis(250));
        run_on_machine(1, Program { timer_slack, ..program }, false)
    });
    let numbers = ran.printed.split(' ').map(|it| it.parse().expect(&ran.printed));
    let numbers: Vec<u32> = numbers.collect();
    (numbers[0], numbers[1])
}

#[test]
#[ignore = "needs Python"]
fn an_idle_loop_ticks_rarely() {
    let (ticks, time) = ticks_and_milliseconds("peer = connect(); report(lambda: sleep(60))");
    assert!(ticks < 400 && (60_000..=60_251).contains(&time), "{ticks} in {time} ms");
}

#[test]
#[ignore = "needs Python"]
fn a_long_timer_that_repeats_is_no_work() {
    let script = "peer = connect(); report(lambda: [sleep(0.1) for _ in range(100)])";
    let (ticks, time) = ticks_and_milliseconds(script);
    assert!(ticks < 150 && time <= 25_000, "{ticks} in {time} ms");
}

#[test]
#[ignore = "needs Python"]
fn counted_sleeps_behind_a_tick_gain_little() {
    let script = "peer = connect(); report(lambda: [sleep(0.04) for _ in range(100)])";
    let (_, time) = ticks_and_milliseconds(script);
    assert!((4_000..4_900).contains(&time), "{time} ms");
}

#[test]
#[ignore = "needs Python"]
fn counted_ticks_are_not_extended() {
    let script = "
peer = socket.create_connection(('server', 7))
report(lambda: [tick() for _ in range(1000)])";
    let (_, time) = ticks_and_milliseconds(script);
    assert!(time < 1_100, "{time} ms");
}

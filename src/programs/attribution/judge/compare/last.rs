//! The comparison `last`: each key ends with the value that the serial run gives it, or that a repeated record gives it there.
//!
//! A record is repeated if a member writes it after it has lost the partition, which at-least-once delivery allows. A write may
//! set only some fields, so the law applies to each field. It does not see a wrong value that a later record overwrites.

use super::Duty;

/// A value that a field has in the serial run after one write; `None` if the field is absent.
#[derive(Clone, Copy, Debug)]
pub struct Version<V> {
    pub value: Option<V>,
    /// That of the input which causes the write.
    pub duty: Duty,
}

/// A value that the field has in the trial after one write.
#[derive(Clone, Copy, Debug)]
pub struct Written<V> {
    pub value: Option<V>,
    /// True if the input that gives the field its final value had been delivered by then.
    pub is_after_last_input: bool,
    /// True if the writer had lost its partition.
    pub is_by_zombie: bool,
}

/// How a field ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Last {
    Right,
    /// It had its final value, and a repeated record has set it back.
    Repeated,
    /// It had its final value, and the owner of the partition has set it back.
    SetBack,
    /// It has an earlier value, and has never had its final one.
    Behind,
    /// The law does not explain its value.
    Other,
}

/// The law.
pub fn law<V: PartialEq + Copy>(serial: &[Version<V>], trial: &[Written<V>]) -> Last {
    let actual = trial.last().and_then(|last| last.value);
    if serial.iter().any(|version| version.duty != Duty::Required) {
        return if may_end_with(serial, actual) { Last::Right } else { Last::Other };
    }
    let expected = serial.last().and_then(|last| last.value);
    let is_late = |write: &Written<V>| write.is_by_zombie && write.is_after_last_input;
    match trial.iter().rfind(|write| !is_late(write)) {
        _ if actual == expected => Last::Right,
        _ if actual.is_some() && serial.iter().all(|it| it.value != actual) => Last::Other,
        Some(of_owner) if of_owner.value == expected => Last::Repeated,
        _ if trial.iter().any(|it| it.value == expected && it.is_after_last_input) => Last::SetBack,
        _ => Last::Behind,
    }
}

/// True if a field may end with this value, when some inputs need not or must not count.
///
/// A version that leaves the field as it is may have set the same value, or may not concern the field. The serial run does not
/// show which, so either will do for an optional input, and both must for a forbidden one. A later value may be
/// computed from the forbidden one, so none is right then.
fn may_end_with<V: PartialEq + Copy>(serial: &[Version<V>], actual: Option<V>) -> bool {
    let changes =
        |at: &usize| serial[*at].value != at.checked_sub(1).and_then(|at| serial[at].value);
    let ends = |only_changes: bool| {
        let counts = |at: &usize| !only_changes || changes(at);
        for Version { value, duty } in (0..serial.len()).rev().filter(counts).map(|at| serial[at]) {
            match duty {
                Duty::Required => return value == actual,
                Duty::Optional if value == actual => return true,
                Duty::Optional | Duty::Forbidden => {}
            }
        }
        actual.is_none()
    };
    let duties = Vec::from_iter((0..serial.len()).filter(changes).map(|at| serial[at].duty));
    let may_build_on_it = duties.windows(2).any(|it| it[0] == Duty::Forbidden && it[1] != it[0]);
    match serial.iter().any(|version| version.duty == Duty::Forbidden) {
        _ if serial.iter().all(|version| version.value == serial[0].value) => ends(false),
        true => ends(true) && ends(false) && !may_build_on_it,
        false => ends(true) || ends(false),
    }
}

//! The locks and acknowledgements of share groups (KIP-932).

use retrial_history::Outcome;
use retrial_model::Model;

use crate::anomalies::{LockedTwice, Redelivered};
use crate::check::{Check, Unknown};

/// `one-lock-holder`: a leader locks a record for one member at a time, and at most `share.delivery.count.limit` times.
///
/// *Examines* every lock of every record. *Does not check* locks of different leaders against each other: locks are not
/// durable, so a new leader knows none of its predecessor's.
pub(crate) fn one_lock_holder<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let Some(share) = model.shares.get(group) else {
        return Check::unknown(Unknown::NotApplicable);
    };
    let mut check = Check::default();
    let mut twice = Vec::new();
    for (place, locks) in &share.locks {
        check.checked += 1;
        for (number, hold) in locks.iter().enumerate() {
            let load = hold.load.map(|it| it.id);
            let earlier = locks[..number].iter().rfind(|it| it.load.map(|it| it.id) == load);
            if earlier.is_some_and(|it| it.end.is_none()) || hold.delivery > share.limit {
                twice.push(LockedTwice { place: *place, earlier, hold });
            }
        }
    }
    check.with(twice)
}

/// `acknowledged-is-final`: no record is delivered again after a member has received confirmation that it is accepted
/// or rejected.
///
/// *Examines* every record with such a confirmation. *Does not check* acknowledgements whose outcome is unknown.
pub(crate) fn acknowledged_is_final<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let Some(share) = model.shares.get(group) else {
        return Check::unknown(Unknown::NotApplicable);
    };
    let mut check = Check::default();
    let mut redelivered = Vec::new();
    for (place, finals) in &share.finals {
        let Some((confirmed, ..)) = finals.iter().find(|(.., outcome)| **outcome == Outcome::Ok)
        else {
            continue;
        };
        check.checked += 1;
        let later =
            share.locks_of(place.0, place.1).iter().find(|it| it.acquired.id > confirmed.id);
        redelivered.extend(later.map(|hold| Redelivered { place: *place, confirmed, hold }));
    }
    check.with(redelivered)
}

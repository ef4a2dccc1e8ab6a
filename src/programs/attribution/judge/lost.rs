//! Asks about a total or a final value that may only look right, because a record is not in the log exactly once and in order.
//!
//! A trial goes on only if its totals are right within the bounds of [`Sends`](crate::Sends). Those do not show that Kafka has lost an
//! acknowledged record, or has stored a late copy of one. A program does not send such a record again, so that is made up for only
//! by chance, in whatever round: by a duplicate in a count, or by the next value of an entry. The same goes for a failed send that a
//! program ignores.

use std::time::Duration;

use retrial_history::{Deviation, EventId};
use retrial_plan::Untested;

use crate::judge::{
    ledger::{Input, Ledger, Write},
    template::Fields,
    totals::{Count, Excuse, Finding, Totals},
};

/// Returns the question about the first record whose fate the comparison of a destination may not show.
pub(crate) fn check(totals: &Totals<'_>) -> Option<Finding> {
    let Totals { judge, destination, .. } = *totals;
    if destination.asked.is_some()
        || judge.spec.setup.contract.waives(Untested::LostRecords(&destination.name))
    {
        return None;
    }
    let all = [
        lost_write(totals).map(|own| {
            let how =
                if own.is_lost(totals.logs) { "was lost" } else { "has failed or was aborted" };
            (own.event, format!("{} {how}", sent(own)))
        }),
        late_write(totals)
            .map(|own| (own.event, format!("{} is in the log after a newer value", sent(own)))),
        lost_input(totals).map(|own| (own.event, format!("Kafka has lost the input {own}"))),
    ];
    let all = all.into_iter().flatten().map(|(event, what)| {
        (event, format!("{what}, and the end of the trial may not show that"))
    });
    let (event, what) = all.chain(balanced_count(totals)).min()?;
    Some(Finding::new(Some(Deviation::Shortfall), what, Some(event)).unless(Excuse::LostRecord))
}

/// Reports an entry whose last writes are unconfirmed and differ. Any of them may be the last in the log, so the entry may be wrong
/// although it is right both with all of them and with none.
pub(crate) fn unconfirmed_value(totals: &Totals<'_>) -> Option<Finding> {
    let Totals { judge, destination, logs, .. } = *totals;
    if logs.unconfirmed.is_empty() || destination.entries.is_none() {
        return None;
    }
    let is_unconfirmed = |write: &&&Write| {
        write.output.record.as_ref().is_some_and(|record| logs.unconfirmed.contains(record))
    };
    judge.ledger.entries(&destination.name).into_iter().find_map(|writes| {
        let stored = totals.as_stored(writes);
        let mut latest = stored.iter().rev().take_while(is_unconfirmed);
        let last = latest.next()?;
        let other = latest.find(|write| !have_same_value(totals, write, last))?;
        let what = format!("{} may be the last in the log", sent(other));
        Some(Finding::new(Some(Deviation::Shortfall), what, Some(other.event)))
    })
}

/// True if a further round has begun since this event.
fn is_in_earlier_round(ledger: &Ledger, event: EventId) -> bool {
    ledger.round_of(event) < ledger.later_rounds.len()
}

/// True if two writes differ only in what the contract masks.
fn have_same_value(totals: &Totals<'_>, one: &Write, other: &Write) -> bool {
    let values = |write| {
        let items = totals.judge.items(write).into_iter();
        items.map(|item| totals.destination.compared(&item.fields).unwrap_or(item.fields))
    };
    values(one).eq(values(other))
}

/// Returns a write that a total lacked when later work was added to it.
fn lost_write<'t>(totals: &Totals<'t>) -> Option<&'t Write> {
    let Totals { judge, destination, logs, .. } = *totals;
    let ledger = judge.ledger;
    if destination.entries.is_none() {
        return ledger.writes_to(&destination.name).find(|write| {
            let is_counted = || destination.has_totals() && counted(write).next().is_some();
            write.is_lost(logs) && is_counted() && is_in_earlier_round(ledger, write.event)
        });
    }
    ledger.entries(&destination.name).into_iter().find_map(|writes| {
        let (stored, last) = (totals.as_stored(writes.clone()), *writes.last()?);
        let ends_right = || stored.last().is_some_and(|own| have_same_value(totals, own, last));
        writes.into_iter().filter(|write| write.copies(logs) == 0).find(|write| {
            let repeats = |other: &&Write| have_same_value(totals, other, write);
            let (earlier, later): (Vec<_>, Vec<_>) =
                stored.iter().copied().partition(|other| other.event < write.event);
            // A program may repeat a whole batch of sends. A merged entry may skip values.
            let round = ledger.round_of(write.event);
            let is_resend =
                |other: &&Write| ledger.round_of(other.event) == round && repeats(other);
            let is_dropped = || {
                !destination.is_merged && !later.iter().any(is_resend) && is_ignored(totals, write)
            };
            // Otherwise the comparison shows the loss.
            let is_hidden = !later.is_empty() || ends_right();
            is_hidden
                && !earlier.last().is_some_and(repeats)
                && (write.is_lost(logs) || is_dropped())
        })
    })
}

/// True if a member has gone on after a failed or aborted write: none of the records that it had was delivered again in that round, or
/// diverted. A zombie's records are delivered again before its write, so this begins at its last write that has succeeded.
fn is_ignored(totals: &Totals<'_>, write: &Write) -> bool {
    let (ledger, by) = (totals.judge.ledger, &write.output.by);
    let succeeded = ledger.writes_to(&totals.destination.name).filter(|other| {
        other.event < write.event && other.output.by == *by && other.copies(totals.logs) > 0
    });
    let last = succeeded.last().map(|other| other.event);
    let is_since =
        |event| last < Some(event) && ledger.round_of(event) == ledger.round_of(write.event);
    let are_handled = Vec::from_iter(ledger.inputs.iter().filter_map(|input| {
        let mut receipts = input.receipts.iter();
        receipts.rfind(|own| own.machine == *by && own.event < write.event).map(|own| {
            let events = input.receipts.iter().map(|other| other.event).chain(input.diverted_at);
            events.filter(|event| *event > own.event).any(is_since)
        })
    }));
    // A request has no receipts, and fails with its write.
    !are_handled.is_empty() && !are_handled.contains(&true)
}

/// Returns a write that has replaced a newer value in the log, unless it is a final value that is compared.
fn late_write<'t>(totals: &Totals<'t>) -> Option<&'t Write> {
    let Totals { judge, destination, logs, .. } = *totals;
    if logs.late.is_empty() {
        return None;
    }
    let ledger = judge.ledger;
    ledger.entries(&destination.name).into_iter().find_map(|writes| {
        let stored = totals.as_stored(writes);
        stored.iter().enumerate().find_map(|(at, write)| {
            let newest = stored[..at].iter().max_by_key(|other| other.event)?;
            let is_stale = newest.event > write.event && !have_same_value(totals, newest, write);
            // The late write of a member that has lost its partition is part of at-least-once delivery, as long as work goes on.
            let is_hidden = match stored[at..].iter().find(|other| other.event > newest.event) {
                Some(next) => {
                    let meanwhile = newest.event..next.event;
                    newest.output.by == write.output.by
                        || ledger.milestones.iter().any(|event| meanwhile.contains(event))
                        || ledger.round_of(write.event) < ledger.round_of(next.event)
                }
                None => destination.entries.is_none(),
            };
            (is_stale && is_hidden).then_some(*write)
        })
    })
}

/// Returns an input that Kafka has lost after its delivery, so that it may or may not have a share in the total of a later round.
fn lost_input<'t>(totals: &Totals<'t>) -> Option<&'t Input> {
    let (judge, ledger) = (totals.judge, totals.judge.ledger);
    let optional = totals.destination.has_totals().then(|| totals.optional_shares())?;
    ledger.inputs.iter().enumerate().find_map(|(work, input)| {
        let class = judge.class(work);
        let is_lost = !input.receipts.is_empty()
            && !ledger.is_waived(work)
            && !totals.remains().is_owed(&class);
        (is_lost && optional.contains(&class) && is_in_earlier_round(ledger, input.event))
            .then_some(input)
    })
}

/// Describes a loss or a duplicate that the number of some equal outputs does not show, although the logs do.
fn balanced_count(totals: &Totals<'_>) -> Option<(EventId, String)> {
    let Totals { judge, destination, logs, .. } = *totals;
    if destination.entries.is_some() || !destination.has_totals() || logs.copies.is_empty() {
        return None;
    }
    let (counts, _) = totals.tally(&totals.optional_shares());
    counts.into_iter().find_map(|Count { fields, actual, expected: [least, most], .. }| {
        // A batch is listed once for each of its items. The count has only the writes that exist.
        let writes = Vec::from_iter(
            judge
                .ledger
                .writes_to(&destination.name)
                .flat_map(|write| counted(write).filter(|own| *own == fields).map(move |_| write)),
        );
        let lost = Vec::from_iter(writes.iter().filter(|write| write.is_lost(logs)));
        let repetitions: usize =
            writes.iter().map(|write| write.copies(logs).saturating_sub(1)).sum();
        let (write, what) = match lost.first() {
            Some(write) if actual >= least || actual + lost.len() > most => {
                (*write, "lost after its acknowledgement, and a duplicate may have replaced it")
            }
            _ if (least..least + repetitions).contains(&actual) => (
                writes.iter().find(|write| write.copies(logs) > 1)?,
                "stored twice, and may have replaced a missing record",
            ),
            _ => return None,
        };
        Some((write.event, format!("{} was {what}", sent(write))))
    })
}

/// Returns the items of a write that belong to no single record.
fn counted(write: &Write) -> impl Iterator<Item = &Fields> {
    write.unmatched.iter().filter(|item| item.named.is_empty()).map(|item| &item.fields)
}

fn sent(write: &Write) -> String {
    format!(
        "`{}`, sent at {:.3}s,",
        write.output.content,
        Duration::from_nanos(write.at).as_secs_f64()
    )
}

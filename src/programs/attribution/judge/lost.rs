//! Asks about a total that may only look right, because Kafka has lost or repeated a record.
//!
//! Until the final logs are read, each record counts once. So a trial may go on after a round that has left a total wrong, and a later
//! round may make up for that. A program does not send an acknowledged record again, so the loss of one is made up for only by chance,
//! in whatever round: by a duplicate in a count, or by the next value of an entry.

use std::{iter::successors, time::Duration};

use retrial_history::{Deviation, EventId};
use retrial_plan::Untested;

use crate::judge::{
    ledger::Write,
    template::Fields,
    totals::{Excuse, Finding, Totals},
};

/// Returns the question about a total that was wrong, or had several right values, before later work was added to it.
pub(crate) fn check(totals: &Totals<'_>) -> Option<Finding> {
    let Totals { judge, destination, logs, .. } = *totals;
    let ledger = judge.ledger;
    if !destination.has_totals() {
        return None;
    }
    let outlasts_round = |from: EventId, to: Option<EventId>| {
        ledger.later_rounds.iter().any(|start| from < *start && to.is_none_or(|to| *start < to))
    };
    let is_hidden = |write: &&Write| {
        if destination.entries.is_none() {
            return counted(write).next().is_some() && outlasts_round(write.event, None);
        }
        let stored = |step: fn(&Write) -> Option<usize>| {
            let others = successors(step(write), |other| step(&ledger.writes[*other]));
            others.map(|other| &ledger.writes[other]).find(|other| other.copies(logs) > 0)
        };
        let is_repetition = stored(|own| own.previous)
            .is_some_and(|previous| previous.output.content == write.output.content);
        // Without a later value, the comparison shows the loss.
        let is_overwritten = write.is_lost(logs) && stored(|own| own.next).is_some();
        let next = write.next.map(|next| ledger.writes[next].event);
        !is_repetition && (is_overwritten || outlasts_round(write.event, next))
    };
    let write =
        ledger.writes_to(&destination.name).filter(|write| write.copies(logs) == 0).find(is_hidden);
    // An input that Kafka has lost after its delivery may or may not have a share.
    let optional = totals.optional_shares();
    let input = ledger.inputs.iter().enumerate().find(|(work, input)| {
        let class = judge.class(*work);
        !input.receipts.is_empty()
            && !ledger.is_waived(*work)
            && !totals.remains().is_owed(&class)
            && optional.contains(&class)
            && outlasts_round(input.event, None)
    });
    let of_write = write.map(|write| (write.event, format!("{} is not in the log", sent(write))));
    let of_input =
        input.map(|(_, input)| (input.event, format!("Kafka has lost the input {input}")));
    let (event, what) = of_write.into_iter().chain(of_input).min()?;
    question(totals, format!("{what}, and later work may hide that"), event)
}

/// The number of equal outputs without an id.
pub(super) struct Count<'c> {
    pub fields: &'c Fields,
    /// Their number in the final logs.
    pub actual: usize,
    /// The least and the greatest number that is right.
    pub expected: [usize; 2],
}

impl Count<'_> {
    /// Returns the question about a loss or a duplicate that this number does not show, although the logs do.
    pub fn check(&self, totals: &Totals<'_>) -> Option<Finding> {
        let Count { fields, actual, expected: [least, most] } = *self;
        let writes = totals.judge.ledger.writes_to(&totals.destination.name);
        // A batch is listed once for each of them.
        let writes = Vec::from_iter(
            writes
                .flat_map(|write| counted(write).filter(|own| *own == fields).map(move |_| write)),
        );
        // A program sends a record again if its send has failed, but not if that was acknowledged.
        let lost = Vec::from_iter(writes.iter().filter(|write| write.is_lost(totals.logs)));
        let copies = writes.iter().map(|write| write.copies(totals.logs));
        let repetitions: usize = copies.map(|copies| copies.saturating_sub(1)).sum();
        let (write, what) = match lost.first() {
            Some(write) if actual >= least || actual + lost.len() > most => {
                (*write, "lost after its acknowledgement, and a duplicate may have replaced it")
            }
            _ if (least..least + repetitions).contains(&actual) => (
                writes.iter().find(|write| write.copies(totals.logs) > 1)?,
                "stored twice, and may have replaced a missing record",
            ),
            _ => return None,
        };
        question(totals, format!("{} was {what}", sent(write)), write.event)
    }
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

fn question(totals: &Totals<'_>, what: String, cause: EventId) -> Option<Finding> {
    let Totals { judge, destination, .. } = *totals;
    let is_waived = judge.spec.setup.contract.waives(Untested::LostRecords(&destination.name));
    (destination.asked.is_none() && !is_waived).then(|| {
        Finding::new(Some(Deviation::Shortfall), what, Some(cause)).unless(Excuse::LostRecord)
    })
}

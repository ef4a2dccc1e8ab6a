//! Collects the writes that no comparison covers and that the contract does not waive. Each is a question.

use std::collections::BTreeSet;

use retrial_history::Question;
use retrial_plan::{ContractPlan, Untested, longest_match};

use crate::judge::{
    Judge, ids::Time, ledger::Write, order, template::words, unexpected::FinalWrites,
};

/// Why a write is unexpected unless its owner has intended it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Further {
    /// It counts for nothing.
    Unowed,
    /// See [`bad_records`](crate::judge::bad_records).
    OfBadRecord,
    /// See [`order::after_alternative`].
    AfterAlternative,
    /// See [`order::reversed`].
    Reversed,
    /// See [`FinalWrites::extended_retries`].
    Retry,
}

impl Further {
    /// Returns the name under which a contract waives it at an output.
    pub fn waiver(self, output: &str) -> Untested<'_> {
        match self {
            Further::Unowed => Untested::Unexpected(output),
            Further::OfBadRecord => Untested::OfBadRecords(output),
            Further::AfterAlternative => Untested::AfterAlternative(output),
            Further::Reversed => Untested::Order(output),
            Further::Retry => Untested::RetryFields,
        }
    }

    /// Returns the line of a contract that waives it at an output.
    pub fn waiver_line(self, output: &str) -> String {
        Question::waiver(self.waiver(output), self.reason())
    }

    pub fn reason(self) -> &'static str {
        match self {
            Further::Unowed => "they do no harm",
            Further::OfBadRecord => "that is how it handles them",
            Further::AfterAlternative => "they do not depend on the work that failed",
            Further::Reversed => "any will do",
            Further::Retry => "a retry is judged by what becomes of it",
        }
    }

    /// True if the contract waives it at an output. A waiver of all further writes covers those for a bad record and after an
    /// alternative, but not the order of the usual ones.
    pub fn is_waived(self, judge: &Judge<'_>, output: &str) -> bool {
        // `waive."*"` does not reach into an output that is required.
        judge.spec.setup.contract.waiver(output).is_some() || self.is_waived_by_name(judge, output)
    }

    fn is_waived_by_name(self, judge: &Judge<'_>, output: &str) -> bool {
        let has = |doubt: Further| judge.spec.setup.contract.waives(doubt.waiver(output));
        has(self) || (self != Further::Reversed && has(Further::Unowed))
    }
}

/// Returns the line of a contract under which a record owes nothing more once this output is rejected for good.
pub fn rejection_line(by: &str) -> String {
    let name = format!("{}{by}", ContractPlan::REJECTION_BY);
    format!("permit.{name:?} = {{ reason = \"the record's other work depends on this call\" }}")
}

/// True if a write to the program's state has the id of a record, where the serial run has none. That may be a refund beside the
/// checkpoints, or a list of failed records in one.
fn is_work_among_state(judge @ Judge { spec, ledger, .. }: &Judge<'_>, write: &Write) -> bool {
    let (contract, name) = (&spec.setup.contract, &*write.output.destination);
    let has_id =
        || !spec.queues.contains(name) && !ledger.named_in(&write.output.content).is_empty();
    contract.state_pattern(name).is_some()
        && longest_match(&contract.waive, name).is_none()
        && (has_id() || is_later_work(judge, write))
}

/// True if a write goes where the serial run writes only at its start, and has a number or a value of a record that no start has
/// written. The masks there are for what differs between starts, and not for a total that only failures add to.
fn is_later_work(Judge { spec, ledger, .. }: &Judge<'_>, write: &Write) -> bool {
    let name = &write.output.destination;
    let is_data = |(field, word): &(&str, &str)| {
        let number = word.trim_matches(|it: char| !it.is_ascii_digit());
        let is_number = number.parse::<f64>().is_ok() && Time::of(word).is_none();
        (is_number && *field != "path") || ledger.inputs.iter().any(|input| input.has_value(word))
    };
    let is_new = |place: (&str, &str)| {
        let mut earlier = ledger.writes_to(name).filter(|other| other.is_at_start);
        earlier.all(|other| own_words(other).all(|it| it != place))
    };
    spec.of_start.contains(name)
        && !write.is_at_start
        && write.with_items().is_some()
        && own_words(write).filter(is_data).any(is_new)
}

/// Returns each word that a program has chosen, with the name of its field.
fn own_words(write: &Write) -> impl Iterator<Item = (&str, &str)> {
    let fields = write.output.content.fields.iter().filter(|field| !field.is_incidental);
    fields.flat_map(|field| words(&field.value).into_iter().map(|word| (&*field.name, word)))
}

/// Returns the writes that are unexpected unless their owner has intended them. `reads` has the group's own topics.
pub fn residue<'r>(
    final_writes: &FinalWrites<'r>,
    reads: impl Fn(&str) -> bool,
) -> Vec<(&'r Write, Further)> {
    let writes =
        final_writes.judge.ledger.writes.iter().filter(|write| write.copies(final_writes.logs) > 0);
    let later = writes.filter(|write| {
        !final_writes.is_delegated(write) && is_later_work(final_writes.judge, write)
    });
    let kinds = [
        (later.collect(), Further::Unowed),
        (final_writes.further(&reads), Further::Unowed),
        (final_writes.of_bad_records(), Further::OfBadRecord),
        (order::after_alternative(final_writes), Further::AfterAlternative),
        (order::reversed(final_writes), Further::Reversed),
        (final_writes.extended_retries(&reads), Further::Retry),
    ];
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    for (writes, doubt) in kinds {
        let open = writes.into_iter().filter(|write| {
            let (judge, name) = (final_writes.judge, &write.output.destination);
            let is_waived = match is_work_among_state(judge, write) {
                true => doubt.is_waived_by_name(judge, name),
                false => doubt.is_waived(judge, name),
            };
            !is_waived && seen.insert(write.event)
        });
        all.extend(open.map(|write| (write, doubt)));
    }
    all
}

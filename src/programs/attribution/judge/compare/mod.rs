//! Compares an output with the serial run, by the law that its contract names.
//!
//! | module | law |
//! |---|---|
//! | `each` | each record has its outputs, which carry its id |
//! | `last` | each key ends with the value that the serial run gives it, or that a repeated record gives it there |
//! | `sum` | a number lies between what was owed and what was delivered |
//!
//! A difference that breaks none of these laws is a question, which shows the expected and the actual output.

mod counts;
pub mod each;
mod entries;
pub mod last;
pub mod sum;

use std::{collections::BTreeMap, sync::Arc};

use retrial_history::{Change, Deviation, EventId, Question};
use retrial_plan::{Irregularity, Untested};

use crate::judge::{
    Judge,
    ids::InputIndex,
    ledger::{Origin, Write},
    residue::{Further, rejection_line},
    serial::Class,
    spec::Destination,
    unexpected::FinalWrites,
};

/// A difference from the serial run.
pub struct Finding {
    /// The guarantees that it concerns; `None` if the output cannot be compared.
    pub deviation: Option<Deviation>,
    pub what: String,
    /// The write that shows it, if one does.
    pub write: Option<EventId>,
    /// If it is only a question, the line of the contract that would permit it.
    pub answer: Option<String>,
    /// True if the program may yet write the right value, so that a trial waits.
    pub is_awaited: bool,
}

impl Finding {
    pub fn violation(how: Deviation, what: impl Into<String>, write: Option<EventId>) -> Self {
        Finding { deviation: Some(how), what: what.into(), write, answer: None, is_awaited: true }
    }

    /// Returns the question about a difference that breaks no law.
    pub fn question(what: impl Into<String>, write: Option<EventId>, answer: String) -> Self {
        Finding::violation(Deviation::Unexpected, what, write).unless(answer)
    }

    fn unknown(what: &str) -> Self {
        Finding { deviation: None, ..Finding::violation(Deviation::Unexpected, what, None) }
    }

    /// Turns it into a question with this answer.
    pub fn unless(self, answer: String) -> Self {
        Finding { answer: Some(answer), is_awaited: false, ..self }
    }
}

/// Whether a total must have the work of an input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Duty {
    Required,
    Optional,
    Forbidden,
}

/// Why a total may lack the work of an input.
#[derive(Clone, Copy, PartialEq)]
enum Exemption<'e> {
    /// Kafka has lost the record, or the request has failed and has no other output that would show whether it was done.
    NotOwed,
    /// It was put aside, or has failed without any of its other outputs.
    Failed,
    /// Another output has rejected it for good, and the contract does not say that this ends the work on it.
    RejectedBy(&'e Arc<str>),
}

/// What one comparison allows beside the work that the serial run does.
struct Allowance<'a> {
    /// Every other input is required.
    duties: BTreeMap<&'a Class, Duty>,
    /// How often a record was delivered that no serial run has, such as a malformed one.
    bad_records: usize,
}

impl Allowance<'_> {
    fn has_failed(&self) -> bool {
        !self.duties.is_empty()
    }

    fn duty(&self, class: Option<&Class>) -> Duty {
        class.and_then(|class| self.duties.get(class)).copied().unwrap_or(Duty::Required)
    }
}

/// Compares one destination.
#[derive(Clone, Copy)]
pub struct Comparer<'c> {
    pub writes: &'c FinalWrites<'c>,
    pub destination: &'c Destination,
    /// A milestone at which it is compared, in place of the end of the history.
    pub until: Option<EventId>,
}

impl<'c> Comparer<'c> {
    pub fn compare(&self) -> Vec<Finding> {
        let (judge @ Judge { ledger, spec, .. }, destination) = (self.judge(), self.destination);
        let is_unspecified = |input| {
            use Irregularity::{Malformed, Tombstone, Unusual};
            matches!(ledger.defect(input), Some(Malformed | Tombstone | Unusual))
        };
        let is_partial = destination.needs_whole_input()
            && spec.reached.keys().any(|class| self.is_unsent(class));
        if destination.has_totals() && (is_partial || !self.extras().all(is_unspecified)) {
            return vec![Finding::unknown(
                "its total is known only for the producers' `records`. Let the `send` steps send exactly those",
            )];
        }
        let mut findings = self.compare_totals();
        if self.has_unusual_records() && (!destination.is_overwritten() || !findings.is_empty()) {
            let is_asked = !spec.setup.contract.waives(Untested::UnusualTotals);
            let Question { what, answer, .. } =
                Question::of_unusual_totals(self.writes.of, Vec::new());
            findings = Vec::from_iter(is_asked.then(|| Finding::unknown(&what).unless(answer)));
        }
        if self.until.is_none() && destination.entries.is_none() && destination.asked.is_none() {
            findings.extend(each::surplus(judge, self));
        }
        findings
    }

    /// Compares with all that may be allowed. Then asks about each allowance on which that result depends.
    fn compare_totals(&self) -> Vec<Finding> {
        let (judge, name) = (self.judge(), &*self.destination.name);
        let (exemptions, inputs) = (self.exemptions(), &judge.ledger.inputs);
        let bad_records = self.extras().map(|input| inputs[input].receipts.len().max(1)).sum();
        let compare = |bad_records, duty: &dyn Fn(Exemption<'_>) -> Duty| {
            let duties = exemptions.iter().map(|(class, why)| (*class, duty(*why))).collect();
            match &self.destination.entries {
                Some(entries) => self.compare_entries(entries, &Allowance { duties, bad_records }),
                None => self.compare_counts(&Allowance { duties, bad_records }),
            }
        };
        let mut findings = compare(bad_records, &|_| Duty::Optional);
        let is_loss = |finding: &Finding| finding.deviation == Some(Deviation::Shortfall);
        if findings.iter().any(is_loss) {
            return findings;
        }
        if bad_records > 0 && !Further::OfBadRecord.is_waived(judge, name) {
            let mut strict = compare(0, &|_| Duty::Optional).into_iter();
            let new = strict.find(|it| findings.iter().all(|known| known.what != it.what));
            findings.extend(new.map(|it| it.unless(Further::OfBadRecord.waiver_line(name))));
        }
        let has_failed = exemptions.values().any(|why| *why != Exemption::NotOwed);
        if has_failed && !Further::AfterAlternative.is_waived(judge, name) {
            let duty = |why: Exemption<'_>| match why {
                Exemption::NotOwed => Duty::Optional,
                _ => Duty::Forbidden,
            };
            findings.extend(compare(bad_records, &duty).into_iter().next().map(|it| {
                let what =
                    format!("an input that has failed or was put aside may count: {}", it.what);
                Finding::question(what, it.write, Further::AfterAlternative.waiver_line(name))
            }));
        }
        let mut rejections = exemptions.values().filter_map(|why| match why {
            Exemption::RejectedBy(by) => Some(by),
            _ => None,
        });
        if let Some(by) = rejections.next() {
            let duty = |why: Exemption<'_>| match why {
                Exemption::RejectedBy(_) => Duty::Required,
                _ => Duty::Optional,
            };
            findings.extend(compare(bad_records, &duty).into_iter().find(is_loss).map(|it| {
                let what = format!("{by} rejected a record for good, and {}", it.what);
                Finding { what, ..it }.unless(rejection_line(by))
            }));
        }
        findings
    }

    /// Returns what was wrong at these milestones, unless the `last` comparison has such a finding too. Further input may have
    /// corrected it, and need never come in production.
    pub fn at_milestones(&self, milestones: &[EventId], last: &[Finding]) -> Vec<Finding> {
        let (destination, mut findings) = (self.destination, Vec::<Finding>::new());
        let can_change = destination.entries.is_some() || destination.is_topic;
        let lost = Untested::LostRecords(&destination.name);
        for milestone in milestones.iter().filter(|_| can_change && destination.has_totals()) {
            for mut finding in (Comparer { until: Some(*milestone), ..*self }).compare() {
                // A trial passes no milestone with a loss, unless only the final logs show that.
                if finding.answer.is_none() && finding.deviation == Some(Deviation::Shortfall) {
                    if !destination.is_topic || self.judge().spec.setup.contract.waives(lost) {
                        continue;
                    }
                    finding =
                        finding.unless(Question::waiver(lost, "later records make up for it"));
                }
                let is_known = last.iter().chain(&findings).any(|other| {
                    other.deviation == finding.deviation
                        && (other.answer.is_none() || other.answer == finding.answer)
                });
                if finding.deviation.is_some() && !is_known {
                    finding.what += " before further input";
                    findings.push(finding);
                }
            }
        }
        findings
    }

    /// True if only one value of each total is right. With several, a loss or a duplicate may lead from one to another.
    pub fn has_one_right_value(&self) -> bool {
        let may_add = Further::OfBadRecord.is_waived(self.judge(), &self.destination.name)
            && self.extras().next().is_some();
        !self.destination.has_totals()
            || (!may_add && !self.has_unusual_records() && self.exemptions().is_empty())
    }

    fn judge(&self) -> &'c Judge<'c> {
        self.writes.judge
    }

    /// True if an event is part of this comparison.
    fn includes(&self, event: EventId) -> bool {
        self.until.is_none_or(|until| event < until)
    }

    /// Returns how often an input was delivered, and at least 1.
    fn deliveries(&self, class: Option<&Class>) -> usize {
        let input = class.and_then(|class| self.judge().input_of(class));
        let receipts = input.into_iter().flat_map(|input| &input.receipts);
        receipts.filter(|receipt| self.includes(receipt.event)).count().max(1)
    }

    /// Returns the inputs that the serial run does not have.
    fn extras(&self) -> impl Iterator<Item = InputIndex> {
        let inputs = &self.judge().ledger.inputs;
        (0..inputs.len()).filter(|input| {
            self.includes(inputs[*input].event)
                && matches!(self.judge().class(*input), Class::Extra(..))
        })
    }

    fn has_unusual_records(&self) -> bool {
        let is_unusual = |input| self.judge().ledger.defect(input) == Some(Irregularity::Unusual);
        self.destination.has_totals() && self.extras().any(is_unusual)
    }

    /// True for an input of the serial run that no step has asked for yet. Paced producers send a prefix of their records, so
    /// the serial run has passed through the totals that the trial must have.
    fn is_unsent(&self, class: &Class) -> bool {
        let Class::Generated(producer, number) = class else { return false };
        let origin = Origin::Numbered(producer.clone(), *number);
        let first = self.judge().ledger.beginnings.events.get(&origin);
        self.judge().plan.run.paced && first.is_none_or(|event| !self.includes(*event))
    }

    /// Returns the inputs that write to a total in the serial run, and need not have done so in this trial.
    fn exemptions(&self) -> BTreeMap<&'c Class, Exemption<'c>> {
        let (judge @ Judge { spec, ledger, .. }, destination) = (self.judge(), self.destination);
        let effects = std::cell::LazyCell::new(|| self.writes.effects());
        let all = spec.reached.iter().filter(|(class, reached)| {
            matches!(class, Class::Generated(..))
                && destination.has_totals()
                && (destination.hides_inputs() || reached.contains(&destination.name))
                && !self.is_unsent(class)
        });
        let exempt = all.filter_map(|(class, _)| {
            let input = judge.work(class);
            let by = input.and_then(|input| Some(&ledger.inputs[input].rejection.as_ref()?.by));
            let is_put_aside =
                |input| judge.is_put_aside(input, |effect| effects.contains(&(input, effect)));
            let is_request = input.is_some_and(|input| ledger.inputs[input].receipts.is_empty());
            let why = match by {
                _ if by == Some(&destination.name) || input.is_some_and(is_put_aside) => {
                    Exemption::Failed
                }
                Some(by) => Exemption::RejectedBy(by),
                None if self.writes.needs_all_outputs(class, &effects) => return None,
                None if is_request && !spec.owed(class).is_empty() => Exemption::Failed,
                None => Exemption::NotOwed,
            };
            Some((class, why))
        });
        exempt.collect()
    }

    /// Reports a write that no record owes and that repeats none, unless the contract waives it.
    fn unexpected(&self, write: &Write, difference: &str) -> Option<Finding> {
        let (content, name) = (&write.output.content, &self.destination.name);
        let what = match write.output.change {
            Change::Delete(_) => format!("the removal of `{content}` is unexpected"),
            _ => format!("`{content}` is unexpected{difference}"),
        };
        let finding = Finding::violation(Deviation::Unexpected, what, Some(write.event));
        // Only an id shows that such a write is wrong, and not a total in another state.
        let is_certain = !self.destination.has_totals()
            || write.unmatched.iter().any(|item| !item.named.is_empty());
        (!Further::Unowed.is_waived(self.judge(), name)).then(|| match is_certain {
            true => finding,
            false => finding.unless(Further::Unowed.waiver_line(name)),
        })
    }
}

/// Reports a write that repeats the work of a record.
fn repetition(write: &Write) -> Finding {
    let what = format!("`{}` is there beside all that is owed", write.output.content);
    Finding::violation(Deviation::Excess, what, Some(write.event))
}

//! Tries the lines that a proposer offers for what the judge has left unmatched: a field that a retry changes, a dead letter, a
//! second provider, or a result that says "failed".
//!
//! If the item counts under such a patch, the trial goes on as if it were accepted, and ends with the question whether it is. So a
//! patch turns a violation into a question, and never into a pass.

use retrial_history::Content;
use retrial_plan::Alternative;

use crate::judge::{
    Judge, Reading,
    ids::InputIndex,
    items::Item,
    ledger::{Assumption, Write},
    residue::Further,
    spec::Destination,
    template::{Fields, contrast, differences},
};

/// See [`Patches::mask`]. The number is the effect that the item is closest to.
pub type ProposeMask = fn(&Unmatched<'_>, &Destination, usize, &Fields) -> (Vec<String>, bool);

/// The lines that a proposer would add to a contract.
#[derive(Clone, Copy)]
pub struct Patches {
    /// Returns the fields to mask, given the expected ones, and whether the item then repeats the work of its entry.
    pub mask: ProposeMask,
    /// Returns the entries of `permit` that an item may be, the narrowest first.
    pub permit: fn(&Unmatched<'_>) -> Vec<Alternative>,
    /// Returns the line that lists the ids of a sample, given an output that has none of the known ones.
    pub ids: fn(&Judge<'_>, &Content) -> Option<String>,
}

/// An item that does not count for the input whose id it has.
#[derive(Clone, Copy)]
pub struct Unmatched<'u> {
    pub judge: &'u Judge<'u>,
    pub write: &'u Write,
    pub item: &'u Item,
    pub work: InputIndex,
}

impl Patches {
    /// Counts the unmatched items of a write for which there is a patch, and returns those patches.
    pub(super) fn assume(
        &self,
        judge: &Judge<'_>,
        write: &Write,
        may_divert: bool,
        reading: &mut Reading,
    ) -> Vec<Assumption> {
        let (output, mut assumptions) = (&*write.output, Vec::new());
        let destination = judge.spec.destinations.get(&output.destination);
        for item in std::mem::take(&mut reading.unmatched) {
            let before = assumptions.len();
            for work in judge.mentioned(output, &item) {
                let unmatched = &Unmatched { judge, write, item: &item, work };
                let masked = destination.and_then(|it| self.mask(unmatched, it, reading));
                assumptions.extend(
                    masked.or_else(|| may_divert.then(|| self.permit(unmatched, reading))?),
                );
            }
            if let Some(destination) = destination.filter(|_| assumptions.len() == before) {
                assumptions.extend(other_content(judge, destination, write, &item, reading));
            }
            if assumptions.len() == before || destination.is_some_and(|it| it.entries.is_some()) {
                reading.unmatched.push(item);
            }
        }
        assumptions
    }

    fn mask(
        &self,
        unmatched: &Unmatched<'_>,
        destination: &Destination,
        reading: &mut Reading,
    ) -> Option<Assumption> {
        let Unmatched { judge, write, item, work } = *unmatched;
        let (effect, expected) = judge.nearest(destination, item, work)?;
        let (mask, is_repeated) = (self.mask)(unmatched, destination, effect, &expected);
        let effect = judge.count_for(write, item, work, &mask, reading)?;
        reading.effects.extend(is_repeated.then_some((work, effect)));
        let (how, answer) = (contrast(&item.fields, &expected), destination.mask_line(&mask));
        Some(Assumption { work, effect, how, answer })
    }

    fn permit(&self, unmatched: &Unmatched<'_>, reading: &mut Reading) -> Option<Assumption> {
        let Unmatched { judge, write: Write { output, .. }, item, work } = *unmatched;
        (self.permit)(unmatched).into_iter().find_map(|alternative| {
            let effect = judge.divert(&alternative, output, item, work, reading)?;
            let answer = permit_line(&output.destination, &alternative);
            Some(Assumption { work, effect, how: output.to_string(), answer })
        })
    }
}

/// Counts an item without an id and with new content for the record that lacks the most similar one. Nothing shows that the item is
/// wrong, so that record is a question and no loss. A running total has its own law.
fn other_content(
    judge: &Judge<'_>,
    destination: &Destination,
    write: &Write,
    item: &Item,
    reading: &mut Reading,
) -> Option<Assumption> {
    // In the round of a bad record, new content may be that record's.
    let is_free =
        item.named.is_empty() && destination.amounts.is_empty() && !write.follows_bad_record;
    let actual = destination.compared(&item.fields).filter(|_| is_free)?;
    let inputs = judge.ledger.inputs.iter().enumerate().filter(|(_, input)| {
        !destination.unnamed.contains_key(&actual)
            && input.receipts.iter().any(|it| it.is_open && it.machine == write.output.by)
    });
    let lacking = inputs.flat_map(|(work, input)| {
        let owed =
            judge.owed(destination, work).filter(|it| !it.1.is_named && input.count(it.0) == 0);
        owed.filter_map(move |(effect, owed)| Some((work, effect, owed.fields.as_ref()?)))
    });
    let (work, effect, expected) = lacking.min_by_key(|it| differences(&actual, it.2).len())?;
    reading.effects.push((work, effect));
    let mask = Vec::from_iter(differences(&actual, expected).into_iter().cloned());
    Some(Assumption {
        work,
        effect,
        how: contrast(&actual, expected),
        answer: destination.mask_line(&mask),
    })
}

impl Judge<'_> {
    /// True if the contract waives further writes to a destination that records do not usually reach. A copy there completes no record.
    pub fn is_retry_store(&self, name: &str) -> bool {
        let setup = &self.spec.setup;
        setup.contract.waives(Further::Unowed.waiver(name))
            && setup.select(Some(name)).next().is_none()
    }
}

/// Returns the line of a contract that permits an alternative.
fn permit_line(
    output: &str,
    Alternative { instead_of, content, reason, .. }: &Alternative,
) -> String {
    let fields: Vec<_> =
        content.iter().map(|(name, value)| format!("{name:?} = {value:?}")).collect();
    let keys = [
        instead_of.as_ref().map(|name| format!("instead-of = {name:?}")),
        (!fields.is_empty()).then(|| format!("content = {{ {} }}", fields.join(", "))),
        Some(format!("reason = {reason:?}")),
    ];
    format!(
        "permit.{output:?} = {{ {} }}",
        keys.into_iter().flatten().collect::<Vec<_>>().join(", ")
    )
}

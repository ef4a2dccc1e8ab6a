//! The entries that a program removes again, such as locks and the rows of an outbox.
//!
//! One that is left is no repetition of any work, so it is a question wherever it is: alone in its table, or beside results and the
//! entries of a timer. Further input might remove it in place of a sweeper, so a trial sends none while too many are left.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Change, Field};
use retrial_plan::Plan;

use crate::judge::{
    ids::{InputIndex, Time, has_digit},
    items::without_indices,
    ledger::{Ledger, Write},
    serial::{Class, SerialRun},
};

/// The most kinds of such entries that are recognised at one destination.
const MAX_KINDS: usize = 10;

/// The path of a field with its value, with one of its words, or with nothing.
type Token = (String, String);

/// Those entries of one destination.
#[derive(Debug)]
pub(crate) struct Transient {
    /// What many of them have, and no other entry there; `None` if there are no others.
    marks: Option<BTreeSet<Token>>,
    /// The indices of the serial run's writes that set one without a mark. If there are some, any entry that counts for nothing may be one.
    pub unmarked: Vec<usize>,
    /// How many each input has added, less those that it has removed. That is 0 for a lock, and 1 and -1 for the first and the last
    /// record of a saga. A class of several inputs has the highest.
    opened: BTreeMap<Class, isize>,
}

impl Transient {
    /// Returns `None` if a serial run has no such entry at a destination. `is_alone` says that it leaves nothing there.
    /// `is_compared` selects the entries whose removal is compared as their final value.
    pub fn of(
        plan: &Plan,
        run: &SerialRun,
        destination: &str,
        is_alone: bool,
        is_compared: impl Fn(&[&Write]) -> bool,
    ) -> Option<Self> {
        let entries = run.ledger.entries(destination).into_iter();
        let (removed, others): (Vec<_>, Vec<_>) = entries.partition(|writes| {
            matches!(writes[writes.len() - 1].output.change, Change::Delete(_))
                && !is_compared(writes)
        });
        let marks = (!is_alone).then(|| marks(&removed, &others));
        let mut own = Transient { marks, unmarked: Vec::new(), opened: BTreeMap::new() };
        let mut changes = vec![0; run.classes.len()];
        for write in removed.iter().flatten() {
            let old = write.previous.filter(|old| run.ledger.writes[*old].is_lasting());
            let unmarked = old.filter(|old| !own.has(&run.ledger.writes[*old]));
            own.unmarked.extend(unmarked);
            if let Some(work) = write.during {
                changes[work] += isize::from(write.is_lasting()) - isize::from(old.is_some());
            }
        }
        for (class, change) in run.classes.iter().zip(changes) {
            for class in [class.clone(), class.extra(plan)] {
                let most = own.opened.entry(class).or_insert(change);
                *most = change.max(*most);
            }
        }
        (is_alone || removed.iter().flatten().any(|write| write.is_lasting())).then_some(own)
    }

    /// True if a write to the destination sets such an entry.
    pub fn has(&self, write: &Write) -> bool {
        write.is_lasting()
            && self.marks.as_ref().is_none_or(|marks| !marks.is_disjoint(&tokens(write)))
    }

    /// True if such an input leaves one for a later input to remove.
    pub fn is_left_by(&self, class: &Class) -> bool {
        self.opened.get(class).is_some_and(|change| *change > 0)
    }

    /// Returns how many the serial run has after the inputs of a trial.
    pub fn expected(&self, ledger: &Ledger, class: impl Fn(InputIndex) -> Class) -> usize {
        let changes = (0..ledger.inputs.len()).filter_map(|work| {
            let change = *self.opened.get(&class(work))?;
            Some(if ledger.is_waived(work) { change.max(0) } else { change })
        });
        // In a join, the input that usually removes an entry adds it if it comes first.
        changes.sum::<isize>().unsigned_abs()
    }
}

/// Returns the tokens that tell the removed entries from the others. A rare one, such as a random word, could be in another by chance.
fn marks(removed: &[Vec<&Write>], others: &[Vec<&Write>]) -> BTreeSet<Token> {
    let sets = Vec::from_iter(removed.iter().flatten().filter(|write| write.is_lasting()));
    let mut counts = BTreeMap::<_, usize>::new();
    for token in sets.iter().flat_map(|write| tokens(write)) {
        *counts.entry(token).or_default() += 1;
    }
    counts.retain(|_, count| *count >= sets.len().div_ceil(MAX_KINDS).max(2));
    for write in others.iter().flatten() {
        if !counts.is_empty() {
            tokens(write).iter().for_each(|token| _ = counts.remove(token));
        }
    }
    counts.into_keys().collect()
}

fn tokens(write: &Write) -> BTreeSet<Token> {
    let own = write.output.content.fields.iter().filter(|field| !field.is_incidental);
    let all = own.flat_map(|Field { name, value, .. }| {
        let words = value.split(|own: char| !own.is_alphanumeric()).filter(|word| !has_digit(word));
        let whole = Time::of(value).is_none().then_some(&**value);
        words.chain(whole).chain([""]).map(|text| (without_indices(name), text.to_owned()))
    });
    all.collect()
}

//! Finds the removals whose loss no comparison can see, such as that of a cached page which each record invalidates.
//!
//! The entry is gone after the first, and counting them would accuse a program that removes it once for each batch.

use retrial_attribution::{SerialRun, judge::ledger::Write};
use retrial_plan::{ContractPlan, Untested};

const WHY: &str = "several records remove the same entry, which does not exist, so a lost removal would not show. It is compared if \
                   it has the id of its record, or if earlier samples create the entry";

/// Asks about such removals at an output. Returns false if it has nothing else that could be compared.
pub(super) fn ask(contract: &mut ContractPlan, run: &SerialRun, name: &str) -> bool {
    let ledger = &run.ledger;
    let is_anonymous = |write: &Write| {
        write.is_bare_removal() && ledger.named_in(&write.output.content).is_empty()
    };
    let is_repeated = |write: &Write| {
        let next = write.next.map(|next| &ledger.writes[next]);
        is_anonymous(write)
            && write.during.is_some()
            && next.is_some_and(|next| is_anonymous(next) && next.during != write.during)
    };
    if !ledger.writes_to(name).any(is_repeated) {
        return true;
    }
    let has_others = !ledger.writes_to(name).all(is_anonymous);
    let what = if has_others { Untested::Unchanged(name).to_string() } else { name.to_owned() };
    contract.untested.insert(what, WHY.into());
    has_others
}

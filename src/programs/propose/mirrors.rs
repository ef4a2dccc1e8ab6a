//! Finds the hosts among which a program chooses freely.

use std::collections::BTreeMap;

use retrial_plan::{Alternative, ContractPlan, Occasion, Untested};

use retrial_attribution::judge::serial::SerialRun;

/// Permits the destinations that differ only in their host as mirrors of the first, if the runs disagree about which of them a
/// record reaches, and agree on the sum. The choice may be a bug too, so it is a question.
pub(super) fn add(contract: &mut ContractPlan, runs: &[SerialRun; 2]) {
    let mut alike = BTreeMap::<_, Vec<&str>>::new();
    for name in &runs[0].destinations() | &runs[1].destinations() {
        if let Some((method, url)) = name.split_once(' ')
            && let Some((_, path)) = url.split_once('/')
            && contract.waiver(name).is_none()
        {
            alike.entry((method, path)).or_default().push(name);
        }
    }
    let agree = |names: &[&str]| {
        let [first, second] = runs.each_ref().map(|run| {
            let writes = names.iter().flat_map(|name| run.ledger.writes_to(name));
            let mut classes = Vec::from_iter(
                writes.flat_map(|write| run.causes(write)).map(|work| &run.classes[work]),
            );
            classes.sort();
            classes
        });
        first == second
    };
    for mut names in alike.into_values().filter(|names| names.len() > 1) {
        names.retain(|name| !agree(&[name]));
        if let [first, others @ ..] = &names[..]
            && agree(&names)
        {
            let mirror = Alternative {
                instead_of: Some((*first).into()),
                when: Occasion::Always,
                reason: "a mirror".into(),
                ..Alternative::default()
            };
            contract.permit.extend(others.iter().map(|name| ((*name).into(), mirror.clone())));
            let why =
                format!("even without faults, a record may go to {} instead", others.join(" or "));
            contract.untested.insert(Untested::Mirrors(first).to_string(), why);
        }
    }
}

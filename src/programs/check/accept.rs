//! Known findings, which a scenario keeps from failing its check.
//!
//! Each round is matched by itself, before rounds are grouped into findings. So a known cause under a new fault, or at a new
//! output, is a finding of its own.

use retrial_harness::report::Status;
use retrial_plan::matches_masked;
use retrial_scenario::Acceptance;
use retrial_search::Find;
use retrial_types::{SortedMap, SortedSet};

use crate::{attempt::Tried, claims::Judgement, space::Fault};

/// One claim that did not hold in one round, in the terms of `[[accept]]`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Occurrence {
    pub title: String,
    pub faults: Vec<Fault>,
    /// The outputs that show it; none if its claim is not about outputs.
    pub outputs: Vec<String>,
}

impl Occurrence {
    /// `find` is `None` if the verdict of the claim is unknown.
    pub fn new(tried: &Tried, claim: usize, find: Option<&Find>) -> Occurrence {
        let claims = &tried.attempt.stage.claims;
        let status = if find.is_some() { Status::Violated } else { Status::Unknown };
        let parts = claims.iter().zip(&tried.judgements);
        let parts =
            parts.filter(|(it, result)| claims[claim].covers(it) && result.status() == status);
        Occurrence {
            title: claims[claim].title(find.map(|it| &it.anomaly)),
            faults: tried.faults(),
            outputs: parts.filter_map(|(it, _)| Some(it.output()?.to_owned())).collect(),
        }
    }

    /// Returns all of one round, each with the index of its claim.
    pub fn all(tried: &Tried) -> Vec<(usize, Occurrence)> {
        let mut all = Vec::new();
        for (claim, judgement) in tried.judgements.iter().enumerate() {
            let finds = match judgement {
                _ if tried.attempt.stage.claims[claim].is_detail() => continue,
                Judgement::Violated(finds) => finds.iter().map(|seen| Some(&seen.find)).collect(),
                Judgement::Unknown(_) => vec![None],
                _ => continue,
            };
            all.extend(finds.into_iter().map(|it| (claim, Occurrence::new(tried, claim, it))));
        }
        all
    }

    /// Returns the index of the first entry that accepts it.
    pub fn accepted_by(&self, entries: &[Acceptance]) -> Option<usize> {
        entries.iter().position(|Acceptance { finding, under, outputs, .. }| {
            let has_fault = |names: &Vec<String>| {
                self.faults.iter().any(|it| names.iter().any(|name| name == it.entry().id))
            };
            *finding == self.title
                && under.as_ref().is_none_or(has_fault)
                && outputs.as_ref().is_none_or(|all| {
                    self.outputs.iter().all(|name| all.iter().any(|it| matches_masked(it, name)))
                })
        })
    }
}

/// True if a round has violated a required claim in a way that no entry accepts.
pub(crate) fn has_new_failure(tried: &Tried, entries: &[Acceptance]) -> bool {
    Occurrence::all(tried).iter().any(|(claim, it)| {
        tried.attempt.stage.claims[*claim].is_required
            && tried.judgements[*claim].status() == Status::Violated
            && it.accepted_by(entries).is_none()
    })
}

/// Returns the `[[accept]]` tables for these occurrences, one for each title.
pub(crate) fn to_toml<'o>(all: impl Iterator<Item = &'o Occurrence>) -> String {
    let mut by_title = SortedMap::<_, Vec<_>>::new();
    all.for_each(|it| by_title.entry(&*it.title).or_default().push(it));
    let list = |items: SortedSet<&str>| toml::Value::from(Vec::from_iter(items));
    let mut text = String::new();
    for (title, mut own) in by_title {
        text += &format!("\n[[accept]]\nfinding = {}\n", toml::Value::from(title));
        own.sort_by_key(|it| it.faults.len());
        // What needs no fault occurs under all of them.
        if !own[0].faults.is_empty() {
            let mut under = SortedSet::new();
            for Occurrence { faults, .. } in &own {
                if !faults.iter().any(|it| under.contains(&it.entry().id)) {
                    under.insert(faults[0].entry().id);
                }
            }
            text += &format!("under = {}\n", list(under));
        }
        let outputs: SortedSet<_> = own.iter().flat_map(|it| &it.outputs).map(|it| &**it).collect();
        if !outputs.is_empty() {
            text += &format!("outputs = {}\n", list(outputs));
        }
        text += "reason = \"not fixed yet\"\n";
    }
    text
}

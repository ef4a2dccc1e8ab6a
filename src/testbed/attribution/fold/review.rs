//! What can be said only once all inputs and outputs are known.

use std::sync::Arc;

use retrial_history::{Change, ProgramEvent, Uncertainty};

use super::subject::{Role, Subject};
use crate::{
    declared::{Declared, is_removal},
    totals::Sent,
    totals::{FinalLogs, Finding, Totals},
};

impl Subject {
    pub(super) fn totals(&self, logs: &dyn FinalLogs, sent: &Sent) -> Vec<(Arc<str>, Finding)> {
        let Some(reader) = &self.reader() else { return Vec::new() };
        let all = reader.baseline.destinations.values().flat_map(|destination| {
            let findings = Totals { reader, name: &self.name, destination, logs, sent }.compare();
            findings.into_iter().map(|it| (destination.name.clone(), it))
        });
        all.collect()
    }

    /// Describes an effect that may be written wrongly, because requests were accepted and none has ever had it.
    fn never_reached(&self) -> Option<String> {
        let own = || {
            self.ledger.inputs.iter().enumerate().filter(|(work, _)| self.request(*work).is_some())
        };
        let effect = (self.via..self.declared.len()).find(|it| {
            self.has_accepted && own().all(|(_, input)| !input.counts.contains_key(it))
        })?;
        Some(format!(
            "no request has had the effect {}. Compare it with `retrial run --logs`. If ids are plain numbers, name their field with `id`",
            self.declared[effect].name
        ))
    }

    /// Reports what is in doubt about the declared effects at the end.
    pub(super) fn review(&mut self) {
        let (ledger, finals) = (&self.ledger, &self.declared[self.via..]);
        let near_miss = |effect: &Declared| {
            let output = self
                .near_misses
                .get(&effect.name)
                .filter(|it| !matches!(it.change, Change::Unknown(_)))?;
            Some(format!("`{}` matches in part: write {{*}} for the rest of it", output.content))
        };
        let of_effects = (self.via..).zip(finals).find_map(|(index, effect)| {
            let is_unmatched =
                ledger.writes.iter().all(|it| effect.matched(&it.output, false).is_none());
            let unmatched = near_miss(effect).filter(|_| is_unmatched);
            unmatched
                .map(|it| format!("nothing matches the effect {} whole, and {it}", effect.name))
                .or_else(|| effect.review(ledger, index))
        });
        let undeclared = ledger.writes.iter().map(|it| &it.output).find(|output| {
            let is_unknown = |it: &Declared| {
                it.matched(output, false).is_some() && it.inputs(ledger, output).is_err()
            };
            self.has_late_ids() && !is_removal(output) && finals.iter().any(is_unknown)
        });
        let of_ids = match &self.role {
            Role::Input(accepted, _) if ledger.inputs.is_empty() => {
                let remedy = near_miss(accepted).unwrap_or(
                    "Compare it with `retrial run --logs`, and let the program flush each line"
                        .into(),
                );
                Some(format!("no item was declared with the {}. {remedy}", accepted.name))
            }
            Role::Input(accepted, all) => {
                match (undeclared, self.near_misses.get(&accepted.name).map(|it| &it.change)) {
                    (Some(output), Some(Change::Unknown(why))) => {
                        Some(format!("`{}` is of no declared item, and {why}", output.content))
                    }
                    _ => accepted.review_declarations(all),
                }
            }
            Role::Answered(_) => self.declared.iter().find_map(|it| it.reused_id(ledger)),
            Role::Group(_) | Role::Caller => None,
        };
        if let Some(reason) = of_ids.or(of_effects).or_else(|| self.never_reached()) {
            self.doubt(&reason);
        } else if let (Some(output), Role::Answered(_)) = (undeclared, &self.role) {
            let reason = format!(
                "no response gave the id in `{}`, so it may be a second effect of a request. To find out, let the request \
                 carry an id, and remove `response-id`",
                output.content
            );
            self.emit(
                None,
                None,
                ProgramEvent::Uncertain { about: Uncertainty::Repeats, reason: reason.into() },
            );
        }
    }
}

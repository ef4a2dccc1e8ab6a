//! Runs all checks on one history, and provides their results to the checker.

use std::{cell::OnceCell, sync::Arc};

use retrial_history::TrialEvent;
use retrial_model::Model;
use retrial_plan::{Exemption, Reference, Subject};
use retrial_types::SortedMap;

use crate::exemptions::{self, Losses};
use crate::protocol::Protocol;
use crate::replicas::{Invariant, InvariantViolation, Replicas};
use crate::violation::{Evidence, Violation};

/// The results of the self-test. Methods that take a model need that of the same history.
pub struct Invariants<'a> {
    /// The replicas and the quorum, with the violations of their invariants.
    pub replicas: Replicas<'a>,
    /// Checked when first needed.
    protocol: OnceCell<Protocol>,
}

/// An invariant of the replicas that was violated without an exemption. This is a bug in the broker, or in the testbed.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct BrokenInvariant {
    pub invariant: Invariant,
    pub what: Arc<str>,
    /// The chain of events that shows it, oldest first.
    pub why: Vec<Evidence>,
    /// Number of further violations.
    pub more: u64,
}

/// The basis of the verdict of `protocol-conformance`.
pub struct ProtocolReport {
    /// The number of checks.
    pub examined: u64,
    /// The first violation without an exemption. Later ones may follow from it.
    pub violation: Option<Violation>,
    /// How often each exemption was used, also by the invariants of the replicas.
    pub exempted: SortedMap<Exemption, u64>,
}

impl<'a> Invariants<'a> {
    /// Checks the replicas.
    pub fn of(model: &Model<'a>) -> Self {
        Invariants { replicas: Replicas::of(model), protocol: OnceCell::new() }
    }

    fn checked(&self, model: &Model<'_>) -> &Protocol {
        self.protocol.get_or_init(|| Protocol::of(model, &self.replicas))
    }

    /// Returns the first violation among the replicas that has no exemption.
    pub fn first_broken(&self) -> Option<BrokenInvariant> {
        let mut all = self.replicas.violations().iter().filter(|it| it.exemption.is_none());
        let InvariantViolation { invariant, violation, .. } = all.next()?;
        Some(BrokenInvariant {
            invariant: *invariant,
            what: Arc::clone(&violation.what),
            why: violation.why.clone(),
            more: all.count() as u64,
        })
    }

    /// Returns what the trial was waiting for when it stalled, if a simulated client had work left and no exemption.
    pub fn hangs(&self, model: &Model<'_>) -> Option<String> {
        let TrialEvent::Stalled { what } = model.history.event(model.stalled?).kind.trial()? else {
            return None;
        };
        self.checked(model).hangs.iter().any(|it| it.exemption.is_none()).then(|| what.to_string())
    }

    /// Checks that no broker, coordinator or simulated client violated the protocol.
    pub fn protocol(&self, model: &Model<'_>) -> ProtocolReport {
        let protocol = self.checked(model);
        // If the trial did not stall, its final state is left to the guarantees, and these violations serve only as
        // root causes.
        let at_end = protocol.at_end.iter().filter(|_| model.stalled.is_some());
        let violations = protocol.in_events.iter().chain(at_end);
        let first = violations.clone().filter(|it| it.exemption.is_none()).min_by_key(|it| it.at);
        let used = violations.chain(&protocol.hangs).filter_map(|it| it.exemption);
        let mut exempted = SortedMap::new();
        for exemption in used.chain(self.replicas.exempted()).chain(protocol.skipped.clone()) {
            *exempted.entry(exemption).or_default() += 1;
        }
        let violation = first.map(|first| first.violation.clone());
        ProtocolReport { examined: protocol.examined, violation, exempted }
    }

    /// Returns the earliest protocol violation that precedes this violation of a guarantee of `of`, in the same
    /// partition and group. Without this, a bug in Kafka would be blamed on a setting, a fault or the application.
    pub fn root_of(
        &self,
        model: &Model<'_>,
        of: &str,
        violation: &Violation,
    ) -> Option<&Violation> {
        let protocol = self.checked(model);
        let violations = protocol.in_events.iter().chain(&protocol.at_end);
        let related = violations.filter(|found| found.explains(model, of, violation));
        related.min_by_key(|found| found.at).map(|found| &found.violation)
    }

    /// True if the scope of the exemption includes this violation of a guarantee of `of`.
    pub fn covers(
        &self,
        model: &Model<'_>,
        exemption: Exemption,
        of: &str,
        violation: &Violation,
    ) -> bool {
        let of = Reference::parse(of).as_kind(Subject::Group).unwrap_or(of);
        let group = model.history.setup.groups.contains_key(of).then_some(of);
        if Losses::of(model, &self.replicas)
            .covering(group, violation, retrial_model::END)
            .any(|it| it == exemption)
        {
            return true;
        }
        if exemption == Exemption::UpgradeDuringRebalance {
            return exemptions::is_in_upgrade(model, of, violation);
        }
        let protocol = self.checked(model);
        let waived = protocol.in_events.iter().filter(|it| it.exemption == Some(exemption));
        !violation.records.is_empty()
            && violation.records.iter().all(|record| {
                waived.clone().any(|it| it.violation.records.contains(record))
                    || exemptions::of_late_batch(model, record) == Some(exemption)
                    || group.is_some_and(|group| {
                        exemptions::of_lag(model, group, record).contains(&exemption)
                    })
            })
    }
}

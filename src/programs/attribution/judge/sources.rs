//! Finds the fields of a record from which the fields of its outputs are computed.
//!
//! All records of a sample have the same amount, so a serial run cannot tell a price from a constant. That matters for an unusual record:
//! if it has no amount and is charged the usual price, that is left from the record before. So one run varies each field in turn.

use retrial_plan::Plan;

use crate::judge::{
    items::payload,
    serial::SerialRun,
    spec::{Sources, Spec},
    template::{Fields, differences},
};

impl Spec {
    /// Takes the sources from a serial run, unless it has them. The first and the last record of each sample must be as usual, and each
    /// other one must have another value in at most one field.
    pub fn learn_sources(&self, plan: &Plan, run: impl FnOnce() -> SerialRun) {
        self.sources.get_or_init(|| {
            let mut all = Sources::new();
            if self.destinations.is_empty() {
                return all;
            }
            let mut run = run();
            run.identify(plan, &self.setup.contract);
            for destination in self.of_work() {
                for output in run.observe(&destination.name, &destination.layout) {
                    let (class, input) =
                        (&run.classes[output.work], &run.ledger.inputs[output.work]);
                    let (sample, varied) = (&run.samples[output.work], varied(&run, output.work));
                    let changed = destination.difference(&output.item, Some((class, input)));
                    for field in changed.into_keys() {
                        let place = (sample.clone(), destination.name.clone(), field);
                        all.entry(place).or_default().extend(varied.clone());
                    }
                }
            }
            all
        });
    }
}

/// Returns the fields in which a record differs from the first and the last of its sample, if those agree. That leaves out its ids.
fn varied(run: &SerialRun, work: usize) -> Vec<String> {
    let fields = |work: usize| -> Fields {
        let leaves = payload(&run.ledger.inputs[work].content);
        leaves.map(|leaf| (leaf.name.to_string(), leaf.value.to_string())).collect()
    };
    let mut same = (0..run.samples.len()).filter(|other| run.samples[*other] == run.samples[work]);
    let [own, first, last] =
        [Some(work), same.next(), same.next_back()].map(|other| fields(other.unwrap_or(work)));
    let names = differences(&own, &first).into_iter();
    names.filter(|name| first.get(*name) == last.get(*name)).cloned().collect()
}

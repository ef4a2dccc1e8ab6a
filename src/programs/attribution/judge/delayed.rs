//! Finds the work that a program resumes only when further input arrives.
//!
//! An outbox that only the next record relays has all of its outputs in the end, because a trial sends fresh input after each fault.
//! Without that input it would lack one. So an input must be complete at each milestone, and not only at the end.
//!
//! An output is *due* once the program has its input. In a join or a saga, the serial run writes it only after a later record with the
//! same id or key. Then it is due once the program has that record too.

use std::{cell::LazyCell, collections::BTreeMap, sync::Arc};

use retrial_history::{Deviation, END, EventId, Question};
use retrial_plan::Untested;

use crate::{
    judge::{
        Judge,
        ids::InputIndex,
        ledger::{Ledger, Occurrence},
    },
    logs::Logs,
};

impl Judge<'_> {
    /// Returns the outputs that an input lacks just before an event, although they are due. Those whose delay is waived are left out.
    pub fn overdue(&self, work: InputIndex, at: EventId, logs: &Logs) -> Vec<Arc<str>> {
        let Judge { plan, spec, ledger } = self;
        let has = |effect| self.has_at(work, effect, at, logs);
        if ledger.inputs[work].owed_since.is_none_or(|since| since > at)
            || self.has_other_outcome(work, has)
        {
            return Vec::new();
        }
        let is_received = |sample: &Arc<str>| {
            let mut earlier = (0..ledger.inputs.len()).filter(|it| ledger.inputs[*it].event < at);
            earlier.any(|it| self.class(it).sample(plan) == **sample && ledger.continues(it, work))
        };
        let due = self.missing(work, has).into_iter().filter_map(|effect| {
            let (output, prerequisite) = spec.output_of(&self.class(work), effect);
            let is_waived = spec.setup.contract.waives(Untested::Delays(output));
            (!is_waived && prerequisite.is_none_or(is_received)).then(|| output.clone())
        });
        due.collect()
    }

    /// True if an input had an effect just before an event. A send is none if it has failed, or until its transaction commits.
    fn has_at(&self, work: InputIndex, effect: usize, at: EventId, logs: &Logs) -> bool {
        let mut all = self.ledger.inputs[work].effects.get(&effect).into_iter().flatten();
        all.any(|Occurrence { write, until }| {
            let write = &self.ledger.writes[*write];
            let open_at = write.output.record.as_ref().and_then(|record| logs.open_at.get(record));
            write.event.max(open_at.copied().unwrap_or_default()) < at
                && until.is_none_or(|until| until >= at)
                && (write.copies(logs) > 0
                    || write.output.record.as_ref().is_some_and(|it| logs.lost.contains(it)))
        })
    }

    /// Asks about each output that was overdue at a milestone, and has come with the further input. One that is still overdue when the
    /// load ends is a loss or a stall, which the checkers report.
    pub fn delays(&self, of: &Arc<str>, logs: &Logs) -> Vec<(Option<EventId>, Question)> {
        let (Ledger { inputs, milestones, healed, .. }, mut first) = (self.ledger, BTreeMap::new());
        let is_followed = |at: &&EventId| inputs.last().is_some_and(|last| last.event > **at);
        for (work, input) in inputs.iter().enumerate() {
            let never_resumed = LazyCell::new(|| self.overdue(work, healed.unwrap_or(END), logs));
            for at in milestones.iter().take_while(is_followed) {
                let overdue = self.overdue(work, *at, logs).into_iter();
                for output in overdue.filter(|output| !never_resumed.contains(output)) {
                    first.entry((*at, output)).or_insert(input);
                }
            }
        }
        let all = first.into_iter().map(|((at, output), input)| {
            let what = format!("{input} still lacked its output at {output} after `run.idle-timeout`, and got it only after further input");
            let answer =
                Question::waiver(Untested::Delays(&output), "further input always follows");
            let (of, about) = (of.clone(), Some(Deviation::Shortfall));
            (Some(at), Question { of, about, outputs: vec![output], what, answer })
        });
        all.collect()
    }
}

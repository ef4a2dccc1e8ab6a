//! Finds what would be a violation, had the judge not followed a proposal.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use retrial_history::{Change, Deviation, EventId, Medium, OutputSetup, Question, Treatment};
use retrial_plan::{Action, ContractPlan, Untested};

use crate::{
    judge::{
        Judge,
        ids::InputIndex,
        ledger::{Assumption, Origin, Rejection, Write},
        residue::{Further, rejection_line},
        spec::Destination,
    },
    logs::Logs,
};

/// A question, with the event that shows it.
pub(crate) type Asked = (Option<EventId>, Question);

/// The questions about one trial.
pub(crate) struct Questions<'q> {
    judge: &'q Judge<'q>,
    of: &'q Arc<str>,
    logs: &'q Logs,
    /// How often each input has each effect at the end, without any assumption.
    certain: BTreeMap<(InputIndex, usize), usize>,
    /// The assumptions under which it has further ones, each with its write.
    assumed: Vec<(&'q Write, &'q Assumption)>,
}

impl<'q> Questions<'q> {
    pub fn new(judge: &'q Judge<'q>, of: &'q Arc<str>, logs: &'q Logs) -> Self {
        let (mut certain, mut assumed) = (BTreeMap::new(), Vec::new());
        for write in &judge.ledger.writes {
            let copies = write.copies(logs);
            for matched in write.matches.iter().filter(|_| copies > 0) {
                let key = (matched.work, matched.effect);
                match write.assumptions.iter().find(|assumed| (assumed.work, assumed.effect) == key)
                {
                    Some(assumption) => assumed.push((write, assumption)),
                    None => *certain.entry(key).or_default() += copies,
                }
            }
        }
        Questions { judge, of, logs, certain, assumed }
    }

    /// `doubtful` are the writes that no verdict covers.
    pub fn all(&self, doubtful: &[(&Write, Further)]) -> Vec<Asked> {
        let works = 0..self.judge.ledger.inputs.len();
        let of_inputs =
            works.flat_map(|work| self.of_waivers(work).into_iter().chain(self.of_rejection(work)));
        let mut all = Vec::from_iter(self.of_assumptions().chain(self.of_unexpected(doubtful)));
        let late = self.of_late_output();
        if let Some((_, late)) = &late {
            // Serial runs that wait longer will expect it.
            all.retain(|(_, other)| {
                other.about != Some(Deviation::Unexpected) || other.outputs != late.outputs
            });
        }
        all.into_iter()
            .chain(of_inputs)
            .chain(self.judge.delays(self.of, self.logs))
            .chain(self.of_broadcasts())
            .chain(self.of_moved_keys())
            .chain(self.of_serial_run())
            .chain(late)
            .collect()
    }

    fn of_unexpected(&self, writes: &[(&Write, Further)]) -> impl Iterator<Item = Asked> {
        writes.iter().map(|&(write, doubt)| {
            let (event, mut question) =
                self.unexpected(write, doubt.waiver_line(&write.output.destination));
            question.what += match doubt {
                Further::Unowed => "",
                Further::OfBadRecord => ", for a record that is malformed, has an unusual field, or lacks its key or value",
                Further::AfterAlternative => ", after its record was put aside or rejected for good",
                Further::Retry => ", which has more than a copy of its record",
                Further::Reversed => {
                    ", after an output of its record and key that usually follows it"
                }
            };
            (event, question)
        })
    }

    fn unexpected(&self, Write { event, output, .. }: &Write, answer: String) -> Asked {
        let (outputs, what) =
            (vec![output.destination.clone()], format!("unexpected output: {output}"));
        (Some(*event), self.ask(Deviation::Unexpected, outputs, what, answer))
    }

    fn count(&self, work: InputIndex, effect: usize) -> usize {
        self.certain.get(&(work, effect)).copied().unwrap_or(0)
    }

    /// True if an input has an effect, at least under a proposed patch.
    fn has(&self, work: InputIndex, effect: usize) -> bool {
        let mut assumed = self.assumed.iter().map(|(_, assumed)| (assumed.work, assumed.effect));
        self.count(work, effect) > 0 || assumed.any(|assumed| assumed == (work, effect))
    }

    /// Returns the destinations at which an input lacks one of these effects, or has a share in a total.
    fn lacking(
        &self,
        work: InputIndex,
        is_wanted: impl Fn(usize) -> bool,
        with_totals: bool,
    ) -> Vec<Arc<str>> {
        let class = self.judge.class(work);
        let lacking = self.judge.spec.required().filter(|destination| {
            destination
                .effects(&class)
                .any(|effect| is_wanted(effect) && self.count(work, effect) == 0)
                || (with_totals && destination.has_totals())
        });
        lacking.map(|destination| destination.name.clone()).collect()
    }

    fn ask(
        &self,
        about: Deviation,
        outputs: Vec<Arc<str>>,
        what: String,
        answer: String,
    ) -> Question {
        Question { of: self.of.clone(), about: Some(about), outputs, what, answer }
    }

    fn of_assumptions(&self) -> impl Iterator<Item = Asked> {
        let Judge { spec, ledger, .. } = self.judge;
        self.assumed.iter().filter_map(|(write, Assumption { work, effect, how, answer })| {
            let is_dead_letter = ledger.is_waived(*work) && self.judge.is_dead_letter(write, *work);
            // The proposed waiver is the question if the usual output is missing, and covers further logs and lookups.
            let is_asked = spec.is_asked(*effect)
                && (self.count(*work, *effect) == 0 || !spec.is_work(write, &ledger.ids));
            if ledger.is_unspecified(*work) || is_dead_letter || is_asked {
                return None;
            }
            let is_whole = *effect == spec.alternative();
            let lacking = self.lacking(*work, |owed| is_whole || owed == *effect, is_whole);
            let is_certain = |effect| self.count(*work, effect) > 0;
            let is_incomplete = is_whole && !self.judge.missing(*work, is_certain).is_empty();
            let is_excused = spec.alternatives().any(is_certain);
            if is_excused || (lacking.is_empty() && !is_incomplete) {
                let is_open = !Further::Unowed.is_waived(self.judge, &write.output.destination);
                return is_open.then(|| self.unexpected(write, answer.clone()));
            }
            let at = if lacking.is_empty() {
                "its effect".into()
            } else {
                format!("its usual output at {}", lacking.join(" and "))
            };
            let what = format!("{} lacks {at}. Instead, {how}", ledger.inputs[*work]);
            Some((Some(write.event), self.ask(Deviation::Shortfall, lacking, what, answer.clone())))
        })
    }

    /// True if an input has all of its required outputs. Otherwise it is lost or diverted anyway.
    fn is_complete(&self, work: InputIndex) -> bool {
        let (input, class) = (&self.judge.ledger.inputs[work], self.judge.class(work));
        let owed = self.judge.spec.owed(&class);
        let is_due = match &input.origin {
            Origin::Numbered(..) if input.receipts.is_empty() => {
                input.owed_since.is_some() || !owed.is_empty()
            }
            Origin::Numbered(source, number) => {
                !owed.is_empty() || self.logs.is_required(self.of, source, *number)
            }
            Origin::Placed(..) => true,
        };
        let has = |effect| self.has(work, effect);
        is_due
            && input.diverted_to.is_none()
            && !self.judge.has_other_outcome(work, has)
            && self.judge.missing(work, has).is_empty()
    }

    /// Asks about the outputs with a proposed waiver that a complete input lacks, or has twice.
    pub fn of_waivers(&self, work: InputIndex) -> Vec<Asked> {
        let (input, class) = (&self.judge.ledger.inputs[work], self.judge.class(work));
        let mut all = Vec::new();
        for destination in self.judge.spec.destinations.values() {
            let Some(reason) = destination.asked.as_ref().filter(|_| self.is_complete(work)) else {
                continue;
            };
            let counts = || destination.effects(&class).map(|effect| self.count(work, effect));
            let has_other = || {
                let mut items =
                    self.judge.ledger.writes_to(&destination.name).flat_map(|it| &it.unmatched);
                items.any(|item| item.named.contains(&work))
            };
            let missing = counts().any(|count| count == 0).then(|| {
                (
                    Deviation::Shortfall,
                    if has_other() { "lacks its usual content at" } else { "never reached" },
                )
            });
            let repeated =
                counts().any(|count| count > 1).then_some((Deviation::Excess, "was repeated at"));
            for (about, verb) in missing.into_iter().chain(repeated) {
                let what = format!("{input} {verb} {}", destination.name);
                all.push((
                    Some(input.event),
                    waiver_question(self.of, destination, reason, about, &what),
                ));
            }
        }
        all
    }

    /// Asks about the further outputs that an input lacks, after a service has rejected one of them for good.
    fn of_rejection(&self, work: InputIndex) -> Option<Asked> {
        let input = &self.judge.ledger.inputs[work];
        let (Rejection { by, .. }, outcome) =
            input.rejection.as_ref().zip(self.judge.after_rejection(work))?;
        if self.judge.has_other_outcome(work, |effect| self.has(work, effect)) {
            return None;
        }
        let lacking = self.lacking(work, |effect| outcome.contains(&effect), false);
        let what = format!(
            "{by} rejected {input} for good, and it lacks an output at {} too",
            lacking.join(" and ")
        );
        let answer = rejection_line(by);
        Some((Some(input.event), self.ask(Deviation::Shortfall, lacking, what, answer)))
    }

    /// Asks about an output that the contract lacks, and that follows its complete input later than serial runs wait.
    fn of_late_output(&self) -> Option<Asked> {
        let Judge { ledger, spec, plan, .. } = self.judge;
        // During a fault, such an output may have been taken for an alternative.
        let matches = ledger
            .writes
            .iter()
            .filter(|write| write.assumptions.is_empty())
            .flat_map(|write| write.matches.iter().map(|matched| (matched.work, write.at)));
        let completed: BTreeMap<InputIndex, u64> = matches.collect();
        let mut unknown = ledger.writes.iter().filter(|write| {
            let output = &write.output;
            let is_new = !spec.destinations.contains_key(&output.destination)
                || write.unmatched.iter().any(|item| !item.is_expected);
            is_new
                && write.matches.len() <= write.assumptions.len()
                && matches!(output.medium, Medium::Topic | Medium::Request | Medium::Store)
                && matches!(output.change, Change::Append | Change::Set(_))
                && self.judge.may_hide_work(output)
        });
        unknown.find_map(|write| {
            let work = ledger.named_in(&write.output.content).pop_last()?;
            let (input, to) = (&ledger.inputs[work], &write.output.destination);
            let delay = Duration::from_nanos(write.at.checked_sub(*completed.get(&work)?)?);
            let within = ContractPlan::within_for(delay)?;
            (delay > plan.output_delay() + ContractPlan::TAIL && input.receipts.len() < 2 && self.lacking(work, |_| true, false).is_empty()).then(|| {
                let what = format!("{input} reached {to} about {within} after its other outputs, which is too late to be judged");
                (Some(write.event), self.ask(Deviation::Shortfall, vec![to.clone()], what, format!("within = \"{within}\"")))
            })
        })
    }

    /// Asks whether something is missing at a destination, unless the contract waives that.
    fn unless_waived(
        &self,
        destination: &Destination,
        name: Untested<'_>,
        what: String,
        reason: &str,
    ) -> Option<Question> {
        let (name, outputs) = (name.to_string(), vec![destination.name.clone()]);
        let question =
            self.ask(Deviation::Shortfall, outputs, what, Question::waiver(&name, reason));
        self.judge.spec.setup.contract.waiver(&name).is_none().then_some(question)
    }

    /// Equal sends count in turn, so a repetition in one partition could make up for a loss in another.
    fn of_broadcasts(&self) -> Vec<Asked> {
        let (Judge { spec, ledger, .. }, mut all) = (self.judge, Vec::new());
        for destination in spec.required().filter(|it| !it.broadcasts.is_empty()) {
            let (name, mut reached) = (&destination.name, BTreeMap::<_, BTreeSet<_>>::new());
            for write in ledger.writes_to(name).filter(|write| write.copies(self.logs) > 0) {
                for matched in &write.matches {
                    reached.entry(matched.work).or_default().extend(write.partition);
                }
            }
            all.extend(reached.into_iter().filter_map(|(work, partitions)| {
                let input = &ledger.inputs[work];
                let usual = destination.broadcasts.get(&self.judge.class(work))?;
                // If they differ between records, a partitioner may have chosen them.
                let are_fixed = destination.broadcasts.values().all(|others| others == usual);
                let count = partitions.iter().filter(|it| !are_fixed || usual.contains(it)).count();
                let usual =
                    Some(usual.len()).filter(|usual| count < *usual && self.is_complete(work))?;
                let what = format!("{input} reached {count} of its {usual} partitions of {name}");
                let question = self.unless_waived(
                    destination,
                    Untested::Partitions(name),
                    what,
                    "any will do",
                )?;
                Some((Some(input.event), question))
            }));
        }
        all
    }

    /// Kafka keeps the order of a key only within one partition, and compacts it only there. Added partitions rightly move keys.
    fn of_moved_keys(&self) -> Vec<Asked> {
        let Judge { spec, ledger, plan } = self.judge;
        let are_fixed =
            !plan.steps.iter().any(|step| matches!(step.action, Action::AddPartitions { .. }));
        let keyed = spec.required().filter(|it| are_fixed && !it.partitions.is_empty());
        let all = keyed.filter_map(|destination| {
            let (name, mut usual) = (&destination.name, destination.partitions.clone());
            let mut sends = ledger.writes_to(name).filter(|write| write.copies(self.logs) > 0);
            sends.find_map(|write| {
                let (key, actual) = write.key_and_partition()?;
                // Bad records go to each partition, whatever their keys, and their outputs may follow them.
                if write.follows_bad_record && !usual.contains_key(&key) {
                    return None;
                }
                let usual = Some(*usual.entry(key).or_insert(actual)).filter(|it| *it != actual)?;
                let content = &write.output.content;
                let what = format!(
                    "`{content}` went to partition {actual} of {name}, \
                     and its key usually goes to {usual}"
                );
                let question = self.unless_waived(
                    destination,
                    Untested::Partitions(name),
                    what,
                    "any will do",
                )?;
                Some((Some(write.event), question))
            })
        });
        all.collect()
    }

    /// Asks about the outputs that cannot be compared, and those that the serial run itself may have lost.
    fn of_serial_run(&self) -> Vec<Asked> {
        let spec = self.judge.spec;
        let unjudged = spec.setup.outputs.iter().filter_map(|OutputSetup { name, treatment }| {
            let Treatment::NotJudged(why) = treatment else { return None };
            Some(Question { outputs: vec![name.clone()], ..Question::untested(self.of, name, why) })
        });
        let gaps = spec.required().filter_map(|destination| {
            let (name, (fewer, all)) = (&destination.name, destination.gaps?);
            let what = format!(
                "even without faults, {fewer} of {all} records that differ only in their ids \
                 cause fewer outputs at {name}"
            );
            self.unless_waived(
                destination,
                Untested::Gaps(name),
                what,
                "it depends on the record's id",
            )
        });
        unjudged.chain(gaps).map(|question| (None, question)).collect()
    }
}

/// Returns the question about a destination whose waiver is proposed for this reason.
pub(crate) fn waiver_question(
    of: &Arc<str>,
    destination: &Destination,
    reason: &str,
    about: Deviation,
    what: &str,
) -> Question {
    Question {
        of: of.clone(),
        about: Some(about),
        outputs: vec![destination.name.clone()],
        what: format!("{what}, which looks like {reason}"),
        answer: Question::waiver(&destination.name, reason),
    }
}

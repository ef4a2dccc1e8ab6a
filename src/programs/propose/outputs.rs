//! Decides how one destination can be compared, and masks what differs between the runs.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Change, Field};
use retrial_plan::{CausedOutput, ContractPlan};

use super::{
    hints::{LOG, LOOKUP, has_snapshots, is_own_header},
    masks::{has_changing_number, hidden_numbers, still_changing},
    templates::{Example, templates},
};
use retrial_attribution::judge::{
    ids::{InputIndex, has_digit, is_time, is_unmistakable},
    items::{Layout, ORDER_OF, columns, is_masked, without_indices},
    ledger::{DELETED, Write},
    serial::{Class, Observed, SerialRun},
    template::{Fields, MASKED, generalise, is_null, map_words, read, skeleton, words},
};

const HAS_NO_ID: &str = "its outputs have no id of a record, and depend on timing, like a report of a timer. If they are work, put {uuid} or {id} into a field of the records that reaches it";
pub(super) const IS_NOT_GENERATED: &str = "its input comes from a real program, and not every record causes the same outputs with an id of its own. Check this program alone, with samples";
const HAS_SNAPSHOTS: &str =
    "a timer keeps adding binary snapshots to it, which may hold more than a position in the input";
const DEPENDS_ON_ORDER: &str = "records with different keys overwrite one entry, so no final value is the right one. Let the key of the records select the entry";

/// Why a destination cannot be compared.
pub(super) enum Obstacle {
    /// The runs disagree about whether an output of a record exists.
    Disagreement(String),
    /// Its input comes from a real program, which no slower run changes.
    NotGenerated,
    /// See [`has_snapshots`]. No slower run changes that either.
    Snapshots,
    Other(String),
}

impl Obstacle {
    /// Returns why the destination is not tested.
    pub fn reason(self) -> String {
        match self {
            Obstacle::Snapshots => HAS_SNAPSHOTS.into(),
            Obstacle::NotGenerated => IS_NOT_GENERATED.into(),
            Obstacle::Disagreement(why) | Obstacle::Other(why) => why,
        }
    }

    /// True if it only says that the writes are irregular, and nothing about work that they may lose.
    pub fn is_of_timing(&self) -> bool {
        match self {
            Obstacle::Disagreement(_) => false,
            Obstacle::NotGenerated | Obstacle::Snapshots => true,
            Obstacle::Other(why) => why != DEPENDS_ON_ORDER,
        }
    }
}

impl From<&str> for Obstacle {
    fn from(why: &str) -> Self {
        Obstacle::Other(why.to_owned())
    }
}

/// What is proposed for one destination.
#[derive(Default)]
pub(super) struct Proposed {
    pub causes: Vec<CausedOutput>,
    pub by_final_value: bool,
    pub has_background: bool,
    pub mask: Vec<String>,
    /// See [`hidden_numbers`].
    pub hidden: BTreeMap<String, bool>,
}

/// The serial runs, for one destination.
pub(super) struct Runs<'r> {
    pub runs: &'r [SerialRun; 2],
    pub name: &'r str,
    pub hint: Option<&'static str>,
    pub is_printed: bool,
    /// See [`is_work`](super::hints::is_work).
    pub is_work: bool,
    pub backlog: &'r dyn Fn() -> &'r SerialRun,
}

/// The outputs of the first run, each with its counterpart in the second, and whether they follow a record.
type Pairs<'o> = Vec<(&'o Observed<'o>, Option<&'o Observed<'o>>, bool)>;

/// An entry of one run that is compared by its final value.
struct Entry<'o, 'r> {
    versions: &'o [Observed<'o>],
    /// False if it is deleted at the end.
    exists: bool,
    /// The inputs that were in hand when it was written.
    writers: BTreeSet<&'r Class>,
    /// Its last version that is no deletion, and the inputs whose ids that has.
    last: &'o Observed<'o>,
    named: BTreeSet<&'r Class>,
}

impl Runs<'_> {
    /// `mask` has the fields that the scenario masks.
    pub fn propose(&self, mask: Vec<String>) -> Result<Proposed, Obstacle> {
        if self.is_heartbeat() {
            return Ok(Proposed { has_background: true, mask, ..Proposed::default() });
        } else if has_snapshots(&self.runs[0], self.name) {
            return Err(Obstacle::Snapshots);
        }
        let by_final_value = self.runs.iter().all(|run| has_shared_entry(run, self.name));
        let layout = self.layout(mask.clone(), by_final_value);
        let all = self.runs.each_ref().map(|run| run.observe(self.name, &layout));
        let mut proposed = Proposed { by_final_value, mask, ..Proposed::default() };
        let mut pairs =
            if by_final_value { self.pair_entries(&all)? } else { self.pair_named(&all)? };
        if !by_final_value && all.iter().flatten().any(|output| !output.is_named()) {
            match self.pair_unnamed(&all, &layout, !pairs.is_empty()) {
                Ok(Some(unnamed)) => pairs.extend(unnamed),
                // A request that changes nothing, and has no id, carries no work of a record.
                Err(obstacle) if self.hint != Some(LOOKUP) => return Err(obstacle),
                _ => proposed.has_background = true,
            }
        }
        let shuffled = pairs.iter().flat_map(|(one, other, _)| {
            other.map(|other| shuffled_lists(&one.item.fields, &other.item.fields))
        });
        if let Some(order) = shuffled.flatten().find(|order| !proposed.mask.contains(order)) {
            return self.propose([proposed.mask, vec![order]].concat());
        }
        let mut unstable = BTreeSet::new();
        let mut examples: Vec<_> =
            pairs.iter().map(|pair| self.example(pair, &all, &mut unstable)).collect();
        self.mask_batches(&mut examples, &layout, &mut unstable);
        if !by_final_value {
            self.share_masks(&mut examples);
        }
        proposed.mask.extend(unstable);
        for example in &mut examples {
            example.masked.retain(|name, _| !is_masked(&proposed.mask, name));
            example.fields.retain(|name, _| !is_masked(&proposed.mask, name));
        }
        if by_final_value && self.depends_on_order(&examples) {
            return Err(DEPENDS_ON_ORDER.into());
        }
        if self.is_work {
            proposed.hidden = hidden_numbers(&self.runs[0], &examples);
        }
        proposed.causes = templates(self.name, &self.runs[0], examples);
        let is_irregular = |cause: &CausedOutput| cause.sample.is_none() || cause.times == Some(0);
        if !self.is_generated() && (by_final_value || proposed.causes.iter().any(is_irregular)) {
            return Err(Obstacle::NotGenerated);
        }
        Ok(proposed)
    }

    fn layout(&self, mask: Vec<String>, is_whole: bool) -> Layout {
        let writes = self.runs.iter().flat_map(|run| run.ledger.writes_to(self.name));
        let mut layout = Layout::new(mask, is_whole, writes.filter_map(Write::with_items));
        layout.constants.retain(|name, (value, _)| {
            !is_own_header(name, value) && self.runs[0].ledger.ids.find(value).is_empty()
        });
        layout.lists = Some(if is_whole { BTreeSet::new() } else { self.lists() });
        layout.singles = self.runs[0].has_only_batches(self.name, &layout).then(Vec::new);
        layout
    }

    /// Returns the lists that are no batches. The output of one record has several elements in them or an id outside of them, and
    /// they never have the ids of two records, not even with a backlog.
    fn lists(&self) -> BTreeSet<String> {
        // For each list, whether it looks like a part of one output, and the most records in it.
        let survey = |run: &SerialRun, all: &mut BTreeMap<String, (bool, usize)>| {
            for write in run.ledger.writes_to(self.name) {
                let fields = &write.output.content.fields;
                if !fields.iter().any(|field| field.name.contains('[')) {
                    continue;
                }
                let named = Vec::from_iter(
                    fields.iter().map(|field| (field, run.ledger.ids.find_in(field))),
                );
                let lists = fields.iter().flat_map(|field| {
                    field.name.match_indices('[').map(|(at, _)| &field.name[..=at])
                });
                for list in BTreeSet::from_iter(lists)
                    .into_iter()
                    .filter(|_| named.iter().any(|(_, works)| !works.is_empty()))
                {
                    let (inside, outside): (Vec<_>, Vec<_>) =
                        named.iter().partition(|(field, _)| field.name.starts_with(list));
                    let (is_part, most) = all.entry(without_indices(list)).or_default();
                    *is_part |=
                        inside.iter().any(|(field, _)| !field.name[list.len()..].starts_with('0'))
                            || outside
                                .iter()
                                .any(|(field, works)| !works.is_empty() && !field.is_incidental);
                    *most = BTreeSet::from_iter(inside.iter().flat_map(|(_, works)| works))
                        .len()
                        .max(*most);
                }
            }
        };
        let mut all = BTreeMap::new();
        self.runs.iter().for_each(|run| survey(run, &mut all));
        if all.values().any(|list| *list == (true, 1)) {
            survey((self.backlog)(), &mut all);
        }
        all.into_iter()
            .filter(|(_, (is_part, most))| *is_part && *most < 2)
            .map(|(list, _)| list)
            .collect()
    }

    /// True if a timer keeps setting each entry to one value, as in a service registry or a lease. The backlog
    /// run must have set as many before its first input, which proves that no input is needed for any of them.
    fn is_heartbeat(&self) -> bool {
        let entries = |run: &SerialRun| run.ledger.entries(self.name).len();
        self.runs.iter().all(|run| is_repeated_by_timer(run, self.name)) && {
            let backlog = (self.backlog)();
            let early = backlog.ledger.entries(self.name);
            is_repeated_by_timer(backlog, self.name)
                && early.iter().all(|writes| {
                    writes[0].at < backlog.times[0] && !has_changing_number(writes.iter().copied())
                })
                && self.runs.iter().all(|run| entries(run) <= early.len())
        }
    }

    fn is_generated(&self) -> bool {
        self.runs
            .iter()
            .flat_map(|run| &run.classes)
            .all(|class| matches!(class, Class::Generated(..)))
    }

    /// Returns the outputs of each generated input in each run.
    fn by_class<'o>(
        &self,
        all: &'o [Vec<Observed<'o>>; 2],
        is_named: bool,
    ) -> BTreeMap<&Class, [Vec<&'o Observed<'o>>; 2]> {
        let mut by_class: BTreeMap<_, [Vec<_>; 2]> = BTreeMap::new();
        for (index, (run, outputs)) in self.runs.iter().zip(all).enumerate() {
            for output in outputs.iter().filter(|output| output.is_named() == is_named) {
                by_class.entry(&run.classes[output.work]).or_default()[index].push(output);
            }
        }
        by_class
    }

    fn pair_named<'o>(&self, all: &'o [Vec<Observed<'o>>; 2]) -> Result<Pairs<'o>, Obstacle> {
        let mut pairs = Pairs::new();
        for (class, [one, other]) in self.by_class(all, true) {
            if let Class::Generated(..) = class {
                if one.len() != other.len() {
                    let late = self.runs.iter().zip(all).flat_map(|(run, outputs)| {
                        outputs.iter().filter_map(|output| run.excess_delay(output))
                    });
                    if let Some(within) = late.max().and_then(ContractPlan::within_for) {
                        return Err(Obstacle::Other(format!(
                            "it comes later than serial runs wait. Add `within = \"{within}\"` to the contract"
                        )));
                    }
                    return Err(Obstacle::Disagreement(format!(
                        "the number of outputs at {} for the same input is {} in one serial run, and {} in the other",
                        self.name,
                        one.len(),
                        other.len()
                    )));
                }
                pairs.extend(pair(one, other, true));
            } else {
                // The records of a real producer differ between runs, so all that differs between any of them is masked.
                pairs.extend(one.into_iter().map(|output| (output, None, true)));
            }
        }
        Ok(pairs)
    }

    /// Returns `None` if no record causes the outputs without an id.
    fn pair_unnamed<'o>(
        &self,
        all: &'o [Vec<Observed<'o>>; 2],
        layout: &Layout,
        has_ids: bool,
    ) -> Result<Option<Pairs<'o>>, Obstacle> {
        let [one, other] = all
            .each_ref()
            .map(|all| all.iter().filter(|output| !output.is_named()).collect::<Vec<_>>());
        let [first, second] = self.runs;
        // A call that only the first record causes, whichever that is, is lazy initialisation, such as a login.
        let is_lazy = first.classes.len() > 1
            && one
                .iter()
                .chain(&other)
                .all(|output| output.work == 0 && output.write.output.change == Change::Append)
            && (first.classes.first() != second.classes.first() || !self.is_generated());
        let is_log = self.is_printed || self.hint == Some(LOG);
        let is_work = self.hint.is_none() && !is_log;
        if is_lazy
            || (is_log && has_ids)
            || self.runs.iter().any(|run| is_periodic(run, self.name, is_work))
        {
            return Ok(None);
        } else if !self.is_generated() {
            return Err(Obstacle::NotGenerated);
        } else if one.len() != other.len() {
            return Err(HAS_NO_ID.into());
        }
        let by_class = self.by_class(all, false);
        let pairs = match by_class.values().all(|[one, other]| one.len() == other.len()) {
            true => {
                by_class.into_values().flat_map(|[one, other]| pair(one, other, true)).collect()
            }
            // Rounds send only a part of the records, and a proposed waiver must not prevent them.
            false if self.hint.is_some() => return Err(HAS_NO_ID.into()),
            false => pair(one, other, false),
        };
        // They may be one for each poll rather than one for each record.
        let mut in_backlog = (self.backlog)().observe(self.name, layout);
        for (output, other, _) in &pairs {
            let is_compared = |name: &String| {
                output.item.fields.contains_key(name) && !output.item.incidental.contains(name)
            };
            let mut expected = masked(&output.item.fields, other.map(|other| &other.item.fields));
            expected.retain(|name, _| is_compared(name));
            let expected = expected.into_iter().collect();
            let is_equal = |found: &Observed<'_>| {
                let mut fields = found.item.fields.clone();
                fields.retain(|name, _| is_compared(name));
                !found.is_named() && read(&expected, &fields, None).is_some()
            };
            in_backlog.swap_remove(in_backlog.iter().position(is_equal).ok_or(HAS_NO_ID)?);
        }
        Ok(Some(pairs))
    }

    /// Pairs each value of an entry with the final value of its counterpart, since the runs differ in the order of writes.
    fn pair_entries<'o>(&self, all: &'o [Vec<Observed<'o>>; 2]) -> Result<Pairs<'o>, Obstacle> {
        let entries = |index: usize| {
            let entries = all[index].chunk_by(|one, other| {
                one.entry.as_ref().map(|entry| entry.0) == other.entry.as_ref().map(|entry| entry.0)
            });
            let described = entries.map(|versions| {
                let writers: BTreeSet<_> = versions
                    .iter()
                    .map(|version| &self.runs[index].classes[version.work])
                    .collect();
                let exists = |version: &&Observed<'_>| !version.item.fields.contains_key(DELETED);
                let last = versions.iter().rfind(exists).unwrap_or(&versions[0]);
                let run = &self.runs[index];
                let named = run.ledger.named_in(&last.write.output.content);
                let named = BTreeSet::from_iter(named.iter().map(|work| &run.classes[*work]));
                let exists = versions.last().filter(exists).is_some();
                Entry { versions, exists, writers, last, named }
            });
            described.collect::<Vec<_>>()
        };
        let (one, mut others) = (entries(0), entries(1));
        if one.iter().filter(|entry| entry.exists).count()
            != others.iter().filter(|entry| entry.exists).count()
        {
            return Err("two serial runs left a different number of entries".into());
        }
        let mut pairs = Pairs::new();
        for Entry { versions, exists, writers, last, named } in one {
            // Keys may be generated, so entries are paired by the records that they name or that wrote them, and by their values.
            // Ids come first, because a delayed write happens while any record is in hand.
            let alike = (0..others.len()).filter(|at| others[*at].exists == exists);
            let best = alike.max_by_key(|at| {
                let other = &others[*at];
                (other.named == named, other.writers == writers, similarity(last, other.last))
            });
            let other = best.map(|at| others.swap_remove(at));
            let counterpart = other.as_ref().map(|other| other.last);
            let stable = masked(&last.item.fields, counterpart.map(|other| &other.item.fields))
                .into_iter()
                .collect();
            let is_constant =
                versions.iter().all(|version| read(&stable, &version.item.fields, None).is_some());
            // The runs differ in pace and order, so a timer or a count would have had other records in hand.
            let follows_records = is_constant || other.is_none_or(|other| other.writers == writers);
            if !follows_records && self.hint.is_some() {
                return Err(HAS_NO_ID.into());
            }
            pairs.extend(versions.iter().map(|version| (version, counterpart, follows_records)));
        }
        Ok(pairs)
    }

    /// Masks what differs from the counterpart. Adds the fields that are null or absent in only one run to `unstable`, and
    /// the headers that differ, other than an idempotency key.
    fn example<'o>(
        &self,
        &(output, other, follows_record): &(&'o Observed<'o>, Option<&'o Observed<'o>>, bool),
        all: &'o [Vec<Observed<'o>>; 2],
        unstable: &mut BTreeSet<String>,
    ) -> Example<'o> {
        let index = |version: &Observed<'_>| version.entry.as_ref().map(|entry| entry.0);
        let is_last = |version: &&Observed<'_>| {
            index(version) == index(output) && !version.item.fields.contains_key(DELETED)
        };
        let own =
            output.entry.as_ref().and_then(|_| all[0].iter().rfind(is_last)).unwrap_or(output);
        let mut marks = masked(&own.item.fields, other.map(|other| &other.item.fields));
        for (name, position) in still_changing(&self.runs[0], own.write) {
            if let Some(value) = marks.get_mut(name) {
                *value = mask_words(value, |at| at == position);
            }
        }
        if let Some(other) = other {
            let (ours, theirs) = (&own.item, &other.item);
            let is_unstable =
                |name: &&String| match (ours.fields.get(*name), theirs.fields.get(*name)) {
                    (Some(one), Some(other)) => is_null(one) != is_null(other),
                    _ => !has_digit(name) && *name != DELETED,
                };
            unstable.extend(
                ours.fields.keys().chain(theirs.fields.keys()).filter(is_unstable).cloned(),
            );
            let headers = ours
                .incidental
                .iter()
                .filter(|name| name.starts_with(Field::HEADERS) && !name.contains("idempoten"));
            unstable.extend(
                headers.filter(|name| ours.fields.get(*name) != theirs.fields.get(*name)).cloned(),
            );
        }
        // An earlier value of an entry is masked where its last one is.
        let masked = output.item.fields.iter().map(|(name, value)| {
            let mark = marks.remove(name).unwrap_or_default();
            let value = match words(&mark) {
                marks if !marks.contains(&MASKED) || is_null(value) => value.clone(),
                _ if skeleton(&mark) != skeleton(value) => MASKED.to_owned(),
                marks => mask_words(value, |at| marks[at] == MASKED),
            };
            // A serial key or the number of a file depends on restarts and on batches, even if both runs agree on it.
            let is_chosen = output.item.incidental.contains(name)
                && !name.starts_with(Field::HEADERS)
                && name != Field::TTL;
            let input = || self.runs[0].ledger.inputs[output.work].slots().values();
            let is_copied = |word: &str| {
                input().any(|it| is_unmistakable(it) && !is_time(it) && word.contains(it))
            };
            let mask = |_, word: &str| {
                if has_digit(word) && !is_copied(word) { MASKED } else { word }.to_owned()
            };
            (name.clone(), if is_chosen { map_words(&value, mask) } else { value })
        });
        Example {
            masked: masked.collect(),
            fields: output.item.fields.clone(),
            other: other.map(|other| &other.item.fields),
            observed: output,
            follows_record,
        }
    }

    /// Masks in each output what is masked in another of its sample with the same fields. A random value with few choices is
    /// often equal in both runs.
    fn share_masks(&self, examples: &mut [Example<'_>]) {
        let layout = |example: &Example<'_>| {
            let counts =
                example.fields.iter().map(|(name, value)| (name.clone(), words(value).len()));
            (&self.runs[0].samples[example.observed.work], Vec::from_iter(counts))
        };
        let mut shared: BTreeMap<_, BTreeSet<(String, usize)>> = BTreeMap::new();
        for example in &*examples {
            let masked = example.masked.iter().flat_map(|(name, value)| {
                let positions =
                    words(value).into_iter().enumerate().filter(|(_, word)| *word == MASKED);
                positions.map(|(at, _)| (name.clone(), at))
            });
            shared.entry(layout(example)).or_default().extend(masked);
        }
        for example in examples {
            let masks = &shared[&layout(example)];
            for (name, value) in example.masked.iter_mut().filter(|(_, value)| !is_null(value)) {
                *value = map_words(value, |at, word| {
                    if masks.contains(&(name.clone(), at)) { MASKED } else { word }.to_owned()
                });
            }
        }
    }

    /// Masks the numbers that describe a batch, such as its size. A run with a backlog shows which those are.
    fn mask_batches(
        &self,
        examples: &mut [Example<'_>],
        layout: &Layout,
        unstable: &mut BTreeSet<String>,
    ) {
        let may_describe_batch = |example: &Example<'_>| {
            let item = &example.observed.item;
            let mut fields = example
                .masked
                .iter()
                .map(|(name, value)| (item.envelope.contains(name), words(value)));
            example.observed.is_named()
                && fields.any(|(is_envelope, words)| {
                    words.iter().any(|word| {
                        (is_envelope && has_digit(word))
                            || (words.len() > 1 && word.parse::<f64>().is_ok())
                    })
                })
        };
        if self.hint.is_some() || !examples.iter().any(may_describe_batch) {
            return;
        }
        let backlog = (self.backlog)();
        let mut layout = layout.clone();
        let by_sample = BTreeMap::from_iter(
            examples.iter().map(|example| (&self.runs[0].samples[example.observed.work], example)),
        );
        if let Some(singles) = &mut layout.singles {
            singles.extend(by_sample.values().map(|example| {
                let input = self.runs[0].ledger.inputs[example.observed.work].slots();
                example
                    .masked
                    .iter()
                    .map(|(name, value)| (name.clone(), generalise(value, input)))
                    .collect()
            }));
        }
        let batches = backlog.observe(self.name, &layout);
        for example in examples.iter_mut().filter(|example| example.observed.is_named()) {
            let class = &self.runs[0].classes[example.observed.work];
            let same = batches.iter().filter(|batch| {
                batch.is_named() && !batch.item.is_alone && backlog.classes[batch.work] == *class
            });
            let Some(batch) = same.max_by_key(|batch| similarity(example.observed, batch)) else {
                continue;
            };
            let batch = &batch.item;
            let new = batch.envelope.iter().filter(|name| {
                batch.fields.contains_key(*name) && !example.fields.contains_key(*name)
            });
            unstable.extend(new.map(|name| without_indices(name)));
            for (name, value) in masked(&example.masked, Some(&batch.fields)) {
                let is_text = !backlog.ledger.ids.find(&example.fields[&name]).is_empty();
                if batch.envelope.contains(&name) || batch.named.len() > 1 || is_text {
                    example.masked.insert(name, value);
                }
            }
        }
    }

    /// True if several records write an entry, and all that changes in it is masked and comes from the latest of them.
    fn depends_on_order(&self, examples: &[Example<'_>]) -> bool {
        let entry = |example: &Example<'_>| example.observed.entry.as_ref().map(|entry| entry.0);
        examples.chunk_by(|one, other| entry(one) == entry(other)).any(|versions| {
            let is_copied = |name: &String| {
                versions.iter().all(|version| {
                    let input = self.runs[0].ledger.inputs[version.observed.work].slots();
                    version
                        .fields
                        .get(name)
                        .is_some_and(|value| input.values().any(|word| word == value))
                })
            };
            versions.len() > 1
                && versions.iter().all(|version| version.masked == versions[0].masked)
                && versions[0].masked.iter().any(|(name, value)| {
                    value == MASKED
                        && !versions[0].observed.item.incidental.contains(name)
                        && is_copied(name)
                })
        })
    }
}

/// Returns the fields with `{*}` for each word that is another in the counterpart.
fn masked(fields: &Fields, other: Option<&Fields>) -> Fields {
    let masked = fields.iter().map(|(name, value)| {
        let value = match other.map(|other| other.get(name)) {
            None => value.clone(),
            Some(Some(other)) if other == value => value.clone(),
            Some(Some(other)) if skeleton(other) == skeleton(value) => {
                let others = words(other);
                map_words(value, |at, word| {
                    if others[at] == word { word } else { MASKED }.to_owned()
                })
            }
            Some(_) => MASKED.to_owned(),
        };
        (name.clone(), value)
    });
    masked.collect()
}

/// Returns the entries of a mask for the lists that have the same values in another order.
pub(crate) fn shuffled_lists(one: &Fields, other: &Fields) -> BTreeSet<String> {
    let lists =
        one.keys().filter_map(|name| Some((without_indices(name), name.rsplit_once('[')?.0)));
    let shuffled = BTreeMap::from_iter(lists).into_iter().filter(|(path, _)| {
        let mut both = [one, other].map(|fields| columns(fields).remove(path).unwrap_or_default());
        let differs = both[0] != both[1];
        both.iter_mut().for_each(|values| values.sort_unstable());
        differs && both[0] == both[1]
    });
    shuffled.map(|(_, list)| format!("{ORDER_OF}{}", without_indices(list))).collect()
}

/// Returns the fields that are not incidental.
fn own_fields(write: &Write) -> Fields {
    let own = write.output.content.fields.iter().filter(|field| !field.is_incidental);
    own.map(|field| (field.name.to_string(), field.value.to_string())).collect()
}

/// Returns the number of words that are equal in both.
fn similarity(one: &Observed<'_>, other: &Observed<'_>) -> usize {
    let fields = one
        .item
        .fields
        .iter()
        .filter_map(|(name, value)| Some((value, other.item.fields.get(name)?)));
    fields
        .map(|(one, other)| {
            words(one).into_iter().zip(words(other)).filter(|(one, other)| one == other).count()
        })
        .sum()
}

/// Pairs each output with the most similar of the others.
fn pair<'o>(
    one: Vec<&'o Observed<'o>>,
    mut others: Vec<&'o Observed<'o>>,
    follows_record: bool,
) -> Pairs<'o> {
    let pairs = one.into_iter().map(|output| {
        let equal = others.iter().position(|other| other.item.fields == output.item.fields);
        let best = equal
            .or_else(|| (0..others.len()).rev().max_by_key(|at| similarity(output, others[*at])));
        (output, best.map(|at| others.remove(at)), follows_record)
    });
    pairs.collect()
}

/// True if the final value of some entry is the work of more than one record. Whether a write to a topic counts is known
/// only at the end, so a compacted topic is always judged by its state.
fn has_shared_entry(run: &SerialRun, name: &str) -> bool {
    let key = |work: InputIndex| {
        run.ledger.inputs[work]
            .content
            .fields
            .iter()
            .find(|field| field.name.starts_with(Field::KEY))
    };
    let entries = run.ledger.entries(name);
    entries.iter().filter(|writes| writes[0].output.change.key().is_some()).any(|writes| {
        let first = run.causes(writes[0]);
        let is_by_other = |write: &&Write| match (&write.output.change, write.during) {
            _ if write.is_bare_removal()
                && !run.ledger.named_in(&write.output.content).is_empty() =>
            {
                false
            }
            // The relay of an outbox removes a row while any record is in hand, whereas a tombstone has the same key.
            (Change::Delete(_), Some(work)) => {
                !first.contains(&work)
                    && key(work).is_some()
                    && first.iter().all(|it| key(*it) == key(work))
            }
            _ => run.causes(write) != first,
        };
        writes[0].output.record.is_some() || writes[1..].iter().any(is_by_other)
    })
}

/// Masks the words of a value at the selected positions.
fn mask_words(value: &str, is_selected: impl Fn(usize) -> bool) -> String {
    map_words(value, |at, word| if is_selected(at) { MASKED } else { word }.to_owned())
}

/// True if each entry is set without an id, both before the last input and long after it, and if all that changes in it goes on
/// changing without input.
fn is_repeated_by_timer(run: &SerialRun, name: &str) -> bool {
    let [_, last, end] = run.times;
    let entries = run.ledger.entries(name);
    !entries.is_empty()
        && entries.iter().all(|writes| {
            let (first, latest) = (writes[0], writes[writes.len() - 1]);
            let changing = still_changing(run, latest);
            let rest = |write: &Write| {
                let mut fields = own_fields(write);
                for (name, value) in &mut fields {
                    *value = mask_words(value, |at| changing.contains(&(name, at)));
                }
                fields
            };
            let is_same = |write: &&Write| {
                matches!(write.output.change, Change::Set(_))
                    && rest(write) == rest(first)
                    && run.ledger.named_in(&write.output.content).is_empty()
            };
            first.at < last && latest.at > last + (end - last) / 3 && writes.iter().all(is_same)
        })
}

/// True if a timer causes the writes without an id, and no record: they go on without input, at about the same rate, and what
/// is constant in them then is the same while there is input. If they look like work, no number in them may change.
fn is_periodic(run: &SerialRun, name: &str, is_work: bool) -> bool {
    let [first, last, end] = run.times;
    let unnamed = run.ledger.writes_to(name);
    let unnamed =
        Vec::from_iter(unnamed.filter(|it| run.ledger.named_in(&it.output.content).is_empty()));
    let writes = Vec::from_iter(unnamed.iter().map(|write| (write.at, own_fields(write))));
    let since = |from: u64| &writes[writes.partition_point(|(at, _)| *at < from)..];
    let count = |from: u64, to: u64| since(from).len().saturating_sub(since(to).len()) as u64;
    // The first third of the idle time may still have work, and a delayed flush is in only one of the others.
    let third = (end - last) / 3;
    let idle = [count(last + third, end - third), count(end - third, end)];
    let [busy, quiet] = [first, last + third].map(since);
    let is_constant = |all: &[(u64, Fields)], name| {
        all.iter().all(|(_, fields)| fields.get(name) == all[0].1.get(name))
    };
    // An empty batch lacks the fields of a full one.
    let follows_input = busy
        .iter()
        .flat_map(|(_, fields)| fields.keys())
        .any(|name| is_constant(quiet, name) && !is_constant(busy, name))
        || (is_work && has_changing_number(unnamed.into_iter()));
    !follows_input
        && !idle.contains(&0)
        && count(first, last) <= (idle[0].max(idle[1]) + 1) * (last - first) / third + idle[0]
}

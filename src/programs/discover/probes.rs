//! Finds out which fields of the samples may vary.
//!
//! A trial sends each sample unchanged, and then its variants, a few seconds apart. The best variant is the one whose effects
//! are most like those of the original, and of those the one that changes most. This only chooses the input: what each
//! record owes is in the contract.
//!
//! A story takes the place of its variant if the program accepts it, and if it tests something new: the order of a key,
//! a number that the program remembers, an entry that events update, one that returns after its removal, or an output that no
//! single record causes. Others would only get a longer contract.

use std::{cmp::Reverse, sync::Arc, time::Duration};

use retrial_history::{Change, Medium, Output, PROGRAM_FAILED, ProgramEvent};
use retrial_plan::{ContractPlan, Span};
use retrial_propose::looks_like_work;
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::Trial;

use super::samples::Sample;
use super::streams::Stream;
use super::variants::{Chain, StoryKind, Variant};

/// The seconds between two probes.
const GAP: u64 = 3;
/// The seconds after the last probe, for a program that flushes every minute.
const TAIL: u64 = ContractPlan::TAIL.as_secs();
/// The seconds for which the first variant of each chain is watched, for a timer of five minutes.
const TIMERS: u64 = 310;
pub(super) const SECOND: u64 = 1_000_000_000;

/// The index of a chain, and that of its variant or `None` for the original.
type Id = (usize, Option<usize>);

/// By the index of the sample, the destination and the field.
type Values = SortedMap<(usize, Arc<str>, Arc<str>), Arc<str>>;

/// One record or request.
pub(super) struct Probe {
    id: Id,
    /// Its index among the samples of its variant.
    step: usize,
    /// When it is sent, in seconds.
    pub at: u64,
    pub sample: Sample,
}

/// What the probes of one variant have caused.
#[derive(Default)]
pub(super) struct Effects {
    /// The destinations of its work.
    pub work: SortedSet<Arc<str>>,
    /// Those that got one of its ids.
    pub named: SortedSet<Arc<str>>,
    /// The words without digits at each destination, such as `CONFIRMED`.
    words: SortedSet<(Arc<str>, String)>,
    /// The last value of each field with a digit.
    numbers: Values,
    /// The same for the other fields.
    texts: Values,
    /// Whether it has only removed entries, by the index of the sample and the destination.
    removes: SortedMap<(usize, Arc<str>), bool>,
    /// The entries that it has written, by destination and key.
    entries: SortedSet<(Arc<str>, Arc<str>)>,
    /// What its second sample has written to the entries of the first.
    updates: Vec<Output>,
    /// The entries of the first.
    created: SortedSet<(Arc<str>, Arc<str>)>,
    /// The first line that reports an error.
    pub error: Option<String>,
    pub has_failed: bool,
}

/// What one producer sends.
pub(super) struct Templates<'s> {
    pub samples: Vec<&'s Sample>,
    /// True if it continues the story of the producer before it.
    pub follows: bool,
}

/// The samples, and what is known about their variants.
#[derive(Default)]
pub(super) struct Input {
    pub chains: Vec<Chain>,
    /// True if keys have to recur, so that their order can be checked.
    needs_order: bool,
    tried: SortedMap<Id, Effects>,
    pub stream: Stream,
    /// See [`ContractPlan::within`].
    pub within: Option<Span>,
}

fn words(text: &str) -> impl Iterator<Item = String> {
    let all = text.split(|it: char| !it.is_alphanumeric());
    all.filter(|it| it.len() > 1 && !it.contains(char::is_numeric)).map(str::to_lowercase)
}

pub(super) fn is_error(line: &str) -> bool {
    is_error_beside(line, &SortedSet::new())
}

/// True if a line reports an error by other words than these, which a program may have copied from its input.
fn is_error_beside(line: &str, copied: &SortedSet<String>) -> bool {
    let text = line.to_lowercase();
    let is_separator = |character: char| !character.is_alphanumeric();
    let mut words = text.split(is_separator).filter(|word| {
        ["fatal", "panic", "failed", "invalid", "cannot", "unable", "err"].contains(word)
            || word.ends_with("error")
            || word.ends_with("exception")
    });
    // A success may be reported as `"failed": 0` or `err=<nil>`, and a column be named `error_message`. But
    // `KeyError: 0` is an error.
    let is_denied = |word: &str| {
        let rest = &text[word.as_ptr().addr() - text.as_ptr().addr() + word.len()..];
        let value = rest.strip_prefix("\":").or(rest.strip_prefix('=')).map(str::trim_start);
        (word == "error" && rest.starts_with('_'))
            || value.is_some_and(|value| {
                let first =
                    value.trim_start_matches('<').split(is_separator).next().unwrap_or_default();
                value.starts_with("\"\"") || ["0", "nil", "null", "none", "false"].contains(&first)
            })
    };
    !line.starts_with([' ', '\t'])
        && !line.contains("DEBUG")
        && words.any(|word| !is_denied(word) && !copied.contains(word))
}

fn has_word(output: &Output, word: &str) -> bool {
    output.content.fields.iter().any(|it| {
        if word.len() > 4 {
            it.value.contains(word)
        } else {
            *it.value == *word && !it.is_incidental
        }
    })
}

/// Returns the destinations of the values that two variants have for their first sample, and that the story changes at a later one.
fn changed([story, single]: [&Values; 2], step: usize) -> Vec<&Arc<str>> {
    let changed = story.iter().filter(|&(key @ (own, destination, field), first)| {
        let later = story.get(&(step, destination.clone(), field.clone()));
        *own == 0 && single.get(key) == Some(first) && later.is_some_and(|later| later != first)
    });
    changed.map(|((_, destination, _), _)| destination).collect()
}

impl Effects {
    /// Notes an output that follows the sample with this index.
    fn add_step(&mut self, step: usize, output: &Output, is_work: bool) {
        *self.removes.entry((step, output.destination.clone())).or_insert(true) &=
            matches!(output.change, Change::Delete(_));
        if let (Change::Set(key), true) =
            (&output.change, is_work && output.medium != Medium::Expiring)
        {
            let entry = (output.destination.clone(), key.clone());
            self.updates
                .extend((step == 1 && self.created.contains(&entry)).then(|| output.clone()));
            self.created.extend((step == 0).then_some(entry));
        }
        let fields = output.content.fields.iter().filter(|field| is_work && !field.is_incidental);
        for field in fields {
            let values = if field.value.contains(char::is_numeric) {
                &mut self.numbers
            } else {
                &mut self.texts
            };
            values.insert(
                (step, output.destination.clone(), field.name.clone()),
                field.value.clone(),
            );
        }
    }

    pub fn dead_letter(&self) -> Option<&Arc<str>> {
        self.work
            .iter()
            .find(|name| words(name).any(|it| ["dlq", "dlt", "dead", "deadletter"].contains(&&*it)))
    }

    /// Returns the destinations at which the sample with this index changes a number that is the same for the first records
    /// of two entities, as a running total does. A time or a serial key differs for those too.
    fn totals<'e>(&'e self, single: &'e Effects, step: usize) -> Vec<&'e Arc<str>> {
        changed([&self.numbers, &single.numbers], step)
    }

    /// True if a later record of a story changes a total or, if they are events, any value.
    fn remembers(&self, story: &Variant, single: &Effects) -> bool {
        (1..story.samples.len()).any(|step| {
            !self.totals(single, step).is_empty()
                || (story.kind == StoryKind::Events
                    && !changed([&self.texts, &single.texts], step).is_empty())
        })
    }

    /// Returns the destinations that have got its ids, and no work of these others.
    fn new_outputs<'e>(&'e self, others: [&'e Effects; 2]) -> impl Iterator<Item = &'e Arc<str>> {
        self.named.iter().filter(move |name| others.iter().all(|other| !other.work.contains(*name)))
    }

    /// True if the records of a story add to entries, and cause nothing else that depends on their order.
    fn only_accumulates(
        &self,
        Variant { of_first, of_second, .. }: &Variant,
        single: &Effects,
    ) -> bool {
        let totals = self.totals(single, 1);
        let is_updated =
            |name: &&Arc<str>| self.updates.iter().any(|update| update.destination == **name);
        let is_list = |update| {
            [of_first, of_second].iter().all(|ids| ids.iter().any(|id| has_word(update, id)))
        };
        (!totals.is_empty() || self.updates.iter().any(is_list))
            && totals.iter().all(is_updated)
            && self
                .work
                .iter()
                .all(|name| (0..2).all(|step| self.removes.contains_key(&(step, name.clone()))))
            && self
                .words
                .iter()
                .all(|word| !self.work.contains(&word.0) || single.words.contains(word))
    }

    /// True if the sample with this index has caused work before the next was sent.
    fn works_at(&self, step: usize) -> bool {
        self.work.iter().any(|destination| self.removes.contains_key(&(step, destination.clone())))
    }

    /// True if the sample with this index removes from a destination what the first has written.
    fn undoes_first(&self, step: usize) -> bool {
        self.work.iter().any(|destination| {
            let removes = |step| self.removes.get(&(step, destination.clone())).copied();
            (removes(0), removes(step)) == (Some(false), Some(true))
        })
    }

    /// True if a variant takes the path of its original. Other destinations than those with its ids may be filled only once.
    fn follows(&self, original: &Effects) -> bool {
        !self.has_failed
            && (original.work.is_empty() || !self.work.is_empty())
            && original.named.iter().all(|it| self.work.contains(it))
            && (self.dead_letter().is_none() || original.dead_letter().is_some())
    }
}

impl Input {
    pub fn new(chains: Vec<Chain>, needs_order: bool) -> Input {
        Input { chains, needs_order, ..Input::default() }
    }

    /// Forgets all results, because the program's environment has changed.
    pub fn reset(&mut self) {
        self.tried = SortedMap::new();
    }

    fn is_story(&self, (chain, variant): Id) -> bool {
        variant.is_some_and(|variant| self.chains[chain].variants[variant].entity.is_some())
    }

    /// Returns the probes of each producer, from `start` on. Stories wait until all else has been flushed, because a key that
    /// recurs may make the program fail, and with it a whole batch.
    pub fn probes(&self, start: u64) -> Vec<Vec<Probe>> {
        let mut ids: Vec<Id> = (0..self.chains.len()).map(|it| (it, None)).collect();
        for chain in 0..self.chains.len() {
            let is_open = self.is_open(chain);
            ids.extend(self.untried(chain).filter(|id| is_open || self.is_story(*id)));
        }
        ids.sort_by_key(|it| it.1);
        let (stories, others) = ids.into_iter().partition(|id| self.is_story(*id));
        let mut all = self.schedule(others, start);
        let last = all.iter().flatten().map(|probe| probe.at).fold(start, u64::max);
        all.extend(self.schedule(stories, last + TAIL));
        all
    }

    /// Returns the second until which the outputs of those probes are awaited.
    pub fn end(&self, start: u64) -> u64 {
        let wait = |probe: &Probe| match probe.id {
            (_, Some(0)) => TIMERS,
            id if self.is_story(id) => GAP,
            _ => TAIL,
        };
        self.probes(start).iter().flatten().map(|probe| probe.at + wait(probe)).fold(0, u64::max)
    }

    /// Divides probes among producers, which take turns from `start` on.
    fn schedule(&self, ids: Vec<Id>, start: u64) -> Vec<Vec<Probe>> {
        let mut producers: Vec<Vec<Probe>> = Vec::new();
        for id in ids {
            let chain = &self.chains[id.0];
            let samples = id.1.map_or(&chain.samples, |it| &chain.variants[it].samples);
            for (step, sample) in samples.iter().enumerate() {
                let probe = Probe { id, step, at: 0, sample: sample.clone() };
                // Each sample of a linked chain has its own, so that the turns keep their order.
                let place = |probe: &Probe| {
                    self.chains[probe.id.0].is_linked().then_some((probe.id.0, probe.step))
                };
                let fits = |first: &Probe| {
                    first.sample.has_layout_of(sample) && place(first) == place(&probe)
                };
                match producers.iter_mut().find(|probes| fits(&probes[0])) {
                    Some(producer) => producer.push(probe),
                    None => producers.push(vec![probe]),
                }
            }
        }
        let count = producers.len();
        for (turn, probes) in producers.iter_mut().enumerate() {
            probes
                .iter_mut()
                .zip(0..)
                .for_each(|(it, round)| it.at = start + GAP * (round * count + turn) as u64);
        }
        producers
    }

    /// Reads the effects of the probes from their trial.
    pub fn learn(&mut self, trial: &Trial, start: u64) {
        let mut probes: Vec<Probe> = self.probes(start).into_iter().flatten().collect();
        probes.sort_by_key(|it| it.at);
        let mut all: SortedMap<Id, Effects> =
            probes.iter().map(|it| (it.id, Effects::default())).collect();
        let ids: Vec<_> = self.chains.iter().map(Chain::ids).collect();
        let own = self.chains.iter().map(|chain| {
            chain.samples.iter().flat_map(Sample::texts).flat_map(|text| words(text)).collect()
        });
        let own: Vec<SortedSet<_>> = own.collect();
        let (mut last_work, mut failure) = (None, None);
        self.stream = Stream::of(trial);
        // A program's only output is its work, even if it is named like a log.
        let outputs = trial.history.events.iter().filter(|event| event.at >= start * SECOND);
        let has_only_logs = !outputs.filter_map(|event| event.kind.output()).any(looks_like_work);
        for event in &trial.history.events {
            let Some(current) = probes.iter().rposition(|it| it.at * SECOND <= event.at) else {
                continue;
            };
            // After that, only an id shows that a probe is the cause.
            let is_idle = event.at
                > (probes[current].at + if self.is_story(probes[current].id) { GAP } else { TAIL })
                    * SECOND
                && current + 1 == probes.len();
            if is_idle && event.kind.output().is_none() {
                continue;
            }
            if event.kind.is_error(PROGRAM_FAILED) && !trial.plan.has_sink_at(&event.node) {
                failure = Some(current);
                break;
            }
            if let Some(ProgramEvent::Printed { line }) = event.kind.program()
                && is_error_beside(line, &own[probes[current].id.0])
                && !trial.plan.has_sink_at(&event.node)
            {
                all.entry(probes[current].id)
                    .or_default()
                    .error
                    .get_or_insert_with(|| line.to_string());
            }
            let Some(output) = event.kind.output().filter(|it| !trial.plan.has_sink_at(&it.by))
            else {
                continue;
            };
            let is_work = (looks_like_work(output)
                || (has_only_logs && output.medium == Medium::File))
                && !matches!(output.change, Change::Rejected(_));
            if !is_idle {
                let Probe { id, step, .. } = probes[current];
                all.entry(id).or_default().add_step(step, output, is_work);
            }
            // A batch is written while another record is in hand.
            let named: Vec<_> =
                (0..=current).filter(|it| self.is_named(probes[*it].id, output)).collect();
            for &index in
                if named.is_empty() && !is_idle { std::slice::from_ref(&current) } else { &named }
            {
                let effects = all.entry(probes[index].id).or_default();
                let own = &own[probes[index].id.0];
                let fields = output.content.fields.iter().filter(|it| !it.is_incidental);
                let new = fields.flat_map(|it| words(&it.value)).filter(|it| !own.contains(it));
                let known = (effects.words.len(), effects.work.len());
                effects.words.extend(new.map(|it| (output.destination.clone(), it)));
                if is_work {
                    effects.work.insert(output.destination.clone());
                    effects.entries.extend(
                        output.change.key().map(|key| (output.destination.clone(), key.clone())),
                    );
                    let (chain, variant) = probes[index].id;
                    let has_id = !named.is_empty()
                        || (variant.is_none() && ids[chain].iter().any(|it| has_word(output, it)));
                    effects.named.extend(
                        (has_id && output.medium != Medium::Expiring)
                            .then(|| output.destination.clone()),
                    );
                    last_work = last_work.max(Some(index));
                    // A window closes by event time, and a periodic snapshot says nothing new.
                    if let Some(last) = named.last().filter(|_| {
                        !self.stream.has_windows
                            && known != (effects.words.len(), effects.work.len())
                    }) {
                        let delay = Duration::from_nanos(event.at - probes[*last].at * SECOND);
                        self.within = self.within.max(ContractPlan::within_for(delay));
                    }
                }
            }
        }
        // The first probe without work may have blocked the program, so nothing is known about the later ones.
        let blocked = last_work.and_then(|last| {
            (last + 1..probes.len()).find(|it| !all[&(probes[*it].id.0, None)].work.is_empty())
        });
        let last = failure.into_iter().chain(blocked).min().unwrap_or(probes.len());
        for (index, probe) in
            probes.iter().enumerate().filter(|(index, it)| *index <= last || it.id.1.is_none())
        {
            if let Some(effects) = all.remove(&probe.id) {
                self.tried.insert(probe.id, effects);
            }
            self.tried.entry(probe.id).or_default().has_failed |= failure == Some(index);
        }
    }

    fn is_named(&self, (chain, variant): Id, output: &Output) -> bool {
        let mut fresh = variant
            .into_iter()
            .flat_map(|it| &self.chains[chain].variants[it].words)
            .filter(|it| it.len() > 4);
        fresh.any(|word| has_word(output, word))
    }

    /// Returns the best variant of a chain; `None` if the program has accepted none.
    pub fn best(&self, chain: usize) -> Option<(&Variant, &Effects)> {
        let original = self.tried.get(&(chain, None))?;
        let variants = self.chains[chain].variants.iter().enumerate();
        let tried = variants
            .filter_map(|(index, it)| Some((index, it, self.tried.get(&(chain, Some(index)))?)));
        let accepted = tried.filter(|(_, variant, it)| {
            it.follows(original) || (variant.fields.is_empty() && !it.has_failed)
        });
        let (stories, singles): (Vec<_>, Vec<_>) =
            accepted.partition(|(_, variant, _)| variant.entity.is_some());
        let (index, variant, effects) =
            singles.into_iter().max_by_key(|(index, variant, it)| {
                let shared = it.work.iter().filter(|it| original.work.contains(*it)).count();
                let words = |counts: &dyn Fn(&Arc<str>) -> bool| {
                    it.words
                        .iter()
                        .filter(|it| counts(&it.0) && original.words.contains(*it))
                        .count()
                };
                // A fresh value of any field may fill a table of names, as the original has. So the outputs with its ids come first.
                let with_ids = (
                    words(&|it| original.named.contains(it)),
                    variant.has_ids && !it.named.is_empty(),
                );
                let others = (
                    shared,
                    words(&|name| it.work.is_empty() || it.work.contains(name)),
                    it.error.is_none(),
                );
                (
                    !it.work.is_empty(),
                    with_ids,
                    others,
                    it.named.len().min(shared.max(1)),
                    variant.fields.len(),
                    Reverse(*index),
                )
            })?;
        let first = self.chains[chain]
            .variants
            .iter()
            .position(|variant| variant.entity.is_some() && variant.kind != StoryKind::Unordered);
        let story = stories.into_iter().find(
            |(own, told @ Variant { samples, kind, of_second, .. }, story)| {
                // A store is flushed too late to show what each record has caused.
                let has_store = self.stream.has_store;
                index == 0
                    && (has_store || story.works_at(samples.len() - 1) == story.works_at(0))
                    && (story.error.is_none() || effects.error.is_some())
                    && match variant.samples.len() {
                        _ if *kind == StoryKind::Unordered => {
                            !self.needs_order && !has_store && story.only_accumulates(told, effects)
                        }
                        _ if story.new_outputs([original, effects]).next().is_some() => true,
                        1 if Some(*own) == first
                            && (self.needs_order
                                || has_store
                                || story.remembers(told, effects)) =>
                        {
                            true
                        }
                        // An update with an equal value would only hide the loss of another.
                        1 => {
                            *kind == StoryKind::Events
                                && story.updates.iter().any(|update| {
                                    of_second.iter().any(|word| has_word(update, word))
                                })
                        }
                        // A cache is stale only for a third record, once its partition has left and returned.
                        2 if !story.totals(effects, samples.len() - 1).is_empty() => true,
                        count => effects.undoes_first(count - 1),
                    }
            },
        );
        Some(story.map_or((variant, effects), |(_, variant, effects)| (variant, effects)))
    }

    /// Returns an output that an accepted story of a chain has caused and that its best variant lacks, with the story's entity.
    pub fn unreached(&self, chain: usize) -> Option<(&str, &Arc<str>)> {
        let (original, (_, best)) = (self.tried.get(&(chain, None))?, self.best(chain)?);
        self.chains[chain].variants.iter().enumerate().find_map(|(index, variant)| {
            let story = self.tried.get(&(chain, Some(index)))?;
            let output = story.new_outputs([original, best]).find(|_| story.follows(original));
            variant.entity.as_deref().zip(output)
        })
    }

    fn untried(&self, chain: usize) -> impl Iterator<Item = Id> {
        let all = (0..self.chains[chain].variants.len()).map(move |variant| (chain, Some(variant)));
        all.filter(|id| !self.tried.contains_key(id))
    }

    /// True if the program has accepted no variant of a chain, and some have not been tried.
    fn is_open(&self, chain: usize) -> bool {
        self.best(chain).is_none() && self.untried(chain).any(|id| !self.is_story(id))
    }

    /// True if the program has accepted no variant of this chain, although it has of another.
    pub fn is_rejected(&self, chain: usize) -> bool {
        !self.tried.is_empty() && self.best(chain).is_none() && !self.is_fixed()
    }

    /// True if a chain is open, or if another variant has stopped the program before the first story.
    pub fn needs_trial(&self) -> bool {
        let has_reached_story = self.tried.keys().any(|id| self.is_story(*id));
        (0..self.chains.len()).any(|chain| {
            let is_first =
                |(best, _): (&Variant, _)| std::ptr::eq(best, &self.chains[chain].variants[0]);
            self.is_open(chain)
                || (!has_reached_story
                    && self.best(chain).is_some_and(is_first)
                    && self.untried(chain).any(|id| self.is_story(id)))
        })
    }

    /// Returns the first sample of each chain, with the effects of the unchanged chain.
    pub fn originals(&self) -> impl Iterator<Item = (&Sample, &Effects)> {
        self.tried
            .iter()
            .filter(|(id, _)| id.1.is_none())
            .map(|(id, it)| (&self.chains[id.0].samples[0], it))
    }

    /// True if related chains have met in the program: their originals write one entry, the first has no work of its own,
    /// or one causes what its copy with other
    /// ids does not.
    pub fn needs_links(&self) -> bool {
        let pairs =
            (0..self.chains.len()).flat_map(|later| (0..later).map(move |first| [first, later]));
        pairs.filter(|[first, later]| self.chains[*first].relates_to(&self.chains[*later])).any(
            |pair| {
                let [Some(first), Some(later)] = pair.map(|chain| self.tried.get(&(chain, None)))
                else {
                    return false;
                };
                // The first variant has the most new ids.
                let copy = self.tried.get(&(pair[1], Some(0))).filter(|copy| copy.follows(later));
                let mut shared =
                    first.entries.iter().filter(|entry| later.entries.contains(*entry));
                let [one, other] = pair.map(|chain| &self.chains[chain].samples[0]);
                if one.has_layout_of(other) {
                    // Records of one topic often have a tenant or a product in common, which needs no story.
                    return copy.is_some_and(|copy| {
                        !later.work.is_subset(&copy.work)
                            || shared.any(|entry| !copy.entries.contains(entry))
                    });
                }
                shared.next().is_some()
                    || first.work.is_empty()
                    || copy.is_none_or(|copy| {
                        later.work != copy.work
                            || later.words.iter().any(|word| {
                                later.work.contains(&word.0) && !copy.words.contains(word)
                            })
                            || later.numbers.keys().ne(copy.numbers.keys())
                    })
            },
        )
    }

    /// Returns the origins of the first related chains.
    pub fn unlinked(&self) -> Option<[String; 2]> {
        self.chains.iter().enumerate().find_map(|(index, later)| {
            let first = self.chains[..index].iter().find(|first| first.relates_to(later))?;
            Some([first.origins(), later.origins()])
        })
    }

    /// Returns the number of chains that cause no work.
    pub fn idle(&self) -> usize {
        self.originals().filter(|(_, effects)| effects.work.is_empty()).count()
    }

    /// Returns the first error that the program has printed for a variant.
    pub fn error_of_variants(&self) -> Option<&String> {
        self.tried
            .iter()
            .filter(|(id, _)| id.1.is_some())
            .find_map(|(_, effects)| effects.error.as_ref())
    }

    /// Returns an error that the program prints both for a sample and for its best variant.
    pub fn lasting_error(&self) -> Option<&String> {
        (0..self.chains.len()).find_map(|chain| self.lasting_error_of(chain))
    }

    fn lasting_error_of(&self, chain: usize) -> Option<&String> {
        self.tried.get(&(chain, None))?.error.as_ref().and(self.best(chain)?.1.error.as_ref())
    }

    /// True if the program prints such an error for every sample that it has accepted.
    pub fn always_errs(&self) -> bool {
        let mut accepted = (0..self.chains.len()).filter(|chain| self.best(*chain).is_some());
        self.lasting_error().is_some()
            && accepted.all(|chain| self.lasting_error_of(chain).is_some())
    }

    /// Returns the destinations of the work of all probes.
    pub fn work(&self) -> impl Iterator<Item = &str> {
        self.tried.values().flat_map(|it| &it.work).map(|it| &**it)
    }

    /// True if the program works only on the samples themselves, as it does if each updates a row that exists already.
    pub fn is_fixed(&self) -> bool {
        let works = |chain| {
            self.best(chain).is_some_and(|it| !it.1.work.is_empty() || self.work().next().is_none())
        };
        !self.tried.is_empty() && !(0..self.chains.len()).any(works)
    }

    /// Returns the copies of rows that the best variants need or, with `of_all`, that any does.
    pub fn copies(&self, of_all: bool) -> impl Iterator<Item = &(String, String)> {
        let all = self.chains.iter().filter(move |_| of_all).flat_map(|chain| &chain.variants);
        let best = (0..self.chains.len()).filter_map(|chain| Some(self.best(chain)?.0));
        all.chain(best).flat_map(|variant| &variant.copy)
    }

    /// Returns the late record of the story, if event time can advance: the program has windows, and each task reads one partition.
    pub fn late(&self) -> Option<&Sample> {
        let Stream { has_windows, is_repartitioned, .. } = self.stream;
        (has_windows && !is_repartitioned && self.chains.len() == 1)
            .then(|| self.best(0)?.0.further.as_ref())?
    }

    /// Returns the templates of each producer. Until any has been tried, they are the likeliest.
    pub fn templates(&self) -> Vec<Templates<'_>> {
        let (mut producers, mut linked): (Vec<Templates<'_>>, _) = (Vec::new(), Vec::new());
        for (index, chain) in self.chains.iter().enumerate() {
            let chosen = match self.is_fixed() {
                true => Some(&chain.samples),
                false if self.tried.is_empty() => Some(&chain.variants[0].samples),
                false => self.best(index).map(|(variant, _)| &variant.samples),
            };
            for (step, sample) in chosen.into_iter().flatten().chain(self.late()).enumerate() {
                let samples = vec![sample];
                match producers
                    .iter_mut()
                    .find(|producer| producer.samples[0].has_layout_of(sample))
                {
                    _ if chain.is_linked() => linked.push(Templates { samples, follows: step > 0 }),
                    Some(producer) => producer.samples.push(sample),
                    None => producers.push(Templates { samples, follows: false }),
                }
            }
        }
        linked.into_iter().chain(producers).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_count_of_no_failures_nor_a_copy_of_the_input_is_an_error() {
        assert!(!is_error(r#"{"event": "sent", "documents_failed": 0, "err": null}"#));
        assert!(is_error(r#"{"event": "sent", "documents_failed": 2, "err": null}"#));
        assert!(!is_error(r#"charged error="" err=<nil>"#));
        assert!(!is_error("insert into events (amount,error_message) values (?,?)"));
        assert!(is_error("KeyError: 0") && is_error("java.lang.NullPointerException: null"));
        assert!(!is_error_beside("charged payment.failed", &words("payment.failed").collect()));
    }
}

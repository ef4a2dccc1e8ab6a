//! The hand-written entries of a contract: `effect` and `via`. It also reads the ids that programs declare.
//!
//! Such an entry has a pattern in place of content, and says that each matching output is some input's work. So one that names
//! no input, or that could be read in two ways, makes the verdicts unknown.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Change, Content, EffectMatch, Field, Medium, Output};
use retrial_plan::{EffectPlan, Plan};

use crate::{
    ids::{Work, candidates, words},
    items::{payload, without_indices},
    ledger::{Ledger, Write, last_name},
};

/// Why an effect cannot be attributed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Problem {
    NoId,
    SharedId,
    Ambiguous,
    Parts,
    Wording,
    Truncated,
}

impl Problem {
    /// Completes a sentence whose subject is the output.
    fn text(self) -> &'static str {
        match self {
            Problem::NoId => {
                "has no id of a record or a request. Put {uuid} or {id} into the input and into the effect, or name the \
                 field of a short id with the key `id`"
            }
            Problem::SharedId => {
                "fits several records. Put {uuid} or {id} into the input and into the effect"
            }
            Problem::Ambiguous => {
                "can be read in several ways. Single out the id with the pattern or with the key `id`; for a list of ids \
                 write {records}"
            }
            Problem::Parts => {
                "may be a further part of a record's work, or a repetition. Remove `effect`, so that a contract tells \
                 them apart"
            }
            Problem::Wording => {
                "has other words than the first such line, so one of them may not mean that the work is done. Write the \
                 words of a success into the pattern"
            }
            Problem::Truncated => "is too large to be read whole. Send smaller records",
        }
    }
}

/// One hand-written entry.
#[derive(Debug)]
pub(crate) struct Declared {
    pub name: Arc<str>,
    /// The normalised name of the field with the id.
    id: Option<String>,
    pub is_alternative: bool,
    /// True if it is only on the way of a request, and cannot make a verdict unknown.
    pub is_via: bool,
    /// True if the program makes the ids. A serial key may then be one, and an id may become known after its effects.
    pub has_own_ids: bool,
}

impl Declared {
    pub fn new(plan: &EffectPlan, has_own_ids: bool) -> Self {
        let (name, id) = (plan.observable.to_string().into(), plan.id.as_deref().map(last_name));
        Declared { name, id, is_alternative: plan.is_alternative, is_via: false, has_own_ids }
    }

    /// Returns those of the group, caller or input with this name, in the order of their effects.
    pub fn all(plan: &Plan, name: &str) -> Vec<Self> {
        let (via, effects, has_own_ids) = match (plan.groups.get(name), plan.callers.get(name)) {
            (Some(group), _) => (&[][..], &group.effect, false),
            (_, Some(caller)) => (&caller.via[..], &caller.effect, caller.response_id.is_some()),
            _ => (&plan.inputs[name].via[..], &plan.inputs[name].effect, true),
        };
        let via =
            via.iter().map(|hop| Declared { is_via: true, ..Declared::new(hop, has_own_ids) });
        via.chain(effects.iter().map(|effect| Declared::new(effect, has_own_ids))).collect()
    }

    /// True if its pattern matches the whole output.
    pub fn is_match(&self, output: &Output) -> bool {
        self.matched(output, false).is_some()
    }

    pub fn matched<'o>(&self, output: &'o Output, is_partial: bool) -> Option<&'o EffectMatch> {
        output.effects.iter().find(|it| it.effect == self.name && it.is_partial == is_partial)
    }

    pub fn explain(&self, output: &Output, problem: Problem) -> String {
        format!("`{}` in the effect {} {}", output.content, self.name, problem.text())
    }

    /// Returns the fields in which the id is.
    fn scope(&self, output: &Output) -> Content {
        let captured = self.matched(output, false).and_then(|it| it.captured.as_ref());
        let all = captured.into_iter().flat_map(|it| &it.fields);
        let mut fields: Vec<_> =
            all.filter(|it| ![Field::SKIPPED, Field::PLACE].contains(&&*it.name)).collect();
        if captured.is_none() {
            fields.extend(&output.content.fields);
        }
        let is_id = |field: &&Field| Some(last_name(&field.name)) == self.id;
        if fields.iter().any(is_id) {
            fields.retain(is_id);
        }
        Content { fields: fields.into_iter().cloned().collect(), is_truncated: false }
    }

    /// Returns the inputs of a matching output, in order, each as often as the output is its effect.
    pub fn inputs(&self, ledger: &Ledger, output: &Output) -> Result<Vec<Work>, Problem> {
        if output.content.is_truncated {
            return Err(Problem::Truncated);
        }
        let scope = self.scope(output);
        // `id` names a field of the output, or else of the input.
        let mut names = scope
            .fields
            .iter()
            .map(|it| &*it.name)
            .chain(ledger.columns.keys().map(String::as_str));
        if self.id.as_ref().is_some_and(|id| !names.any(|it| last_name(it) == *id))
            && !is_empty_batch(&scope)
        {
            return Err(Problem::NoId);
        }
        if let Some(works) = self.by_place(ledger, output, &scope) {
            let agrees = ledger.named_in(&scope).iter().all(|it| works.contains(it));
            return agrees.then_some(works).ok_or(Problem::Ambiguous);
        }
        if let Some(works) = by_ids(ledger, &scope) {
            return works;
        }
        // A row has a serial key of its own, which equals a small id by chance.
        let may_be_copy = self.has_own_ids || output.medium != Medium::View;
        let short = only_column(&scope).and_then(|it| self.by_short_ids(ledger, &it));
        let one =
            || ledger.copied_in(&scope).filter(|_| may_be_copy).or_else(|| by_key(ledger, &scope));
        let no_batch = || is_empty_batch(&scope).then(Vec::new);
        short.or_else(|| Some(vec![one()?])).or_else(no_batch).ok_or_else(|| {
            let found = candidates(&scope);
            if ledger.ids.shared().any(|it| found.contains(it)) {
                Problem::SharedId
            } else {
                Problem::NoId
            }
        })
    }

    /// Finds records by their coordinates, `orders-0@17`, among those that the machine has received.
    fn by_place(&self, ledger: &Ledger, output: &Output, scope: &Content) -> Option<Vec<Work>> {
        let captured = self.matched(output, false)?.captured.iter().flat_map(|it| &it.fields);
        let fields = captured.filter(|it| *it.name == *Field::PLACE).chain(&scope.fields);
        let places = fields.flat_map(|it| it.value.split_whitespace());
        let found = places.filter_map(|place| {
            let (partition, offset) = place.split_once('@')?;
            let offset: i64 = offset.parse().ok()?;
            let mut at = BTreeMap::new();
            for (work, input) in ledger.inputs.iter().enumerate() {
                let own = input
                    .receipts
                    .iter()
                    .filter(|it| it.machine == output.by && it.delivery.offset.0 == offset);
                // After a truncation, a later record has the offset.
                at.extend(own.map(|it| (it.delivery.partition.to_string(), work)));
            }
            at.retain(|it, _| it.ends_with(partition));
            at.pop_first().filter(|_| at.is_empty()).map(|(_, work)| work)
        });
        Some(found.collect::<Vec<_>>()).filter(|it| !it.is_empty())
    }

    /// Finds inputs by values such as `3`, each of which must be in a field that differs between all inputs.
    fn by_short_ids(&self, ledger: &Ledger, ids: &[&Field]) -> Option<Vec<Work>> {
        let mut columns: Vec<_> =
            ledger.columns.iter().filter(|(_, it)| it.values().all(Option::is_some)).collect();
        let name = last_name(&ids[0].name);
        if ledger.columns.keys().any(|it| last_name(it) == name) {
            columns.retain(|(it, _)| last_name(it) == name);
        }
        let found = ids.iter().map(|field| {
            let mut works: BTreeSet<_> =
                columns.iter().filter_map(|(_, it)| *it.get(&field.value)?).collect();
            works.pop_first().filter(|_| works.is_empty())
        });
        // A program may not have declared all ids of a batch yet.
        let found: Vec<_> =
            found.filter(|it| it.is_some() || !self.has_own_ids).collect::<Option<_>>()?;
        Some(found).filter(|it| !it.is_empty())
    }

    /// Returns an output whose attribution is in doubt, now that all inputs are known.
    pub fn review(&self, ledger: &Ledger, effect: usize) -> Option<String> {
        let credits = |write: &Write| {
            write.credits.iter().filter(|it| it.effect == effect).copied().collect::<Vec<_>>()
        };
        let all: Vec<_> = ledger.writes.iter().filter(|it| !credits(it).is_empty()).collect();
        let (mut usual, mut parts) = (None, BTreeMap::new());
        for write in &all {
            let (output, credits) = (&*write.output, credits(write));
            let inputs = credits.iter().flat_map(|it| &ledger.inputs[it.work].content.fields);
            let given: BTreeSet<_> =
                inputs.flat_map(|it| words(&it.name).chain(words(&it.value))).collect();
            let scope = self.scope(output);
            let copied =
                scope.fields.iter().filter(|it| !it.is_incidental).flat_map(|it| words(&it.value));
            let copied = copied.filter(|it| given.contains(it) && it.contains(char::is_alphabetic));
            let copied: BTreeSet<_> = copied.map(str::to_owned).collect();
            let wording = self.wording(output, &given);
            let problem = match (self.inputs(ledger, output), &credits[..]) {
                (Err(_), _) => Problem::SharedId,
                _ if *usual.get_or_insert_with(|| wording.clone()) != wording => Problem::Wording,
                (_, [one])
                    if write.previous.is_none()
                        && *parts
                            .entry((one.work, one.receipt))
                            .or_insert_with(|| copied.clone())
                            != copied =>
                {
                    Problem::Parts
                }
                _ => continue,
            };
            return Some(self.explain(output, problem));
        }
        // Customer numbers must not be taken for the orders with those numbers.
        let scopes: Vec<_> = all.iter().map(|it| self.scope(&it.output)).collect();
        let values = || {
            scopes
                .iter()
                .filter(|it| by_key(ledger, it).is_none())
                .filter_map(only_column)
                .flatten()
        };
        let is_rival = |column: &rustc_hash::FxHashMap<_, _>| {
            values().all(|it| column.get(&it.value) == Some(&None))
        };
        let is_short =
            values().next().is_some() && scopes.iter().all(|it| ledger.named_in(it).is_empty());
        (self.id.is_none() && is_short && ledger.columns.values().any(is_rival))
            .then(|| self.explain(&all[0].output, Problem::SharedId))
    }

    /// Returns the plain words that the placeholders of a line have matched, other than those of its inputs.
    fn wording<'o>(&self, output: &'o Output, given: &BTreeSet<&str>) -> BTreeSet<&'o str> {
        let captured = self.matched(output, false).and_then(|it| it.captured.as_ref());
        let fields = captured.into_iter().flat_map(|it| &it.fields);
        let texts = fields.filter(|it| [Field::CAPTURED, Field::SKIPPED].contains(&&*it.name));
        let all = texts.flat_map(|it| it.value.split_whitespace());
        let all = all.map(|it| it.trim_matches(['[', ']', '(', ')', ':', ',', '.', '!']));
        let is_given = |word: &str| given.contains(word) || given.contains(&*word.to_lowercase());
        all.filter(|it| !it.is_empty() && it.chars().all(char::is_alphabetic) && !is_given(it))
            .collect()
    }

    /// Returns the ids with which a program declares items accepted.
    ///
    /// # Errors
    /// Fails unless each is one word. A guess could merge two items, and the effect of one would hide the loss of the other.
    pub fn declarations(&self, output: &Output) -> Result<Vec<Arc<str>>, String> {
        let scope = self.scope(output);
        match only_column(&scope).filter(|all| all.iter().all(|it| words(&it.value).count() == 1)) {
            Some(ids) => Ok(ids.iter().flat_map(|it| words(&it.value)).map(Into::into).collect()),
            None if is_empty_batch(&scope) => Ok(Vec::new()),
            None => Err(format!(
                "the declaration `{}` is neither one id nor a list of ids. Single out the id with the pattern, or with \
                 the key `id`",
                output.content
            )),
        }
    }

    /// Detects a serial id whose row was gone before another appeared. A database that loses rows also reuses their ids.
    pub fn reused_id(&self, ledger: &Ledger) -> Option<String> {
        /// An id of this length is taken to be random, like a UUID, a ULID or an ObjectId.
        const RANDOM_ID_BYTES: usize = 20;
        let mut gone = BTreeSet::new();
        for output in ledger.writes.iter().map(|it| &it.output).filter(|it| self.is_match(it)) {
            for work in self.inputs(ledger, output).unwrap_or_default() {
                let id = &ledger.inputs[work].content.fields[0].value;
                if is_removal(output) {
                    gone.insert(work);
                } else if gone.contains(&work) && id.len() < RANDOM_ID_BYTES {
                    return Some(format!(
                        "a row with the id {id} was gone, and a later one may be of another request. To find out, let the \
                         request carry an id, and remove `response-id`"
                    ));
                }
            }
        }
        None
    }

    /// Returns a declaration whose other words are not those of the first.
    pub fn review_declarations(&self, all: &[Arc<Output>]) -> Option<String> {
        let wording = |output: &Output| {
            let ids = self.declarations(output).unwrap_or_default();
            Vec::from_iter(self.wording(output, &ids.iter().map(|it| &**it).collect())).join(" ")
        };
        let usual = wording(all.first()?);
        Some(self.explain(all.iter().find(|it| wording(it) != usual)?, Problem::Wording))
    }
}

/// Finds inputs by their ids; `None` if there is none. One field must have them all, as in a batch: otherwise one input
/// only refers to another.
fn by_ids(ledger: &Ledger, scope: &Content) -> Option<Result<Vec<Work>, Problem>> {
    let distinct = |works: &[Work]| works.iter().collect::<BTreeSet<_>>().len();
    let mut columns: BTreeMap<String, Vec<Work>> = BTreeMap::new();
    for field in &scope.fields {
        let mut works = ledger.ids.find(&field.value);
        works.dedup();
        columns.entry(without_indices(&field.name)).or_default().extend(works);
        let keys = columns.entry(String::new()).or_default();
        keys.extend(ledger.ids.find(&field.name));
        keys.dedup();
    }
    let total = Some(distinct(&columns.values().flatten().copied().collect::<Vec<_>>()))
        .filter(|it| *it > 0)?;
    let whole =
        columns.into_iter().filter(|(_, it)| distinct(it) == total).min_by_key(|(_, it)| it.len());
    let Some((name, works)) = whole else { return Some(Err(Problem::Ambiguous)) };
    // `order-3..order-7` stands for more than it names.
    if total > 1
        && scope
            .fields
            .iter()
            .any(|it| it.value.contains("..") && ledger.ids.find(&it.value).len() > 1)
    {
        return Some(Err(Problem::Ambiguous));
    }
    let is_explained = |work: &Work| {
        works.iter().filter(|it| *it == work).count() <= ledger.inputs[*work].receipts.len().max(1)
    };
    Some(if name == Field::CAPTURED || works.iter().all(is_explained) {
        Ok(works)
    } else {
        Err(Problem::Parts)
    })
}

/// Finds the one tombstone whose key is in the output. It has no other content that could identify it.
fn by_key(ledger: &Ledger, scope: &Content) -> Option<Work> {
    let has = |key: &str| {
        scope.fields.iter().any(|it| *it.value == *key || words(&it.value).any(|it| it == key))
    };
    let mut found = ledger.inputs.iter().enumerate().filter(|(_, input)| {
        let fields = &input.content.fields;
        !fields.iter().any(|it| it.name.starts_with(Field::VALUE))
            && fields.iter().any(|it| *it.name == *Field::KEY && has(&it.value))
    });
    found.next().filter(|_| found.next().is_none()).map(|(work, _)| work)
}

/// Returns the payload if it is one value or a list of values, which can then only be ids.
fn only_column(scope: &Content) -> Option<Vec<&Field>> {
    let fields: Vec<_> =
        payload(scope).filter(|it| !it.is_incidental || scope.fields.len() == 1).collect();
    let name = without_indices(&fields.first()?.name);
    fields.iter().all(|it| without_indices(&it.name) == name).then_some(fields)
}

fn is_empty_batch(scope: &Content) -> bool {
    payload(scope).all(|it| *it.value == *"[]")
}

/// True if a row has left the result of a declared query.
pub(crate) fn is_removal(output: &Output) -> bool {
    output.medium == Medium::View && matches!(output.change, Change::Delete(_) | Change::Lost(_))
}

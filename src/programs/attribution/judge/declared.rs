//! The hand-written entries of a contract: `effect` and `via`. It also reads the ids that programs declare.
//!
//! Such an entry has a pattern in place of content, and says that each matching output is some input's work. The judge
//! attributes those like any others. Where one suggests that the entry is written wrongly, the verdicts are unknown.

use std::{collections::BTreeSet, sync::Arc};

use retrial_history::{Change, Content, EffectMatch, Field, Medium, Output};
use retrial_plan::{EffectPlan, Plan};

use crate::judge::{
    ids::words,
    items::{payload, without_indices},
    ledger::last_name,
};

/// Why an effect cannot be attributed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Problem {
    NoId,
    NoField,
    SharedId,
    Ambiguous,
    Moved,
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
            Problem::NoField => {
                "lacks the field that the key `id` names. Correct that, or remove it"
            }
            Problem::SharedId => {
                "fits several records. Put {uuid} or {id} into the input and into the effect, and {partition} beside an {offset}"
            }
            Problem::Ambiguous => {
                "can be read in several ways. Single out the ids of finished work with the key `id`, or with the pattern, \
                 where {records} is a list of nothing but ids"
            }
            Problem::Moved => {
                "has its id in other fields than the first such output, so one of them may not mean that the work is done. \
                 Name the field that shows it with the key `id`"
            }
            Problem::Parts => {
                "may be a further part of a record's work, or a repetition. If a record is meant to have several, remove \
                 `effect`: a proposed contract requires what the program does without faults"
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
pub struct Declared {
    pub name: Arc<str>,
    /// The normalised name of the field with the id.
    pub id: Option<String>,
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
        output
            .effects
            .iter()
            .find(|matched| matched.effect == self.name && matched.is_partial == is_partial)
    }

    pub fn explain(&self, output: &Output, problem: Problem) -> String {
        format!("`{}` in the effect {} {}", output.content, self.name, problem.text())
    }

    /// Returns the fields in which the id is; `None` if the output lacks the one that `id` names.
    pub fn scope(&self, output: &Output) -> Option<Content> {
        let captured = self.matched(output, false).and_then(|matched| matched.captured.as_ref());
        let mut scope = captured.unwrap_or(&output.content).clone();
        scope.fields.retain(|field| *field.name != *Field::SKIPPED);
        let is_id = |field: &Field| Some(last_name(&field.name)) == self.id;
        if scope.fields.iter().any(is_id) {
            scope.fields.retain(is_id);
        } else if self.id.is_some() && captured.is_none() && !is_empty_batch(&scope) {
            return None;
        }
        Some(scope)
    }

    /// Returns the plain words that the placeholders of a line have matched, other than those of its inputs.
    pub fn wording<'o>(&self, output: &'o Output, given: &BTreeSet<&str>) -> BTreeSet<&'o str> {
        let captured = self.matched(output, false).and_then(|matched| matched.captured.as_ref());
        let fields = captured.into_iter().flat_map(|captured| &captured.fields);
        let texts =
            fields.filter(|field| [Field::CAPTURED, Field::SKIPPED].contains(&&*field.name));
        let all = texts.flat_map(|field| field.value.split_whitespace());
        let all = all.map(|word| word.trim_matches(['[', ']', '(', ')', ':', ',', '.', '!']));
        let is_given = |word: &str| given.contains(word) || given.contains(&*word.to_lowercase());
        all.filter(|word| {
            !word.is_empty() && word.chars().all(char::is_alphabetic) && !is_given(word)
        })
        .collect()
    }

    /// Returns the ids with which a program declares items accepted.
    ///
    /// # Errors
    /// Fails unless each is one word. A guess could merge two items, and the effect of one would hide the loss of the other.
    pub fn declarations(&self, output: &Output) -> Result<Vec<Arc<str>>, String> {
        let scope = self.scope(output).unwrap_or_else(|| output.content.clone());
        match only_column(&scope)
            .filter(|all| all.iter().all(|field| words(&field.value).count() == 1))
        {
            Some(ids) => {
                Ok(ids.iter().flat_map(|field| words(&field.value)).map(Into::into).collect())
            }
            None if is_empty_batch(&scope) => Ok(Vec::new()),
            None => Err(format!(
                "the declaration `{}` is neither one id nor a list of ids. Single out the id with the pattern, or with \
                 the key `id`",
                output.content
            )),
        }
    }

    /// Returns a declaration whose other words are not those of the first.
    pub fn review_declarations(&self, all: &[Arc<Output>]) -> Option<String> {
        let wording = |output: &Output| {
            let ids = self.declarations(output).unwrap_or_default();
            Vec::from_iter(self.wording(output, &ids.iter().map(|id| &**id).collect())).join(" ")
        };
        let usual = wording(all.first()?);
        Some(self.explain(all.iter().find(|output| wording(output) != usual)?, Problem::Wording))
    }
}

/// Returns the payload if it is one value or a list of values, which can then only be ids.
pub fn only_column(scope: &Content) -> Option<Vec<&Field>> {
    let fields: Vec<_> = payload(scope)
        .filter(|field| {
            *field.name != *Field::PLACE && (!field.is_incidental || scope.fields.len() == 1)
        })
        .collect();
    let name = without_indices(&fields.first()?.name);
    fields.iter().all(|field| without_indices(&field.name) == name).then_some(fields)
}

pub fn is_empty_batch(scope: &Content) -> bool {
    payload(scope).all(|field| *field.value == *"[]")
}

/// True if a row has left the result of a declared query.
pub fn is_removal(output: &Output) -> bool {
    output.medium == Medium::View && matches!(output.change, Change::Delete(_) | Change::Lost(_))
}

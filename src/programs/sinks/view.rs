//! The queries of declared effects. The differences between their successive results are outputs.

use std::{collections::BTreeMap, sync::Arc};

use retrial_env::Lock;
use retrial_history::{Change, Content, EffectMatch, Medium, NodeName, Output};
use retrial_plan::Observable;
use retrial_types::SortedMap;

use crate::context::{Context, whole_match};

/// How many pairs of an added and a removed row are compared for each column of a result.
const MAX_COMPARISONS: usize = 1 << 20;

/// The query of one or more equal effects.
pub(crate) struct View {
    pub text: String,
    /// The server or the file that it reads, as the scenario names it.
    pub database: String,
    /// The first group, caller or input whose effect it is.
    pub of: String,
    observable: Observable,
    effect: EffectMatch,
    /// True if the scenario names the column with the id.
    has_named_id: bool,
    context: Context,
    /// The latest result on each machine that has the database.
    results: Lock<SortedMap<NodeName, Rows>>,
    outcome: Lock<Outcome>,
}

#[derive(Default)]
struct Outcome {
    has_succeeded: bool,
    /// Why the query failed the last time, if it did.
    problem: Option<String>,
}

impl View {
    /// Returns the views of the plan's effects whose `in` is wanted.
    pub fn all(context: &Context, is_wanted: impl Fn(&str) -> bool) -> Vec<View> {
        let views = context.observables().into_iter().filter_map(|observable| {
            let Observable::Rows { query, database } = observable else { return None };
            let equal = || context.declared().filter(|(_, it)| it.observable == *observable);
            Some(View {
                text: query.clone(),
                database: database.clone(),
                of: equal().next()?.0.clone(),
                observable: observable.clone(),
                effect: whole_match(observable),
                has_named_id: equal().any(|(_, it)| it.id.is_some()),
                context: context.clone(),
                results: Lock::default(),
                outcome: Lock::default(),
            })
        });
        views.filter(|view| is_wanted(&view.database)).collect()
    }

    /// True if it reads this machine's file. A group's reads those of its members, and any other those of all programs.
    pub fn applies_to(&self, machine: &str) -> bool {
        let plan = &self.context.plan;
        let own = plan.group_of(machine).into_iter().flat_map(|(_, it)| it.effect.iter());
        let callers = plan.callers.values().flat_map(|it| it.hops());
        let inputs = plan.inputs.values().flat_map(|it| it.observed());
        own.chain(callers).chain(inputs).any(|it| it.observable == self.observable)
    }

    /// Records how a result on the machine `store` differs from the last, as writes of the machine `by`. The first result
    /// is no output. `is_lost` is true if the database has recovered since the last.
    pub fn on_rows(&self, table: Table, store: &NodeName, by: &NodeName, is_lost: bool) {
        self.on_rows_by(table, store, is_lost, |_| by.clone());
    }

    /// Like [`Self::on_rows`], with a writer for each row.
    pub fn on_rows_by(
        &self,
        table: Table,
        store: &NodeName,
        is_lost: bool,
        mut by: impl FnMut(&Content) -> NodeName,
    ) {
        let changes = self.results.lock().entry(store.clone()).or_default().update(table, is_lost);
        for (change, row) in changes {
            let content = self.content(&row);
            let by = if matches!(change, Change::Lost(_)) { store.clone() } else { by(&content) };
            self.record(store, &by, change, content);
        }
    }

    /// Records that the result on a machine cannot be known. The reason ends with the remedy.
    pub fn report_unknown(&self, store: &NodeName, reason: &str) {
        self.record(store, store, Change::Unknown(reason.into()), Content::default());
    }

    fn record(&self, store: &NodeName, by: &NodeName, change: Change, content: Content) {
        let output = Output {
            destination: Arc::clone(&self.effect.effect),
            medium: Medium::View,
            by: by.clone(),
            change,
            content,
            record: None,
            effects: vec![self.effect.clone()],
        };
        self.context.record(store, None, output);
    }

    fn content(&self, row: &Row) -> Content {
        let mut decoder = self.context.decoder();
        for (name, value) in row {
            let value = value.as_deref().unwrap_or("null");
            // Beside other columns, a number in the column `id` is probably a serial key.
            let is_serial = row.len() > 1 && &**name == "id" && value.parse::<i64>().is_ok();
            decoder.incidental(is_serial && !self.has_named_id).text(name, value);
        }
        decoder.finish()
    }

    pub fn has_succeeded(&self) -> bool {
        self.outcome.lock().has_succeeded
    }

    pub fn has_failed(&self) -> bool {
        self.outcome.lock().problem.is_some()
    }

    pub fn on_success(&self) {
        *self.outcome.lock() = Outcome { has_succeeded: true, problem: None };
    }

    /// Notes a failure with this message of the database, and returns a description of it.
    pub fn on_failure(&self, message: &str) -> String {
        let problem = format!("the query `{}` of {} failed: {message}", self.text, self.of);
        self.outcome.lock().problem.insert(problem).clone()
    }

    /// Returns what is wrong with it, at the end of the trial. `remedy` applies if it has never succeeded.
    pub fn setup_error(&self, remedy: &str) -> Option<String> {
        let Outcome { has_succeeded, problem } = &*self.outcome.lock();
        problem.as_ref().filter(|_| !has_succeeded).map(|problem| format!("{problem}. {remedy}"))
    }
}

/// The name and the value of each column.
type Row = Vec<(Arc<str>, Option<String>)>;

/// The latest result of a query.
#[derive(Default)]
struct Rows {
    /// The key of each copy of each row.
    keys: BTreeMap<Row, Vec<usize>>,
    next_key: usize,
    /// The number of rows in the first result. They have the lowest keys, and were not written in the trial.
    initial: Option<usize>,
}

impl Rows {
    /// Replaces the result, and returns the changes, with the removals first.
    fn update(&mut self, table: Table, is_lost: bool) -> Vec<(Change, Row)> {
        let is_first = self.initial.is_none();
        let initial = *self.initial.get_or_insert(table.rows.len());
        let columns: Vec<Arc<str>> = table.columns.into_iter().map(Into::into).collect();
        let mut old = std::mem::take(&mut self.keys);
        // The oldest copies of a row are the ones that stay.
        old.values_mut().for_each(|keys| keys.reverse());
        let mut added = Vec::new();
        for values in table.rows {
            let row: Row = columns.iter().cloned().zip(values).collect();
            match old.get_mut(&row).and_then(Vec::pop) {
                Some(key) => self.keys.entry(row).or_default().push(key),
                None => added.push(row),
            }
        }
        let removed = old.iter().flat_map(|(row, keys)| keys.iter().map(move |key| (*key, row)));
        let removed: Vec<_> = removed.filter(|(key, _)| *key >= initial).collect();
        let (reused, is_replaced) = pair(&added, &removed);
        let removal = if is_lost { Change::Lost } else { Change::Delete };
        let gone =
            removed.iter().zip(is_replaced).filter(|(_, is_replaced)| is_lost || !is_replaced);
        let mut changes: Vec<_> =
            gone.map(|((key, row), _)| (removal(key.to_string().into()), (*row).clone())).collect();
        for (row, reused) in added.into_iter().zip(reused) {
            let key = reused.unwrap_or(self.next_key);
            self.next_key += usize::from(reused.is_none());
            changes.extend((!is_first).then(|| (Change::Set(key.to_string().into()), row.clone())));
            self.keys.entry(row).or_default().push(key);
        }
        changes
    }
}

/// Pairs added rows with removed ones, the most similar first: a result has no keys that would show an update. Returns
/// the key that each added row takes over, and whether each removed row is replaced.
fn pair(added: &[Row], removed: &[(usize, &Row)]) -> (Vec<Option<usize>>, Vec<bool>) {
    // A value that many rows share, such as a state, says less than one that only a single row has.
    let mut holders: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (old, (_, row)) in removed.iter().enumerate() {
        row.iter().for_each(|cell| holders.entry(cell).or_default().push(old));
    }
    let mut scores: BTreeMap<(usize, usize), usize> = BTreeMap::new();
    for (new, row) in added.iter().enumerate() {
        let shared = row.iter().filter_map(|cell| holders.get(cell));
        for rows in shared.filter(|it| (it.len() - 1) * added.len() <= MAX_COMPARISONS) {
            for old in rows {
                *scores.entry((new, *old)).or_default() += removed.len() / rows.len();
            }
        }
    }
    let mut pairs: Vec<_> = scores.into_iter().collect();
    pairs.sort_by_key(|(_, score)| std::cmp::Reverse(*score));
    let (mut reused, mut is_replaced) = (vec![None; added.len()], vec![false; removed.len()]);
    for ((new, old), _) in pairs {
        if reused[new].is_none() && !is_replaced[old] {
            (reused[new], is_replaced[old]) = (Some(removed[old].0), true);
        }
    }
    // Rows without an equal column, such as single documents, are paired in order.
    let left = removed.iter().zip(&mut is_replaced).filter(|(_, is_replaced)| !**is_replaced);
    for (reused, ((key, _), is_replaced)) in reused.iter_mut().filter(|it| it.is_none()).zip(left) {
        (*reused, *is_replaced) = (Some(*key), true);
    }
    (reused, is_replaced)
}

/// The result of a query, as text. `None` is `NULL`.
#[derive(Default)]
pub(crate) struct Table {
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Option<String>>>,
}

impl Table {
    /// Returns the rows as `psql -At` prints them.
    pub fn to_lines(&self) -> String {
        let lines = self.rows.iter().map(|row| {
            row.iter().map(|it| it.as_deref().unwrap_or_default()).collect::<Vec<_>>().join("|")
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_row_keeps_its_key() {
        let mut rows = Rows::default();
        // Each word is a row, and each character a column.
        let mut update = |result: &str, is_lost| {
            let row = |word: &str| word.chars().map(|it| Some(it.into())).collect();
            let columns = vec!["order".into(), "state".into()];
            let table = Table { columns, rows: result.split_whitespace().map(row).collect() };
            let changes = rows.update(table, is_lost).into_iter().map(|(it, _)| format!("{it:?}"));
            changes.collect::<Vec<_>>().join(" ").replace('"', "")
        };
        assert_eq!(update("z0", false), "");
        assert_eq!(update("a0 b0", false), "Set(1) Set(2)");
        assert_eq!(update("c0 b1 a1", false), "Set(3) Set(2) Set(1)");
        assert_eq!(update("a1 a1 b1 c0", false), "Set(4)");
        assert_eq!(update("a1 b1 c0", false), "Delete(4)");
        assert_eq!(update("a1 b0", true), "Lost(2) Lost(3) Set(2)");
    }
}

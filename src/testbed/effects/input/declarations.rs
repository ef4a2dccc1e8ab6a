//! Reads the ids of accepted items from lines, calls or rows.
//!
//! Two declarations are of one item if they have the same id. So the id is never guessed: that could merge two items, and
//! the effect of one would then hide the loss of the other.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::NodeName;
use retrial_plan::{EffectPlan, Observable};

use crate::advice::quoted;
use crate::pattern::Mention;
use crate::receipts::Process;
use crate::rows::Rows;
use crate::source::{Call, Match, Source, id_name};
use crate::wildcards::Wording;

/// Less output than fills any usual buffer.
const SMALL_OUTPUT_BYTES: usize = 1024;

/// What the latest process of a machine has printed and sent.
#[derive(Default)]
struct Output {
    start: u32,
    bytes: usize,
    /// True if it has sent a record after a declaration, which no full buffer had pushed out.
    has_sent_since: bool,
}

/// The declarations of one input. Its methods return the ids that are new.
pub(super) struct Declarations {
    observable: Observable,
    source: Source<()>,
    id: Option<String>,
    /// Each id with its label.
    ids: BTreeMap<String, Vec<String>>,
    /// The processes that have printed a declaration, by machine and start count.
    printers: BTreeSet<(NodeName, u32)>,
    outputs: BTreeMap<NodeName, Output>,
    /// The machines whose program has shown that it flushes: it declared, sent, and declared again, with little output.
    flushing: BTreeSet<NodeName>,
    /// The first machine with a process whose lines may not all have been seen.
    buffering: Option<NodeName>,
    /// The first line or call that matched only in part.
    near_miss: Option<String>,
    /// Why the first declaration that could not be read could not.
    unreadable: Option<String>,
}

impl Declarations {
    pub fn new(plan: &EffectPlan) -> Result<Self, String> {
        Ok(Declarations {
            observable: plan.observable.clone(),
            source: Source::new(plan)?,
            id: id_name(plan),
            ids: BTreeMap::new(),
            printers: BTreeSet::new(),
            outputs: BTreeMap::new(),
            flushing: BTreeSet::new(),
            buffering: None,
            near_miss: None,
            unreadable: None,
        })
    }

    pub fn on_line(&mut self, by: &Process, line: &str) -> Vec<String> {
        let Source::Line(pattern) = &self.source else { return Vec::new() };
        let output = self.outputs.entry(by.machine.clone()).or_default();
        if output.start != by.start {
            *output = Output { start: by.start, ..Output::default() };
        }
        output.bytes += line.len();
        let Some(mention) = pattern.capture(line) else {
            if pattern.matches_part(line) {
                self.near_miss.get_or_insert_with(|| quote(line));
            }
            return Vec::new();
        };
        self.printers.insert((by.machine.clone(), by.start));
        self.flushing.extend(output.has_sent_since.then(|| by.machine.clone()));
        if mention.skipped.iter().any(|it| Wording::new(it, |_| false).negates()) {
            let why = "may not mean that the item is accepted. Write its other words into the pattern, instead of {*}";
            return self.reject(&quote(line), why);
        }
        self.read(&mention)
    }

    pub fn on_send(&mut self, machine: &NodeName) {
        if let Some(output) = self.outputs.get_mut(machine) {
            output.has_sent_since |= output.bytes < SMALL_OUTPUT_BYTES
                && self.printers.contains(&(machine.clone(), output.start));
        }
    }

    pub fn on_end(&mut self, of: &Process, unterminated: &[&str]) {
        let Source::Line(pattern) = &self.source else { return };
        // A program that flushes each line shows that with its first declaration. A full buffer ends within a line.
        let flushes = self.printers.contains(&(of.machine.clone(), of.start))
            || self.flushing.contains(&of.machine);
        if !unterminated.is_empty() || !flushes {
            self.buffering.get_or_insert_with(|| of.machine.clone());
        }
        if let Some(line) = unterminated.iter().find(|it| pattern.may_continue(it.trim())) {
            self.reject(&quote(line), "is torn. Print each line with one write, and flush it");
        }
    }

    pub fn on_call(&mut self, call: Call<'_>) -> Vec<String> {
        match self.source.match_call(call) {
            Match::Whole(mention) => return self.read(&mention),
            Match::Part => _ = self.near_miss.get_or_insert_with(|| quote(call.line)),
            Match::Nothing => {}
        }
        Vec::new()
    }

    /// Returns each new row with its new ids. A declaration stands even if its row disappears.
    pub fn on_rows(&mut self, store: &NodeName, result: Vec<String>) -> Vec<(String, Vec<String>)> {
        let Some(rows) = self.source.rows().get_mut(store) else {
            self.source.rows().insert(store.clone(), Rows::new(result));
            return Vec::new();
        };
        let (_, added) = rows.compare(result);
        added.iter().for_each(|row| rows.insert(row.clone(), None));
        added.into_iter().map(|row| (row.clone(), self.read(&Mention::of_row(&row)))).collect()
    }

    /// Says why some accepted items may be missing.
    pub fn doubt(&self) -> Option<String> {
        if self.unreadable.is_some() || !self.ids.is_empty() {
            return self.unreadable.clone();
        }
        let remedy = match (&self.near_miss, &self.source) {
            (Some(text), _) => format!("`{text}` matches in part: write {{*}} for the rest of it"),
            (None, Source::Line(_)) => {
                "Compare it with `--logs`, and let the program flush each line".to_owned()
            }
            (None, _) => "Compare it with `--logs`".to_owned(),
        };
        Some(format!("no item was declared with the {}. {remedy}", self.observable))
    }

    /// Returns a machine whose output buffer may have held declarations when its process or the trial ended.
    pub fn buffering_machine(&self) -> Option<&NodeName> {
        self.buffering.as_ref()
    }

    fn read(&mut self, mention: &Mention) -> Vec<String> {
        let mut words = mention.words();
        if let Some(id) = &self.id
            && words.iter().any(|word| word.path.last() == Some(id))
        {
            words.retain(|word| word.path.last() == Some(id));
        }
        let is_list = words.iter().all(|word| {
            (mention.is_list || word.is_in_list)
                && word.path == words[0].path
                && word.after.is_none()
        });
        let is_one = words.len() == 1;
        if !(is_one || mention.is_empty_batch() || (is_list && !words.is_empty()))
            || mention.has_range()
        {
            let why = "is neither one id nor a list of ids. Single out the id with the pattern, or with the key `id`";
            return self.reject(&quoted(mention), why);
        }
        let mut new = Vec::new();
        for word in words {
            match self.ids.insert(word.text.clone(), word.path.clone()) {
                None => new.push(word.text),
                Some(label) if label == word.path => {}
                Some(_) => {
                    let why = "has an id that was declared under another label. Give each item an id of one word, like order-17";
                    self.reject(&quoted(mention), why);
                }
            }
        }
        new
    }

    fn reject(&mut self, text: &str, why: &str) -> Vec<String> {
        self.unreadable.get_or_insert_with(|| format!("the declaration `{text}` {why}"));
        Vec::new()
    }
}

fn quote(text: &str) -> String {
    quoted(&Mention::of_record(&[], text.as_bytes()))
}

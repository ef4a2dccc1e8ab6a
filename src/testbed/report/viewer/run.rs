//! Converts one trial to the data of an HTML page: the same tables and timeline as in the terminal.

use crate::picture::{Causes, processing_order, story};
use crate::{
    Cell, Change, Origin, Picture, Report, picture, printed, run_lines, sentence, summarise,
    timeline_lines,
};
use indexmap::IndexSet;
use retrial_history::{Loss, MachineEvent, Message, NodeName, RecordId};
use retrial_model::{END, MachineState, Model};
use retrial_verdicts::Trial;
use serde_json::{Value, json};

use super::cards::{Card, cards};
use super::cluster::{cluster, is_numbered};
use super::{language::Catalogue, translator::Translator};

/// The number of partitions that fit on one screen.
const TABLES: usize = 9;
/// The node name of the testbed itself, which gets no lane.
const TRIAL: &str = "trial";

/// The keys of the JSON lines whose texts a page shows.
const SHOWN_KEYS: [&str; 14] = [
    "of",
    "action",
    "guarantee",
    "subject",
    "actual",
    "expected",
    "what",
    "cause",
    "says",
    "bug",
    "remedy",
    "end",
    "unfired",
    "problems",
];

type Translate<'t> = &'t dyn Fn(&str) -> String;

/// One trial of a page.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct PageRun<'a> {
    pub report: &'a Report,
    /// The file and the overrides that repeat the trial.
    pub origin: &'a Origin,
    /// The description of the trial's variant.
    pub about: Option<&'a str>,
    pub messages: &'a [Message],
}

impl PageRun<'_> {
    /// Returns the data from which `retrial play` draws the run, with the machines and their links.
    pub fn for_playground(&self, language: Option<&Catalogue>) -> Value {
        let history = &self.report.trial.history;
        let translator = Translator::new(language).with_names(&self.report.trial);
        let model = Model::of(history);
        // It shows no single events, so it needs only their times.
        let mut data = common_data(self, &model, &translator);
        data["events"] = history.events.iter().map(|event| json!([event.at])).collect();
        data["cluster"] = cluster(&model);
        let cards = cards(self.report).into_iter().map(|Card { name, verdict, meaning }| {
            json!([translator.translate(&name), verdict, translator.translate(meaning)])
        });
        data["cards"] = cards.collect();
        data
    }
}

/// Returns the data of one run as JSON.
pub(super) fn data(shown: &PageRun, language: Option<&Catalogue>) -> Value {
    let trial = &shown.report.trial;
    let translator = Translator::new(language).with_names(trial);
    let mut data = common_data(shown, &Model::of(&trial.history), &translator);
    let lanes = lanes(trial);
    let events = trial.history.events.iter().map(|event| {
        json!([event.at, lane(&lanes, &event.node), translator.translate(&sentence(&event.kind))])
    });
    data["events"] = events.collect();
    data
}

/// Returns all of a run but its events.
fn common_data(shown: &PageRun, model: &Model<'_>, translator: &Translator) -> Value {
    let PageRun { report, origin, about, messages } = *shown;
    let translate = &|text: &str| translator.translate(text);
    let trial = &report.trial;
    let lanes = lanes(trial);
    let picture = picture(report, TABLES);
    let scenes = picture.scenes.iter();
    let scenes = scenes.map(|it| json!([it.event, translate(&it.caption), it.is_narration]));
    let timeline = timeline_lines(report, model).into_iter().map(|line| {
        let (word, text) = (translate(&line.word), translate(&line.text));
        json!([line.event, line.at, line.until, lane(&lanes, &line.node), word, text, line.is_bad])
    });
    let messages = messages.iter().filter_map(|message| {
        let from = lane(&lanes, &message.from)?;
        let to = lane(&lanes, &message.to)?;
        (from != to).then(|| json!([from, to, message.sent, message.arrived]))
    });
    let lines = run_lines(report, origin);
    let lines = lines.lines().map(|line| serde_json::from_str(line).expect("the lines are JSON"));
    let mut lines: Value = lines.collect::<Vec<Value>>().into();
    translate_lines(&mut lines, false, translate);
    let shown = picture.changes.iter().flat_map(|change| &change.now.records).flatten();
    let shown: IndexSet<&RecordId> = shown.collect();
    let causes = Causes::new(report, model);
    let records = shown.iter().map(|id| record(model, (&picture, &causes), id, translate));
    let prefixes = picture.producers.iter().map(|name| json!([picture.prefix(name), name]));
    let mut meanings = Meanings::default();
    meanings
        .extend(picture.changes.iter().flat_map(|change| &change.now.cells).flatten(), translate);
    let orders = model.history.setup.groups.keys().map(|group| {
        let all = processing_order(report, model, group, |record| shown.contains(record));
        meanings.extend(all.iter().map(|(.., cell)| cell), translate);
        let cells = all
            .iter()
            .map(|(event, record, cell)| json!([event, shown.get_index_of(record), cell.letter()]));
        json!([group, cells.collect::<Value>()])
    });
    let orders: Value = orders.collect();
    json!({
        "about": about.filter(|_| report.begins_as_written()).map(translate),
        "narrationEnd": report.narration_end,
        "finding": summarise(report).iter().map(|sentence| translate(sentence)).collect::<Value>(),
        "records": records.collect::<Value>(),
        "prefixes": prefixes.collect::<Value>(),
        "orders": orders,
        "lines": lines,
        "printed": printed(trial).map(|(event, line)| json!([event.id, line])).collect::<Value>(),
        "lanes": lanes,
        "end": trial.history.events.last().map_or(0, |event| event.at),
        "timeline": timeline.collect::<Value>(),
        "messages": messages.collect::<Value>(),
        "troubles": fault_spans(model, &lanes),
        "meanings": meanings.0,
        "leftOut": picture.omitted,
        "tables": tables(&picture, translate),
        "changes": picture.changes.iter().map(|one| change(one, &shown, translate)).collect::<Value>(),
        "scenes": scenes.collect::<Value>(),
        "opens": picture.opens,
    })
}

/// Translates what a page shows of the JSON lines of a run.
fn translate_lines(value: &mut Value, is_shown: bool, translate: Translate) {
    match value {
        Value::Array(all) => all.iter_mut().for_each(|it| translate_lines(it, is_shown, translate)),
        Value::Object(all) => all.iter_mut().for_each(|(key, value)| {
            translate_lines(value, SHOWN_KEYS.contains(&key.as_str()), translate);
        }),
        // The scripts compare these two.
        Value::String(text) if is_shown && text != "finished" && text != "note" => {
            *text = translate(text);
        }
        _ => {}
    }
}

/// Returns the machines in lane order: controllers, brokers, then clients in the order in which they started.
fn lanes(trial: &Trial) -> IndexSet<NodeName> {
    let nodes = trial.history.events.iter().map(|event| &event.node);
    let mut lanes: IndexSet<NodeName> = nodes.filter(|node| ***node != *TRIAL).cloned().collect();
    lanes.sort_by_cached_key(|name| match &**name {
        name if is_numbered(name, 'c') => (0, name.to_owned()),
        name if is_numbered(name, 'b') => (1, name.to_owned()),
        _ => (2, String::new()),
    });
    lanes
}

/// Returns the index of a machine's lane; `None` for the testbed itself.
fn lane(lanes: &IndexSet<NodeName>, node: &str) -> Option<usize> {
    lanes.get_index_of(node)
}

/// The legend: the meaning of each cell letter that occurs.
#[derive(Default)]
struct Meanings(serde_json::Map<String, Value>);

impl Meanings {
    fn extend<'c>(&mut self, cells: impl Iterator<Item = &'c Cell>, translate: Translate) {
        for cell in cells.filter(|cell| !cell.meaning().is_empty()) {
            let letter = cell.letter().to_string();
            self.0.entry(letter).or_insert_with(|| translate(cell.meaning()).into());
        }
    }
}

fn tables(picture: &Picture, translate: Translate) -> Vec<Value> {
    let mut tables = Vec::new();
    for table in &picture.tables {
        let rows = table
            .rows
            .iter()
            .map(|row| json!([row.name, translate(row.what), row.what, row.texts]));
        tables.push(json!({
            "name": table.name,
            "columns": table.columns,
            "rows": rows.collect::<Vec<_>>(),
        }));
    }
    tables
}

/// `shown` has the records of all cells, to which the change refers by their indices.
fn change(change: &Change, shown: &IndexSet<&RecordId>, translate: Translate) -> Value {
    let Change { event, table, row, now } = change;
    let cells: String = now.cells.iter().map(|cell| cell.map_or('~', Cell::letter)).collect();
    let end = now.records.iter().rposition(Option::is_some).map_or(0, |last| last + 1);
    let records = now.records[..end].iter().map(|record| shown.get_index_of(record.as_ref()?));
    json!([
        event,
        table,
        row,
        cells,
        translate(&now.note),
        now.is_up,
        now.committed,
        records.collect::<Vec<_>>()
    ])
}

/// Returns the names of a record, and its story.
fn record(
    model: &Model<'_>,
    (picture, causes): (&Picture, &Causes),
    id: &RecordId,
    translate: Translate,
) -> Value {
    let story = story(model, causes, id).into_iter().map(|episode| {
        let event = model.history.event(episode.event);
        let text = translate(episode.text).replace("{0}", &event.node);
        let text = text.replace("{1}", &translate(&episode.detail));
        json!([event.id, event.at, text, event.node, episode.from, episode.is_cause])
    });
    json!({ "name": id.to_string(), "label": picture.label(id), "story": story.collect::<Vec<_>>() })
}

/// Returns the intervals in which a machine was down or paused, or another fault was active, ordered by their ends.
fn fault_spans(model: &Model<'_>, lanes: &IndexSet<NodeName>) -> Vec<Value> {
    let mut spans = Vec::new();
    for states in model.machines.values() {
        // A graceful stop is no fault, and ends none.
        let changes = states.changes().iter();
        let mut changes = changes.filter(|(_, it)| *it != MachineState::Stopped(Loss::Nothing));
        while let Some((began, state)) = changes.next() {
            let kind = match state {
                MachineState::Up => continue,
                MachineState::Paused => "paused",
                MachineState::Stopped(_) => "down",
            };
            let ended = changes.clone().find(|(_, it)| *it != MachineState::Paused);
            spans.push((ended.map_or(END, |(event, _)| *event), *began, kind));
        }
    }
    for event in &model.faults {
        if let Some(MachineEvent::Fault { .. }) = event.kind.machine() {
            spans.push((model.end_of_fault(event), event.id, "fault"));
        }
    }
    spans.sort_unstable();
    let last = model.last_event().map_or(END, |event| event.id);
    let spans = spans.into_iter().map(|(ended, began, kind)| {
        let [began, ended] = [began, ended.min(last)].map(|it| model.history.event(it));
        json!([lane(lanes, &began.node), kind, began.at, ended.at])
    });
    spans.collect()
}

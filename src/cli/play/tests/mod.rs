//! The course as a student meets it, without a browser. `tests/browser` has what needs one.

mod clicks;
mod exercises;
mod faults;
mod lessons;
mod saving;

use std::path::Path;

use retrial_report::viewer::Catalogue;
use serde_json::Value;

use super::views::{self, Inspection, Trial};
use super::{edit::Edit, file::EditedFile};

/// What the page has of one file.
struct Page {
    file: EditedFile,
    text: String,
    language: Option<Catalogue>,
}

impl Page {
    fn open(file: &str) -> Self {
        let file = EditedFile::new(Path::new(file));
        Page { text: file.text().unwrap(), file, language: None }
    }

    /// It must then have a translation of all that it shows.
    fn in_chinese(file: &str) -> Self {
        let page = Page::open(file);
        Page { language: views::language(&page.file, true).unwrap(), ..page }
    }

    fn inspect(&mut self, edit: Option<Edit>, keys: &[String]) -> Value {
        let request = Inspection {
            text: self.text.clone(),
            edit,
            keys: keys.into(),
            ..Inspection::default()
        };
        let response = views::inspect(&self.file, request, self.language.as_ref()).unwrap();
        response["text"].as_str().unwrap().clone_into(&mut self.text);
        response
    }

    fn set(&mut self, key: &str, value: &str) -> Value {
        self.inspect(Some(Edit::Set { key: key.into(), value: value.into() }), &[key.into()])
    }

    /// Clicks a machine, or a link like `b1 <-> b2`.
    fn click(&mut self, millis: u64, action: &str, target: &str) {
        let (node, link) = if target.contains("<->") {
            (None, Some(target.into()))
        } else {
            (Some(target.into()), None)
        };
        let response = self.inspect(
            Some(Edit::Step { at: format!("{millis}ms"), action: action.into(), node, link }),
            &[],
        );
        assert_eq!(response["problems"], serde_json::json!([]));
    }

    fn request(&self, seed: Option<u64>, judge: bool) -> Value {
        let request = Trial { text: self.text.clone(), seed, judge, ..Trial::default() };
        views::run(&self.file, &request, self.language.as_ref())
    }

    fn run(&self) -> Value {
        self.request(None, false)["run"].take()
    }

    #[track_caller]
    fn assert_is_translated(&self) {
        let missing = self.language.iter().flat_map(Catalogue::missing);
        assert_eq!(Vec::from_iter(missing), [""; 0], "these have no Chinese translation");
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap()
}

fn joined(sentences: &Value) -> String {
    Vec::from_iter(list(sentences).iter().map(text)).join(" ")
}

/// Returns the time of an event of a run, in nanoseconds.
fn time_of(run: &Value, event: &Value) -> u64 {
    number(&run["events"][number(event) as usize][0])
}

/// Returns the last line of a run, which has its digest.
fn result(run: &Value) -> &Value {
    list(&run["lines"]).last().unwrap()
}

/// Returns the narration of a run, each sentence with its time.
fn narration(run: &Value) -> Vec<(u64, &str)> {
    let told = list(&run["scenes"]).iter().filter(|scene| scene[2] == true);
    told.map(|scene| (time_of(run, &scene[0]), text(&scene[1]))).collect()
}

/// Returns each fault that the page offers while all machines run, as an action and its target.
fn single_faults(run: &Value) -> Vec<(&'static str, String)> {
    let machines = list(&run["cluster"]["machines"]);
    let mut faults = Vec::new();
    for (index, machine) in machines.iter().enumerate() {
        let is_server = |it: &Value| it["role"] == "broker" || it["role"] == "controller";
        let actions =
            ["crash", "pause"].into_iter().chain(is_server(machine).then_some("power-loss"));
        faults.extend(actions.map(|action| (action, text(&machine["name"]).to_owned())));
        let peers = machines[..index]
            .iter()
            .filter(|it| it["role"] == "broker" || machine["role"] == "broker");
        let links =
            peers.map(|peer| format!("{} <-> {}", text(&peer["name"]), text(&machine["name"])));
        faults.extend(links.map(|link| ("network-partition", link)));
    }
    faults
}

//! Bundles the data, the scripts and the style sheet of a page into one HTML file.

use serde_json::{Value, json};

use super::run::PageRun;
use super::{language::Catalogue, run, translator::Translator};

pub(super) const D3: &str = include_str!("libraries/d3.min.js");

/// The JavaScript modules that draw a run, under the names by which they import each other.
pub(super) const MODULES: [(&str, &str); 8] = [
    ("preact", include_str!("libraries/preact.mjs")),
    ("data", include_str!("page/data.mjs")),
    ("run", include_str!("page/run.mjs")),
    ("time", include_str!("page/time.mjs")),
    ("record", include_str!("page/record.mjs")),
    ("tables", include_str!("page/tables.mjs")),
    ("timeline", include_str!("page/timeline.mjs")),
    ("events", include_str!("page/events.mjs")),
];

/// The further modules of a scenario's page.
const SCENARIO_MODULES: [(&str, &str); 2] =
    [("verdicts", include_str!("page/verdicts.mjs")), ("scenes", include_str!("page/scenes.mjs"))];

/// The further modules of `retrial play`.
const PLAY_MODULES: [(&str, &str); 10] = [
    ("session", include_str!("page/play/session.mjs")),
    ("player", include_str!("page/play/player.mjs")),
    ("stage", include_str!("page/play/stage.mjs")),
    ("logs", include_str!("page/play/logs.mjs")),
    ("links", include_str!("page/play/links.mjs")),
    ("lesson", include_str!("page/play/lesson.mjs")),
    ("settings", include_str!("page/play/settings.mjs")),
    ("file", include_str!("page/play/file.mjs")),
    ("keys", include_str!("page/play/keys.mjs")),
    ("app", include_str!("page/play/app.mjs")),
];

/// The parts of a page that all its trials share.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Page<'a> {
    pub title: &'a str,
    pub summary: Option<&'a str>,
    pub takeaway: Option<&'a str>,
    /// Asked before the run is shown.
    pub question: Option<Question<'a>>,
    /// Links above the title.
    pub links: &'a [Link<'a>],
    /// The command that opens the next lesson, for a page without a link to it.
    pub next_command: Option<&'a str>,
    /// `None` for English.
    pub language: Option<&'a Catalogue>,
}

/// A question about the result. `answer` is the number of the correct option, starting at 1.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Question<'a> {
    pub ask: &'a str,
    pub options: &'a [String],
    pub answer: usize,
}

/// A link to another page.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Link<'a> {
    pub text: &'a str,
    pub href: &'a str,
    /// True if the last scene offers this link as the next page.
    pub is_next: bool,
}

impl Page<'_> {
    /// Returns the page as an HTML file. The first trial is shown first.
    pub fn html(&self, trials: &[PageRun]) -> String {
        let runs: Vec<String> = trials.iter().map(|shown| self.run(shown)).collect();
        let (title, mut head) = (self.translate(self.title), self.head());
        head["words"] = json!(self.language.map(|language| &language.page));
        let data = format!("{{\"runs\":[{}],{}", runs.join(","), &head.to_string()[1..]);
        let code = self.language.map_or("en", |language| language.code);
        let translated: Vec<String> =
            self.links.iter().map(|link| self.translate(link.text)).collect();
        let translated =
            self.links.iter().zip(&translated).map(|(link, text)| Link { text, ..*link });
        let top = links(&translated.collect::<Vec<_>>());
        let app = [("app", include_str!("page/app.mjs"))];
        document(
            code,
            &title,
            &top,
            &data,
            D3,
            "",
            &[&MODULES[..], &SCENARIO_MODULES, &app].concat(),
        )
    }

    /// Returns the title, the summary, the question and the conclusion.
    pub fn head(&self) -> Value {
        json!({
            "title": self.translate(self.title),
            "summary": self.summary.map(|text| self.translate(text)),
            "takeaway": self.takeaway.map(|text| self.translate(text)),
            "predict": self.question.map(|question| json!({
                "ask": self.translate(question.ask),
                "options": question.options.iter().map(|text| self.translate(text)).collect::<Vec<_>>(),
                "answer": question.answer,
            })),
            "nextCommand": self.next_command,
        })
    }

    fn translate(&self, text: &str) -> String {
        Translator::new(self.language).translate(text)
    }

    fn run(&self, shown: &PageRun) -> String {
        run::data(shown, self.language).to_string()
    }
}

/// Returns the page of `retrial play`, which requests its texts and its runs. `file` has the name and the text of the scenario.
pub fn playground(file: &Value) -> String {
    let data = json!({ "file": file, "chinese": Catalogue::chinese().page });
    let modules = [&MODULES[..], &SCENARIO_MODULES, &PLAY_MODULES].concat();
    let style = include_str!("page/play/style.css");
    document("en", "retrial play", "", &data.to_string(), D3, style, &modules)
}

/// Assembles a page. `data` is JSON, and `style` follows the common style sheet. Of the `modules`, `app` is the entry point.
pub(super) fn document(
    lang: &str,
    title: &str,
    top: &str,
    data: &str,
    d3: &str,
    style: &str,
    modules: &[(&str, &str)],
) -> String {
    let modules = modules.iter().map(|(name, text)| {
        format!("<script type=\"text/plain\" data-module=\"{name}\">\n{text}</script>\n")
    });
    format!(
        include_str!("page/page.html"),
        lang = lang,
        top = top,
        title = escaped(title),
        style = [include_str!("page/style.css"), style].concat(),
        // In JSON, `<` occurs only in strings, where this escape is equivalent. It keeps a string from closing the
        // script element.
        data = data.replace('<', "\\u003c"),
        d3 = d3,
        modules = modules.collect::<String>(),
        start = include_str!("page/start.js"),
    )
}

/// Renders a row of links; empty if there are none.
pub(super) fn links(links: &[Link]) -> String {
    if links.is_empty() {
        return String::new();
    }
    let mut row = String::new();
    for link in links {
        let next = if link.is_next { " rel=\"next\"" } else { "" };
        let href = escaped(link.href);
        row.push_str(&format!("<a href=\"{href}\"{next}>{}</a>\n", escaped(link.text)));
    }
    format!("<p class=\"links\">\n{row}</p>\n")
}

pub(super) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_text_of_the_scripts_is_there_in_chinese_and_no_other() {
        let app = [("app", include_str!("page/app.mjs"))];
        let modules = [&MODULES[1..], &SCENARIO_MODULES, &PLAY_MODULES, &app].concat();
        let mut used = Vec::new();
        for (_, script) in modules {
            for (at, call) in script.match_indices("t(\"") {
                if !script[..at].ends_with(char::is_alphanumeric) {
                    used.push(script[at + call.len()..].split('"').next().unwrap());
                }
            }
        }
        let known = Catalogue::chinese().page;
        let missing = Vec::from_iter(used.iter().filter(|text| !known.contains_key(**text)));
        let unused = Vec::from_iter(known.keys().filter(|text| !used.contains(&text.as_str())));
        assert!(
            missing.is_empty() && unused.is_empty(),
            "missing {missing:#?}, unused {unused:#?}"
        );
    }
}

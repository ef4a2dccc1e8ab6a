//! The scenario file that a page shows and saves.

use std::path::{Path, PathBuf};

use anyhow::Context;
use retrial_scenario::Scenario;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::{lessons, scenarios};

/// The page would otherwise be a way to run any command.
pub(super) const NO_PROGRAMS: &str = "`retrial play` starts no real programs, servers or Apache Kafka. Use `retrial run FILE --html PAGE`";

/// A lesson is saved as a copy in the current directory, which then takes its place.
pub(super) struct EditedFile {
    given: PathBuf,
    pub saved: PathBuf,
}

/// The body of a request to save.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Save {
    /// The text that the page has last loaded or saved.
    before: String,
    text: String,
    /// The student's answer to a question.
    how: Option<How>,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum How {
    /// Replaces a valid file although the text has errors.
    WithErrors,
    /// Writes a new file beside it.
    AsCopy,
}

/// The result of a request to save.
#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "result")]
pub(super) enum SaveResult {
    Saved {
        name: PathBuf,
    },
    Copied {
        name: PathBuf,
    },
    /// Nothing was written, because the file has this other text by now.
    Changed {
        text: String,
    },
    /// Nothing was written, because a text with errors would replace one without.
    Broken,
}

impl EditedFile {
    pub(super) fn new(given: &Path) -> Self {
        let copy = lessons::find(given).map(|it| format!("{}{}", it.name, scenarios::SUFFIX));
        EditedFile { given: given.to_owned(), saved: copy.map_or(given.to_owned(), PathBuf::from) }
    }

    pub(super) fn current(&self) -> &Path {
        if self.saved.exists() { &self.saved } else { &self.given }
    }

    fn read(&self) -> anyhow::Result<String> {
        let text = String::from_utf8(scenarios::source(self.current())?);
        text.with_context(|| format!("{} is not UTF-8", self.current().display()))
    }

    /// Returns the text as the page has it. Browsers normalise line endings to LF.
    pub(super) fn text(&self) -> anyhow::Result<String> {
        Ok(self.read()?.replace("\r\n", "\n"))
    }

    /// Loads a text that the page has sent. Every trial comes from here. The error lists the problems.
    pub(super) fn load(&self, text: &str) -> Result<Scenario, Vec<Value>> {
        let (name, shown) = (scenarios::name(&self.saved), self.saved.display().to_string());
        let scenario =
            Scenario::load(&name, &shown, text, &[]).map_err(|problems| problems.to_json())?;
        match scenario.plan.needs_host() {
            true => Err(vec![json!({ "line": 1, "column": 1, "message": NO_PROGRAMS })]),
            false => Ok(scenario),
        }
    }

    /// Saves the text, unless that would lose a change on disk or a valid file.
    pub(super) fn save(&self, Save { before, text, how }: Save) -> anyhow::Result<SaveResult> {
        let is_there = self.current().exists() || lessons::find(self.current()).is_some();
        let on_disk = is_there.then(|| self.read()).transpose();
        let has_crlf = matches!(&on_disk, Ok(Some(now)) if now.contains("\r\n"));
        let write = |file: &Path| {
            scenarios::write(file, &text.replace('\n', if has_crlf { "\r\n" } else { "\n" }))
        };
        if how == Some(How::AsCopy) {
            let name = scenarios::name(&self.saved);
            let copy =
                |number| self.saved.with_file_name(format!("{name}-{number}{}", scenarios::SUFFIX));
            let name = (2..).map(copy).find(|it| !it.exists()).context("there is no free name")?;
            return write(&name).map(|()| SaveResult::Copied { name });
        }
        if let Some(now) = on_disk?.map(|now| now.replace("\r\n", "\n")) {
            if now != before && now != text {
                return Ok(SaveResult::Changed { text: now });
            }
            if how.is_none() && self.load(&text).is_err() && self.load(&now).is_ok() {
                return Ok(SaveResult::Broken);
            }
        }
        write(&self.saved).map(|()| SaveResult::Saved { name: self.saved.clone() })
    }
}

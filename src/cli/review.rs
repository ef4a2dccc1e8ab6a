//! `retrial review`: shows the patches that a check has offered, and writes the accepted ones into the contract.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, anyhow, bail};
use retrial_harness::report::Question;
use retrial_report::{Tone, count, fit, quoted};
use retrial_scenario::Scenario;
use serde::{Deserialize, Serialize};

use super::args::{Accepted, Review};
use super::results::{JSON, ROOT, Results};
use super::{exit::Exit, patch, scenarios, streams::Streams};

/// The file in the output directory of a check.
const PATCHES: &str = "patches.json";
const MAX_BYTES: u64 = 8 * Scenario::MAX_BYTES as u64;

/// The patches of a check that have not been accepted, and where they belong.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Pending {
    /// The scenario file, from the directory of the check.
    pub file: String,
    /// Its text, if it was discovered and has yet to be created.
    pub discovered: Option<String>,
    /// What a check of that file needs to require the same: ` --expect ordered`.
    pub flags: String,
    /// Each keeps its number when others are accepted.
    pub questions: BTreeMap<usize, Question>,
}

impl Pending {
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("its keys are texts and numbers") + "\n"
    }

    /// Returns the command that reviews them.
    pub fn save(&self, results: &Results) -> anyhow::Result<String> {
        let file = results.path(PATCHES)?;
        results.write(&file, &self.to_json())?;
        let directory = file.parent().expect("it is in a directory").display().to_string();
        Ok(format!("retrial review {}", quoted(&directory)))
    }

    fn read(directory: &Path) -> anyhow::Result<Pending> {
        let file = directory.join(PATCHES);
        if file.exists() {
            serde_json::from_slice(&retrial_scenario::read_whole(
                &file,
                MAX_BYTES,
                "the patches of a check",
            )?)
            .with_context(|| format!("{} is damaged, so run the check again", file.display()))
        } else if directory.join(JSON).exists() {
            Ok(Pending::default())
        } else {
            bail!("{} has no {JSON}: name the output directory of a check", directory.display())
        }
    }

    /// Returns the present text of the scenario.
    fn scenario(&self) -> anyhow::Result<String> {
        let file = Path::new(&self.file);
        match &self.discovered {
            Some(text) => {
                scenarios::check_new(file, "name another file with --write")?;
                Ok(text.clone())
            }
            None => {
                let bytes =
                    scenarios::source(file).context("run this in the directory of the check")?;
                String::from_utf8(bytes).with_context(|| format!("{} is not UTF-8", self.file))
            }
        }
    }

    /// Writes a patch into the scenario file. It is read again, since its owner may edit it during a review.
    fn accept(&mut self, number: usize) -> anyhow::Result<()> {
        let (Question { of, answer, .. }, text) = (&self.questions[&number], self.scenario()?);
        let scenario = Scenario::load("scenario", &self.file, &text, &[])
            .map_err(|problems| anyhow!("\n{problems}"))?;
        patch::apply(&text, &scenario.plan, of, answer)
            .and_then(|patched| scenarios::save(self.file.as_ref(), &patched))
            .with_context(|| format!("{}: cannot add `{answer}` to `contract.{of}`", self.file))?;
        self.discovered = None;
        self.questions.remove(&number);
        Ok(())
    }
}

pub(super) fn review(args: &Review, streams: &mut Streams) -> anyhow::Result<Exit> {
    let directory = args.directory.clone().or_else(last_results);
    let mut pending = directory.as_deref().map(Pending::read).transpose()?.unwrap_or_default();
    for accepted in &args.accept {
        if let Accepted::One(number) = accepted
            && !pending.questions.contains_key(number)
        {
            let all = Vec::from_iter(pending.questions.keys());
            bail!("--accept {number}: the pending patches are {all:?}");
        }
    }
    let Some(directory) = directory.filter(|_| !pending.questions.is_empty()) else {
        streams.print("No patch is pending.\n")?;
        return Ok(Exit::AsExpected);
    };
    if let Some(file) = &args.write {
        if pending.discovered.is_none() {
            bail!(
                "--write is for a check without a scenario. These patches are for {}",
                pending.file
            );
        }
        pending.file.clone_from(file);
    }
    // An obstacle should show before the first question.
    pending.scenario()?;
    let results = Results::at(&directory)?;
    results.path(PATCHES)?;
    let (file, offered) = (quoted(&pending.file).to_string(), pending.clone());
    let new =
        if offered.discovered.is_some() { ", a new file with what was discovered" } else { "" };
    streams.print(&format!("Accepted patches go into {file}{new}.\n"))?;
    for (&number, question) in &offered.questions {
        let [what, request, patch] = question.lines();
        let text = fit(&format!("\n{number}. {what}\n    {request}\n"), streams.layout().width);
        streams.print(&format!("{text}    {}\n", Tone::Good.paint(&patch)))?;
        let is_accepted = match &args.accept[..] {
            [] => prompt(streams)?,
            given => given.contains(&Accepted::All) || given.contains(&Accepted::One(number)),
        };
        if is_accepted {
            pending.accept(number)?;
            pending.save(&results)?;
        }
        streams.print(if is_accepted { "    accepted\n" } else { "    skipped\n" })?;
    }
    let (all, flags) = (offered.questions.len(), &offered.flags);
    let accepted = all - pending.questions.len();
    streams.print(&format!("\nAnswered {accepted} of {}.", count(all, "question")))?;
    streams.print(&match accepted {
        0 => " Without a terminal, pass --accept with their numbers, or with `all`.\n".to_owned(),
        _ => format!(" Commit {file}, and check it:\nretrial check {file}{flags}\n"),
    })?;
    Ok(Exit::AsExpected)
}

/// Asks whether to accept a patch. That weakens a contract, so an empty line and the end of the input skip it.
fn prompt(streams: &mut Streams) -> io::Result<bool> {
    loop {
        streams.print("    [a]ccept or [s]kip? ")?;
        streams.out.flush()?;
        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        match &*line.trim().to_lowercase() {
            "a" | "accept" => return Ok(true),
            "" | "s" | "skip" => return Ok(false),
            _ => {}
        }
    }
}

/// Returns the directory in the default place that has the newest report.
fn last_results() -> Option<PathBuf> {
    let all = fs::read_dir(ROOT).ok()?.flatten().map(|entry| entry.path()).chain([ROOT.into()]);
    let dated =
        all.filter_map(|path| Some((path.join(JSON).metadata().ok()?.modified().ok()?, path)));
    dated.max().map(|(_, directory)| directory)
}

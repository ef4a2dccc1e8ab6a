//! Runs each trial of the page in a process of its own. Nothing else could end a trial and its checks at any point.

use std::io::{Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Context;
use retrial_env::Lock;

use super::super::{exit::Exit, streams::Streams};
use super::file::EditedFile;
use super::views::{self, Trial};

/// The process of the newest request.
#[derive(Default)]
pub(super) struct Worker(Lock<Option<(u64, Child)>>);

impl Worker {
    /// Ends the trial of any earlier request, and returns the response to this one. Returns `None` if a later one has come.
    pub(super) fn run(&self, file: &Path, request: &Trial) -> anyhow::Result<Option<String>> {
        let (mut input, mut output, id) = {
            let mut current = self.0.lock();
            if current.as_ref().is_some_and(|(asked, _)| *asked > request.asked) {
                return Ok(None);
            }
            if let Some((_, mut earlier)) = current.take() {
                earlier.kill().and_then(|()| earlier.wait()).context("failed to end a run")?;
            }
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["play", "--worker", "--"]).arg(file);
            let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
            let (_, child) =
                current.insert((request.asked, child.context("failed to start a run")?));
            let pipes =
                child.stdin.take().zip(child.stdout.take()).context("a run has no pipes")?;
            (pipes.0, pipes.1, child.id())
        };
        let mut response = String::new();
        let written = input.write_all(&serde_json::to_vec(request)?);
        drop(input);
        let read = written.and_then(|()| output.read_to_string(&mut response));
        let Some((_, mut child)) = self.0.lock().take_if(|(_, child)| child.id() == id) else {
            return Ok(None);
        };
        let status = child.wait()?;
        anyhow::ensure!(
            status.success(),
            "the run has failed ({status}). The terminal may say why"
        );
        read.map(|_| Some(response)).context("failed to read the run")
    }
}

/// The main function of that process.
pub(super) fn respond(file: &EditedFile, streams: &mut Streams) -> anyhow::Result<Exit> {
    let request: Trial = serde_json::from_reader(std::io::stdin().lock())?;
    let language = views::language(file, request.chinese)?;
    streams.print(&views::run(file, &request, language.as_ref()).to_string())?;
    Ok(Exit::AsExpected)
}

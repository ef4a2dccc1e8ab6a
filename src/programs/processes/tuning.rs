//! Makes the starts of real programs cheaper: `run.tune-runtimes`.
//!
//! The programs of a plan's first serial run record what they load, and all later trials start with caches of that. A cache
//! changes the timing of a trial, so it must not matter what an earlier command has left. That holds because the first serial
//! run never has one, and because its records are all that the others depend on.

use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

use retrial_env::Lock;
use retrial_kernel::Program;
use retrial_plan::{Command, Plan};

use crate::{
    cache::{CacheError, mark_as_used},
    compile_caches,
    directories::TrialDirectories,
    java::{self, Layout},
};

/// How the programs of one trial start; cheap to clone.
#[derive(Clone, Default)]
pub struct Tuning {
    /// Those of the commands that start a JVM.
    layouts: BTreeMap<Command, Layout>,
    caches: StartCaches,
}

/// The class archives and compile caches of a plan's commands.
#[derive(Clone, Default)]
pub enum StartCaches {
    /// There are none.
    #[default]
    None,
    /// The trial is to record what they need. This has the latest start of each command.
    Wanted(Arc<Lock<BTreeMap<Command, Started>>>),
    /// They are ready.
    Made(Arc<BTreeMap<Command, Made>>),
}

/// A start of a program in the first serial run.
pub struct Started {
    program: Program,
    /// Its files, and so its compile caches, last as long as these.
    _directories: Arc<TrialDirectories>,
}

/// The caches of one command.
pub struct Made {
    started: Started,
    /// The entry in the user's cache with its class archive.
    archive: Option<PathBuf>,
}

impl Tuning {
    /// Prepares the programs of a plan, if it has `run.tune-runtimes`. It must not be called within a simulation.
    ///
    /// # Errors
    /// Fails if the user's cache cannot be written.
    pub fn new(plan: &Plan, caches: StartCaches) -> Result<Tuning, CacheError> {
        if plan.run.tune_runtimes != Some(true) {
            return Ok(Tuning::default());
        }
        if let StartCaches::Made(all) = &caches {
            all.values()
                .flat_map(|made| &made.archive)
                .try_for_each(|entry| mark_as_used(entry))?;
        }
        Ok(Tuning { layouts: java::layouts(plan)?, caches })
    }

    /// Changes a program under test that has this command.
    ///
    /// # Errors
    /// Fails if its machine's directory cannot be written.
    pub fn apply(
        &self,
        command: &Command,
        program: &mut Program,
        directories: &Arc<TrialDirectories>,
    ) -> io::Result<()> {
        let layout = self.layouts.get(command);
        layout.inspect(|layout| layout.apply(program));
        match &self.caches {
            StartCaches::None => {}
            StartCaches::Wanted(all) => {
                let started =
                    Started { program: program.clone(), _directories: Arc::clone(directories) };
                all.lock().insert(command.clone(), started);
                compile_caches::record(program)?;
                layout.inspect(|_| java::list_classes(program));
            }
            StartCaches::Made(all) => {
                if let Some(Made { started, archive }) = all.get(command) {
                    compile_caches::attach(program, &started.program);
                    archive.iter().for_each(|entry| java::attach_archive(program, entry));
                }
            }
        }
        layout.inspect(|_| java::add_options(program));
        Ok(())
    }
}

impl StartCaches {
    /// Returns those of a trial that is to record what they need.
    pub fn wanted() -> StartCaches {
        StartCaches::Wanted(Arc::default())
    }

    /// Makes the caches that were wanted, once that trial has ended.
    ///
    /// # Errors
    /// Fails if the user's cache cannot be written.
    pub fn finish(self) -> Result<StartCaches, CacheError> {
        let StartCaches::Wanted(all) = self else { return Ok(self) };
        let all = std::mem::take(&mut *all.lock()).into_iter().map(|(command, started)| {
            compile_caches::discard_unsafe(&started.program)?;
            Ok((command, Made { archive: java::dump_archive(&started.program)?, started }))
        });
        Ok(StartCaches::Made(Arc::new(all.collect::<Result<_, CacheError>>()?)))
    }
}

//! The journal of a hunt: a checkpoint from which it resumes, and which can be merged with those of other shards.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, bail, ensure};
use retrial_search::{Hunt, SearchSpace, Shard, Summary};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{scenarios, secrets};

/// The size limit of a journal, in bytes.
const MAX_BYTES: u64 = 64 << 20;

#[derive(Serialize, Deserialize)]
pub(super) struct HuntJournal {
    /// The version and a hash of this binary. A seed is only meaningful for one build.
    pub build: String,
    spaces: Vec<String>,
    /// The flags that determine which trials a seed produces.
    pub options: String,
    first_seed: u64,
    shards: Vec<String>,
    pub summary: Summary,
    #[serde(skip)]
    file: Option<PathBuf>,
}

impl HuntJournal {
    /// Loads this hunt's journal from the directory, or starts a new one.
    pub fn open(dir: Option<&Path>, options: String, hunt: &Hunt) -> anyhow::Result<HuntJournal> {
        let Shard { index, count } = hunt.shard;
        let mut journal = HuntJournal {
            build: build()?,
            spaces: hunt.spaces.iter().map(describe).collect(),
            options,
            first_seed: *hunt.seeds.start(),
            shards: vec![hunt.shard.to_string()],
            summary: Summary::default(),
            file: dir.map(|dir| dir.join(format!("hunt-{index}-of-{count}.json"))),
        };
        if let Some(dir) = dir {
            fs::create_dir_all(dir)
                .with_context(|| format!("failed to create {}", dir.display()))?;
        }
        if let Some(file) = journal.file.as_deref().filter(|file| file.exists()) {
            let earlier = HuntJournal::read(file)?;
            journal
                .check_same_hunt(&earlier, file)
                .context("choose another directory for --out")?;
            ensure!(
                hunt.has_seeds(earlier.summary.seeds),
                "{} has more seeds than --seeds",
                file.display()
            );
            journal.summary = earlier.summary;
        }
        Ok(journal)
    }

    fn read(file: &Path) -> anyhow::Result<HuntJournal> {
        let bytes = retrial_scenario::read_whole(file, MAX_BYTES, "a hunt journal")?;
        let wrong = || format!("{} is not a hunt journal", file.display());
        let journal: HuntJournal = serde_json::from_slice(&bytes).with_context(wrong)?;
        let is_whole = journal.summary.found.iter().all(|found| !found.seeds.is_empty());
        ensure!(is_whole, "{}: a finding has no seed", wrong());
        Ok(journal)
    }

    /// Fails if the other journal belongs to a different hunt, in which the same seed produces different trials.
    fn check_same_hunt(&self, other: &HuntJournal, file: &Path) -> anyhow::Result<()> {
        let [own, theirs] = [self, other].map(|it| {
            format!(
                "{} {} from seed {}, by {}",
                it.spaces.join(" "),
                it.options,
                it.first_seed,
                it.build
            )
        });
        ensure!(
            own == theirs,
            "{} belongs to another hunt:\n  {theirs}\ninstead of:\n  {own}",
            file.display()
        );
        Ok(())
    }

    /// Replaces the file atomically, so that a killed hunt leaves a complete journal.
    pub fn save(&self) -> anyhow::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        scenarios::write(file, &secrets::mask(&serde_json::to_string_pretty(self)?))
    }

    /// Merges the journals of one hunt. Fails unless every shard occurs exactly once.
    pub fn merged(files: &[PathBuf]) -> anyhow::Result<HuntJournal> {
        let mut sum = HuntJournal::read(&files[0])?;
        for file in &files[1..] {
            let other = HuntJournal::read(file)?;
            sum.check_same_hunt(&other, file)?;
            sum.shards.extend(other.shards);
            sum.summary.merge(other.summary);
        }
        let count = sum.shards.len() as u64;
        let whole: BTreeSet<String> =
            (0..count).map(|index| Shard { index, count }.to_string()).collect();
        if whole != sum.shards.iter().cloned().collect() {
            bail!(
                "each shard of the hunt is needed exactly once, but these are {}",
                sum.shards.join(", ")
            );
        }
        Ok(sum)
    }
}

/// Returns the name, plus a hash of the plan for a scenario file. The hash does not cover the files of its programs.
fn describe(target: &SearchSpace) -> String {
    match target.to_toml() {
        Some(plan) => format!("{} ({:016x})", target.name, xxh3_64(plan.as_bytes())),
        None => target.name.clone(),
    }
}

fn build() -> anyhow::Result<String> {
    let program = retrial_scenario::read_head(&std::env::current_exe()?, u64::MAX)?;
    let hash = xxh3_64(&program);
    Ok(format!("retrial {} ({hash:016x})", env!("CARGO_PKG_VERSION")))
}

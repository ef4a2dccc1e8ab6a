//! Takes from a trial what the judge reads, and saves it if `RETRIAL_RECORD` names a directory.
//! `benches/corpus/record.py` packs the files.

#![allow(clippy::disallowed_methods, reason = "no trial depends on these files")]

use std::{env, fs, path::Path};

use retrial_attribution::{Logs, Recording};
use retrial_history::History;
use retrial_model::Model;
use retrial_plan::{Expectation, Plan};
use retrial_verdicts::{Trial, Verdict};
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::planted::planted_ids;

pub(super) fn final_logs(history: &History) -> Logs {
    let (setup, model) = (&history.setup, &Model::of(history));
    let required = setup.groups.keys().flat_map(|name| {
        let main = setup.main_group(name);
        retrial_guarantees::required_records(model, name).map(move |record| (main, record))
    });
    let copies = |record: &_| model.stored.surviving(record).map(|copy| copy.place()).collect();
    Logs::new(history, copies, required)
}

pub(super) fn recording(history: &History, plan: &Plan) -> Recording {
    let transactions = Model::of(history).transactions;
    Recording::of(history, plan, |record| {
        let transaction = transactions.of_record(record)?;
        transactions.may_be_aborted(record).then_some(transaction.begun)
    })
}

/// Returns the name of the file, which depends only on its content.
fn save(kind: &str, content: impl FnOnce() -> Value) -> Option<String> {
    let directory = env::var_os("RETRIAL_RECORD")?;
    let text = content().to_string();
    let name = format!("{kind}-{:016x}.json", xxh3_64(text.as_bytes()));
    let written = fs::write(Path::new(&directory).join(&name), text);
    written.inspect_err(|error| tracing::error!(%error, "cannot write to RETRIAL_RECORD")).ok()?;
    Some(name)
}

/// Saves the serial runs of the groups and callers with these names.
pub(super) fn save_serial<'t>(
    plan: &Plan,
    names: &[String],
    runs: impl FnOnce() -> [&'t Trial; 3],
) -> Option<String> {
    save("serial", || {
        let runs = runs().map(|run| recording(&run.history, &run.plan));
        json!({
            "plan": plan.with_references(),
            "names": names,
            "planted": planted_ids(plan),
            "runs": runs,
        })
    })
}

/// Saves a trial, with the name of the file that has its serial runs.
pub(super) fn save_trial(trial: &Trial, serial: &str) {
    let Trial { plan, history, .. } = trial;
    let results = plan.expectations.iter().zip(&trial.expectation_results);
    let verdicts = results.filter_map(|(expectation, result)| {
        let Expectation::Guarantee { guarantee, of, output: None, .. } = expectation else {
            return None;
        };
        match result.verdict.as_ref()? {
            Verdict::Holds { .. } => Some((of, guarantee, true)),
            Verdict::Violated { .. } => Some((of, guarantee, false)),
            Verdict::Unknown { .. } => None,
        }
    });
    save("trial", || {
        json!({
            "serial": serial,
            "plan": plan.with_references(),
            "variant": trial.variant,
            "seed": trial.seed,
            "recording": recording(history, plan),
            "logs": final_logs(history),
            "verdicts": Vec::from_iter(verdicts),
        })
    });
}

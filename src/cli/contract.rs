//! `retrial check --write`: saves the proposed contracts in a scenario file.

use std::path::Path;

use retrial_check::{CheckError, Options, describe, expectations, propose};
use retrial_plan::{ContractPlan, Plan};
use retrial_report::{Tone, fit, quoted};
use retrial_scenario::{Scenario, contracts, with_contracts};
use similar::TextDiff;

use super::{exit::Exit, progress::LiveLine, scenarios, secrets, streams::Streams};

/// Writes a discovered scenario. If no contract can be proposed, the file is written without one, so that it can be completed.
pub(super) fn write(
    file: &Path,
    text: &str,
    gaps: &[String],
    plan: &Plan,
    options: &Options,
    streams: &mut Streams,
) -> anyhow::Result<Exit> {
    let proposed = proposal(plan, options, streams);
    let plan = proposed.as_ref().unwrap_or(plan);
    scenarios::save(file, &(with_contracts(text, plan) + &expectations(plan, options)))?;
    let width = streams.layout().width;
    let untested = plan.contract.values().flat_map(|contract| &contract.untested);
    for gap in gaps.iter().cloned().chain(untested.map(|(what, why)| format!("{what} ({why})"))) {
        streams.print(&fit(&format!("Left out: {gap}.\n"), width))?;
    }
    streams.print(&fit(&describe(plan), width))?;
    let name = quoted(&file.display().to_string());
    let flags = streams.consent.given.flags();
    let next = next_command(file, options, streams);
    match &proposed {
        Ok(plan) if plan.contract.is_empty() => streams.print(&format!("{next}\n"))?,
        Ok(plan) => streams.print(&format!(
            "{}\nRead that contract, commit {name}, and run:\n{next}\n",
            contracts(plan)
        ))?,
        Err(error) => {
            streams.eprint(&fit(
                &format!("warning: {name} has no contract yet, because {error}\n"),
                width,
            ))?;
            streams.print(&format!("retrial check --write {name}{flags}\n"))?;
        }
    }
    Ok(if matches!(proposed, Err(CheckError::Breach { .. })) {
        Exit::NotAsExpected
    } else {
        Exit::AsExpected
    })
}

/// Replaces the contracts of a scenario file, and prints the difference.
pub(super) fn update(
    file: &Path,
    plan: &Plan,
    options: &Options,
    streams: &mut Streams,
) -> anyhow::Result<Exit> {
    let proposed = proposal(plan, options, streams)?;
    let next = next_command(file, options, streams);
    let (old, new) = (contracts(plan), contracts(&proposed));
    if old == new {
        streams.print(&format!("The contract in {} is up to date.\n{next}\n", file.display()))?;
        return Ok(Exit::AsExpected);
    }
    let text = String::from_utf8(retrial_scenario::read_head(file, Scenario::MAX_BYTES as u64)?)?;
    scenarios::save(file, &with_contracts(&text, &proposed))?;
    for line in TextDiff::from_lines(&old, &new).unified_diff().to_string().lines() {
        let tone = match line.chars().next() {
            Some('-') => Tone::Bad,
            Some('+') => Tone::Good,
            _ => Tone::Dim,
        };
        streams.print(&(tone.paint(line) + "\n"))?;
    }
    streams.print(&format!(
        "\nUpdated the contract in {}. Review the change, commit it, and run:\n{next}\n",
        file.display()
    ))?;
    Ok(Exit::AsExpected)
}

/// Returns the command that checks a file. The flags that select faults are for that, since writing injects none.
fn next_command(file: &Path, options: &Options, streams: &Streams) -> String {
    let mut command = format!("retrial check {}", quoted(&file.display().to_string()));
    for (flag, faults) in [("only", &options.only), ("skip", &options.skip)] {
        command.extend(faults.iter().map(|fault| format!(" --{flag} {}", fault.id())));
    }
    command.extend(
        (options.pairs != super::args::PAIRS).then(|| format!(" --pairs {}", options.pairs)),
    );
    command.extend(options.fails_fast.then_some(" --fail-fast"));
    command + &streams.consent.given.flags()
}

fn proposal(plan: &Plan, options: &Options, streams: &mut Streams) -> Result<Plan, CheckError> {
    let mut line = LiveLine::new(streams);
    line.show(streams.err, || "making serial runs".to_owned());
    let proposed = propose(plan, options);
    line.finish();
    let mut plan = proposed?;
    plan.contract.values_mut().for_each(remove_secrets);
    Ok(plan)
}

/// Leaves each value with a secret to the serial run, and masks the secrets in names and reasons.
fn remove_secrets(contract: &mut ContractPlan) {
    contract
        .causes
        .iter_mut()
        .for_each(|cause| cause.first.retain(|_, value| secrets::mask(value) == *value));
    for value in contract.causes.iter_mut().flat_map(|cause| cause.content.values_mut()) {
        if secrets::mask(value) != *value {
            let varies = ["{*}", "{$", "{now", "{kept:"].iter().any(|mark| value.contains(mark));
            *value = if varies { "{*}" } else { "{serial}" }.to_owned();
        }
    }
    let uncaused = contract.background.values_mut().chain(contract.at_start.values_mut()).flatten();
    for value in uncaused.flat_map(|content| content.values_mut()) {
        if secrets::mask(value) != *value {
            "{*}".clone_into(value);
        }
    }
    let json = serde_json::to_string(contract).expect("a contract has only strings as keys");
    *contract = serde_json::from_str(&secrets::mask(&json)).expect("only strings have secrets");
}

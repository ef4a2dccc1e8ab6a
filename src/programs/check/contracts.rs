//! Gets the contracts of a plan: for a check, and for `--write` to save them.

use retrial_host::setup_of;
use retrial_plan::{ContractPlan, Plan, matches_pattern};

use crate::error::CheckError;
use crate::options::Options;
use crate::stage::{RECORDS, Serial, Stage, base_plan, capacity, paced};

/// Returns the plan with the contracts that its serial runs propose. A saved one is replaced, but what its owner has decided
/// stays: levels, masks, waivers and alternatives.
///
/// # Errors
/// Fails if a program cannot be judged, or is wrong even without faults.
pub fn propose(plan: &Plan, options: &Options) -> Result<Plan, CheckError> {
    let mut plan = with_outputs(plan, options)?;
    plan.run.paced = false;
    plan.contract.values_mut().for_each(|contract| contract.is_outdated = contract.is_saved());
    // It is made once and relied on for long, so it gets the most evidence.
    let (stage, fixed_input) = match in_rounds(&plan, options, Serial::Full) {
        Ok(stage) => (stage, false),
        Err(_) => (Stage::new(&plan, options), paced(&plan, Serial::Full).is_ok()),
    };
    stage.require_no_breach()?;
    for (name, setup) in &stage.setup.contracts {
        if let Some(reason) = &setup.problem {
            return Err(CheckError::unjudged(&plan, name, reason));
        }
        let contract = ContractPlan { fixed_input, ..setup.contract.clone() };
        plan.contract.insert(name.to_string(), contract);
    }
    Ok(plan)
}

/// Returns the stage whose input is sent in rounds. It may breach its contracts.
///
/// # Errors
/// Says why the input has to be sent as the scenario says.
pub(crate) fn in_rounds(
    plan: &Plan,
    options: &Options,
    serial: Serial,
) -> Result<Stage, &'static str> {
    let stage = Stage::new(&paced(plan, serial)?, options);
    if stage.require_no_breach().is_err() {
        return Ok(stage);
    } else if capacity(&stage.plan) > RECORDS && !stage.is_general() {
        return in_rounds(plan, options, Serial::Full);
    }
    stage.require_divisible()?;
    let has_unjudged = |stage: &Stage| stage.setup.contracts.values().any(|it| it.has_unjudged());
    if has_unjudged(&stage) && !has_unjudged(&Stage::new(plan, options)) {
        return Err("an output cannot be judged for more records");
    }
    Ok(stage)
}

/// Says what full serial runs show that the brief ones of a stage do not; `None` if they give the same contracts.
pub(crate) fn difference_of_full_runs(stage: &Stage, options: &Options) -> Option<String> {
    let full = match paced(&stage.plan, Serial::Full) {
        Ok(plan) => Stage::new(&plan, options),
        Err(why) => return Some(why.to_owned()),
    };
    let mut contracts = full.setup.contracts.iter();
    let difference = contracts.find_map(|(name, setup)| {
        let brief = &stage.setup.contracts.get(name)?.contract;
        if let Some(problem) = &setup.problem {
            return Some(format!(
                "{name} cannot be judged, because {}",
                problem.trim_end_matches('.')
            ));
        }
        let [old, new] =
            [brief, &setup.contract].map(|own| toml::to_string(own).unwrap_or_default());
        let first_absent = |text: &str, other: &str| {
            text.lines().find(|line| other.lines().all(|own| own != *line)).map(str::to_owned)
        };
        (*brief != setup.contract).then(|| {
            match (first_absent(&new, &old), first_absent(&old, &new)) {
                (Some(line), _) => format!("the contract of {name} gets `{line}`"),
                (_, Some(line)) => format!("the contract of {name} loses `{line}`"),
                _ => format!("the contract of {name} gets another number of outputs"),
            }
        })
    });
    difference.or_else(|| {
        (!full.is_general()).then(|| "what a record owes depends on its number".to_owned())
    })
}

/// Gives each program a contract, since hand-written effects are only entries of one. Then adds the levels of the command line.
/// Each goes to the contracts that have such an output or, if none has, to all of them, which then report it.
pub(crate) fn with_outputs(plan: &Plan, options: &Options) -> Result<Plan, CheckError> {
    let mut changed = plan.clone();
    let groups =
        plan.groups.iter().filter(|(_, group)| group.is_program() && !group.effect.is_empty());
    let callers = plan
        .callers
        .iter()
        .filter(|(_, caller)| caller.response_id.is_none() && !caller.effect.is_empty());
    for name in groups.map(|(name, _)| name).chain(callers.map(|(name, _)| name)) {
        let contract = changed.contract.entry(name.clone()).or_default();
        // A proposal has ids of its own.
        if contract.has_only_ids() {
            *contract = ContractPlan::default();
        }
    }
    let plan = &changed.clone();
    let all = plan.groups.keys().chain(plan.callers.keys());
    let names: Vec<_> = all.filter(|name| plan.has_contract(name)).collect();
    for (pattern, level) in &options.outputs {
        if let ([], Some(level)) = (&names[..], *level) {
            return Err(CheckError::NoContract { pattern: pattern.clone(), level });
        }
        let setup = (names.len() > 1).then(|| setup_of(&base_plan(plan, &[])));
        let has_it = |name: &str| {
            let contract = setup.as_ref().and_then(|setup| setup.contracts.get(name));
            contract
                .is_some_and(|it| it.outputs.iter().any(|it| matches_pattern(pattern, &it.name)))
        };
        let is_known = names.iter().any(|name| has_it(name));
        for name in names.iter().filter(|name| !is_known || has_it(name)) {
            changed.contract.entry(name.to_string()).or_default().set_level(pattern, *level);
        }
    }
    Ok(changed)
}

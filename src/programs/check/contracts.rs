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

/// True if full serial runs give the contracts that a stage has from brief ones.
pub(crate) fn is_confirmed(stage: &Stage, options: &Options) -> bool {
    paced(&stage.plan, Serial::Full).is_ok_and(|plan| {
        let full = Stage::new(&plan, options);
        let contracts = |stage: &Stage| {
            Vec::from_iter(stage.setup.contracts.values().map(|setup| setup.contract.clone()))
        };
        full.is_general() && contracts(&full) == contracts(stage)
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

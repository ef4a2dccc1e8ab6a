//! The standard trial: the workload of the `speed` benchmark, and one of the stored digests.

use std::sync::Arc;

use retrial_plan::Plan;
use retrial_scenario::Scenario;

pub fn plan() -> Arc<Plan> {
    let text = include_str!("standard.scenario.toml");
    let scenario = Scenario::load("standard", "sims/standard.scenario.toml", text, &[]);
    scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan
}

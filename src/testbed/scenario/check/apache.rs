//! Checks a plan that shall run on Apache Kafka itself.

use retrial_plan::{Part, Plan};

use super::{settings::Given, spot::Spot};
use crate::problem::Findings;

/// Reports all that such brokers cannot do or do not show. `given` has their settings.
pub(super) fn obstacles(plan: &Plan, given: &Given, top: Spot<'_>, found: &mut Findings) {
    for obstacle in plan.obstacles() {
        let place = match &obstacle.part {
            Part::Step(index) => {
                let step = top.list("step").nth(*index).unwrap_or(top);
                step.inner("trigger").only().value("when")
            }
            Part::Start(table, name) => top.inner(table).inner(name).value("start"),
            Part::Setting(name) => given.place_near(name),
        };
        found.add(place, obstacle.to_string()).help("change it, or run the file without --kafka");
    }
}

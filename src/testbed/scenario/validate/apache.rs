//! Additional checks for a plan that runs on Apache Kafka.

use retrial_plan::{Part, Plan};

use super::{cursor::Cursor, settings::CheckedSettings};
use crate::problem::Findings;

/// Reports everything that Apache Kafka cannot do or does not expose. `given` holds the broker settings.
pub(super) fn obstacles(
    plan: &Plan,
    given: &CheckedSettings,
    top: Cursor<'_>,
    found: &mut Findings,
) {
    for obstacle in plan.obstacles() {
        let place = match &obstacle.part {
            Part::Step(index) => {
                let step = top.list("step").nth(*index).unwrap_or(top);
                step.inner("trigger").only().value("when")
            }
            Part::Start(table, name) => top.inner(table).inner(name).value("start"),
            Part::Setting(name) => given.place_near(name),
        };
        found
            .add(place, obstacle.to_string())
            .help("change it, or run the file on Retrial's own brokers");
    }
}

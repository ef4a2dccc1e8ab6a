//! Checks the producers of group members, and the keys that have an effect only with transactions.

use retrial_config::{ProducerConfig, Side};
use retrial_plan::{App, EffectKind, GroupPlan, LoopStep, ProducerPlan, Subject, TextTemplate};

use super::clients::{CLIENT_ID, Clients, check_template};
use super::cursor::{Cursor, within};
use super::settings::{self, CheckedSettings};
use crate::problem::Findings;

const ID: &str = "transactional.id";
/// The same limit as for a producer's record count.
const MAX_RECORDS: i64 = 1_000_000;

/// Checks the keys that divide a producer's records into transactions.
pub(super) fn of_producer(
    plan: &ProducerPlan,
    given: &CheckedSettings,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let records = i64::try_from(plan.app.records_per_transaction).unwrap_or(i64::MAX);
    within("records-per-transaction", records, 1..=MAX_RECORDS, at, found);
    if let Some(every) = plan.app.abort_every {
        let every = i64::try_from(every).unwrap_or(i64::MAX);
        within("abort-every", every, 1..=MAX_RECORDS, at, found);
    }
    for key in ["records-per-transaction", "abort-every"] {
        if at.is_explicit(key) && given.place_of(ID).is_none() {
            let message = format!("`{key}` has no effect: the producer has no {ID}");
            found.add(at.entry(key), message).help(format!("add config.{ID}, or remove it"));
        }
    }
}

/// True if the consumer's application needs a producer.
fn produces(app: &App) -> bool {
    app.effect == EffectKind::Produce || app.steps.iter().any(|step| step.is_transactional())
}

/// Checks that a reader's application does not need a producer.
pub(super) fn of_reader(app: &App, at: Cursor<'_>, found: &mut Findings) {
    if produces(app) {
        let message = "a reader has no producer";
        found.add(at.header, message).help("only the members of a group can have one");
    }
}

impl Clients<'_> {
    /// Checks the producer of a group's members, and that the loop uses it.
    pub(super) fn members_producer(
        &self,
        name: &str,
        plan: &GroupPlan,
        at: Cursor<'_>,
        found: &mut Findings,
    ) {
        let produces = produces(&plan.app);
        let Some(producer) = &plan.producer else {
            if produces {
                let message = format!("the members of {name} have no producer");
                let help = format!("add [groups.{name}.producer] with a `topic`");
                found.add(at.inner("app").header, message).help(help);
            }
            return;
        };
        let at_producer = at.inner("producer");
        let place = at_producer.value("topic");
        self.references.check(&producer.topic, place, &[Subject::Topic], found);
        let config = at_producer.inner("config");
        for entry in &config.table.entries {
            if let Some(text) = config.table.text(&entry.key) {
                let text = if entry.key == ID { text.replace("{start}", "") } else { text.into() };
                check_template(&TextTemplate(text), entry.place(), found);
            }
        }
        let mut given =
            settings::of_client(config, Side::Producer, plan.client, self.ignored, found);
        given.reserve("client.id", name, CLIENT_ID, found);
        given.view(ProducerConfig::from_settings, found);
        let begins = plan.app.steps.contains(&LoopStep::BeginTransaction);
        let place = at.inner("app").value("loop");
        let (message, help) = match given.place_of(ID) {
            _ if !produces => {
                ("the loop does not use this producer", "set app.effect = \"produce\"")
            }
            None if begins => ("transactions need a transactional.id", "add it to producer.config"),
            Some(_) if !begins => (
                "a producer with a transactional.id can send only inside a transaction",
                "add \"begin-transaction\" and \"commit-transaction\" to the loop",
            ),
            _ => return,
        };
        found.add(place, message).help(help);
    }
}

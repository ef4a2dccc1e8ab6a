//! What a scenario may do outside of the simulation. Only the command line can allow it, never a file or a trace, which
//! may come from anybody.

use std::{path::Path, sync::Arc};

use anyhow::bail;
use retrial_plan::Plan;
use retrial_scenario::{Scenario, Variables, to_toml};

use super::args::{self, Args, Subcommands};
use super::{secrets, variables::Given};

/// The permissions that the command line gives.
#[derive(Clone, Debug, Default)]
pub(super) struct Consent {
    /// The name of the subcommand.
    command: String,
    /// Services may connect to real servers. `None` if the command never lets them.
    real_services: Option<bool>,
    /// The release of Apache Kafka that may be used. Its jars run unconfined while it is prepared.
    kafka: Option<String>,
    /// The only variables that a scenario can get from its user.
    pub given: Given,
}

impl Consent {
    pub(super) fn of(command: &str, args: &Args, given: Given) -> Consent {
        let kafka = match &args.subcommand {
            Subcommands::Run(run) => run.kafka.clone(),
            Subcommands::Replay(replay) => replay.kafka.clone(),
            Subcommands::Check(check) => check.kafka.clone(),
            Subcommands::Hunt(hunt) => hunt.kafka.clone(),
            Subcommands::Shrink(shrink) => shrink.kafka.clone(),
            Subcommands::Compare(compare) => Some(compare.kafka.clone()),
            _ => None,
        };
        let real_services = match &args.subcommand {
            Subcommands::Run(run) => Some(run.network.real_services),
            Subcommands::Hunt(hunt) => Some(hunt.network.real_services),
            Subcommands::Replay(replay) => Some(replay.network.real_services),
            Subcommands::Compare(compare) => Some(compare.network.real_services),
            Subcommands::Book(book) => Some(book.network.real_services),
            _ => None,
        };
        Consent { command: command.to_owned(), real_services, kafka, given }
    }

    /// Makes a plan ready to run: checks its permissions, and gives it the values of its variables.
    pub(super) fn admit(&self, plan: &mut Arc<Plan>) -> anyhow::Result<()> {
        self.check(plan)?;
        if plan.has_programs() {
            let mut variables = Variables::new(&self.given.values);
            variables.resolve(Arc::make_mut(plan)).map_err(anyhow::Error::msg)?;
            // A trace has to repeat.
            if self.command != "replay" {
                variables.pass_to_programs(&self.given.in_force(), Arc::make_mut(plan));
            }
            if variables.used().next().is_some() {
                secrets::add(
                    variables.used(),
                    &format!("{} {} {}", plan.name, plan.folder, to_toml(plan)),
                );
            }
        }
        Ok(())
    }

    /// Fails if `--env` or `--kafka` has an effect on none of these admitted plans.
    pub(super) fn require_effect<'p>(
        &self,
        plans: impl IntoIterator<Item = &'p Arc<Plan>>,
    ) -> anyhow::Result<()> {
        let plans = Vec::from_iter(plans);
        for name in &self.given.in_force() {
            if !plans.iter().any(|plan| Variables::is_used(name, plan)) {
                let why = match &*self.command {
                    "replay" => "the trace does not refer to that variable",
                    _ => "no producer and no group is a real program",
                };
                bail!("--env {name} has no effect, because {why}");
            }
        }
        // The other commands select the release, and these only allow it.
        let only_allows = ["check", "shrink", "replay"].contains(&&*self.command);
        if let Some(release) = self.kafka.as_ref().filter(|_| only_allows)
            && plans.iter().all(|plan| plan.run.apache_kafka != self.kafka)
        {
            bail!(
                "--kafka {release} has no effect, because it only allows a scenario whose `run.apache-kafka` names that release\n  \
                 = help: leave it out, or set that key"
            );
        }
        Ok(())
    }

    /// Fails if the plan needs a permission that was not given, or something that this host lacks.
    fn check(&self, plan: &Plan) -> anyhow::Result<()> {
        let name = &plan.name;
        for (service, settings) in plan.services.iter().filter(|_| self.real_services != Some(true))
        {
            if let Some(server) = &settings.real {
                let help = match self.real_services {
                    Some(_) => "if you trust it, pass --real-services",
                    None => {
                        "this command needs a deterministic trial. Use `retrial run --real-services`"
                    }
                };
                bail!(
                    "{name} sets `services.{service}.real`, so its programs would reach the real server at {server}\n  \
                     = help: {help}"
                );
            }
        }
        // A version names Apache's own artefacts. A directory may hold any code.
        if let Some(release) = &plan.run.apache_kafka
            && (Path::new(release).is_dir() || !is_version(release))
            && self.kafka.as_ref() != Some(release)
        {
            bail!(
                "{name} sets `run.apache-kafka` to {release}, whose jars would run unconfined\n  \
                 = help: if you trust them, {}",
                self.remedy(release)
            );
        }
        if plan.has_programs() || plan.run.apache_kafka.is_some() {
            super::programs::check_host()?;
        }
        Ok(())
    }

    /// Says how to allow a release of Apache Kafka. Not every command has the flag.
    fn remedy(&self, release: &str) -> String {
        let all = args::command();
        let own = all.find_subcommand(&self.command);
        if own.is_some_and(|it| it.get_arguments().any(|it| it.get_long() == Some("kafka"))) {
            format!("pass --kafka {release}")
        } else {
            format!("use `retrial run --kafka {release}`. `retrial {}` cannot run it", self.command)
        }
    }

    /// True if the command line asks for Apache Kafka's own brokers.
    pub(super) fn simulates_apache_kafka(&self) -> bool {
        self.kafka.is_some()
    }

    /// Admits a scenario and all of its variants.
    pub(super) fn admit_all(&self, scenario: &mut Scenario) -> anyhow::Result<()> {
        self.admit(&mut scenario.plan)?;
        scenario.variants.iter_mut().try_for_each(|variant| self.admit(&mut variant.plan))
    }
}

fn is_version(release: &str) -> bool {
    release.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-".contains(letter))
}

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
    /// Programs may run as ordinary processes or containers, which nothing confines.
    real_time: bool,
    /// Services may connect to real servers.
    real_services: bool,
    /// The release of Apache Kafka that may be used. Its jars run unconfined while it is prepared.
    kafka: Option<String>,
    /// The only variables that a scenario can get from its user.
    pub given: Given,
}

impl Consent {
    pub(super) fn of(command: &str, args: &Args, given: Given) -> Consent {
        let (real_time, kafka) = match &args.subcommand {
            Subcommands::Run(run) => (run.real_time, run.kafka.clone()),
            Subcommands::Replay(replay) => (replay.real_time, replay.kafka.clone()),
            Subcommands::Play(play) => (play.real_time, None),
            Subcommands::Check(check) => (false, check.kafka.clone()),
            Subcommands::Hunt(hunt) => (false, hunt.kafka.clone()),
            Subcommands::Shrink(shrink) => (false, shrink.failing.kafka.clone()),
            Subcommands::Forks(forks) => (false, forks.failing.kafka.clone()),
            Subcommands::Compare(compare) => (false, Some(compare.kafka.clone())),
            _ => (false, None),
        };
        Consent {
            command: command.to_owned(),
            real_time,
            real_services: real_time || args.real_services,
            kafka,
            given,
        }
    }

    /// Makes a plan ready to run: checks its permissions, and gives it the values of its variables.
    pub(super) fn admit(&self, plan: &mut Arc<Plan>) -> anyhow::Result<()> {
        self.check(plan)?;
        if plan.has_programs() {
            let mut variables = Variables::new(&self.given.values);
            variables.resolve(Arc::make_mut(plan)).map_err(anyhow::Error::msg)?;
            if !variables.used.is_empty() {
                secrets::add(
                    &variables.used,
                    &format!("{} {} {}", plan.name, plan.folder, to_toml(plan)),
                );
            }
        }
        Ok(())
    }

    /// Returns a warning for each `--env` that has no effect on these admitted plans.
    pub(super) fn unused(&self, plans: &[&Plan]) -> String {
        let resolved = || plans.iter().flat_map(|it| &it.resolved);
        let unused = self
            .given
            .of_env
            .iter()
            .filter(|name| !resolved().any(|it| it.written.contains(&format!(":{name}}}"))));
        unused
            .map(|it| {
                format!("warning: --env {it} has no effect: the scenario has no ${{env:{it}}}\n")
            })
            .collect()
    }

    /// Fails if the plan needs a permission that was not given, or something that this host lacks.
    fn check(&self, plan: &Plan) -> anyhow::Result<()> {
        let name = &plan.name;
        if plan.run.real_time && !self.real_time {
            bail!(
                "{name} sets `run.real-time`, so its programs would run unconfined, with all of your rights\n  \
                 = help: if you trust it, {}",
                self.remedy("real-time", "")
            );
        }
        for (service, settings) in plan.services.iter().filter(|_| !self.real_services) {
            if let Some(server) = &settings.real {
                bail!(
                    "{name} sets `services.{service}.real`, so its programs would reach the real server at {server}\n  \
                     = help: if you trust it, pass --real-services"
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
                self.remedy("kafka", &format!(" {release}"))
            );
        }
        if !plan.run.real_time && (plan.has_programs() || plan.run.apache_kafka.is_some()) {
            retrial_trial::check_host()?;
        }
        Ok(())
    }

    /// Says how to give a permission. `run` has the flags of all.
    fn remedy(&self, flag: &str, value: &str) -> String {
        let all = args::command();
        let own = all.find_subcommand(&self.command);
        if own.is_some_and(|it| it.get_arguments().any(|it| it.get_long() == Some(flag))) {
            format!("pass --{flag}{value}")
        } else {
            format!("use `retrial run --{flag}{value}`. `retrial {}` cannot run it", self.command)
        }
    }

    /// True if the command line asks for Apache Kafka's own brokers in virtual time.
    pub(super) fn simulates_apache_kafka(&self) -> bool {
        self.kafka.is_some() && !self.real_time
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

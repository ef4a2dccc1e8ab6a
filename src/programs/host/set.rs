//! Installs the real programs of a plan on their machines.

use std::{sync::Arc, time::Duration};

use retrial_env::Lock;
use retrial_machines::{Program, bootstrap};
use retrial_plan::{Command, Environment, ServerPlan, Span};
use retrial_processes::{CommandOutput, run_command, with_host_names};
use retrial_sinks::{Context, Sinks};

use crate::machine::{ProgramObservers, RealProgram, Role, Shared};
use crate::{disk::is_disk_at_risk, error::InstallError, probe::Probes, security::Security};

/// The delay before a server that has failed is restarted.
const SERVER_RESTART: Span = Span::from_millis(1_000);

/// The real programs of a trial.
pub struct Programs {
    pub(crate) context: Arc<Shared>,
}

impl Drop for Programs {
    fn drop(&mut self) {
        self.context.watches.clear();
    }
}

impl Programs {
    /// Returns an empty set.
    ///
    /// # Errors
    /// Fails if the certificates cannot be made.
    pub fn new(trial: &Context, sinks: &Sinks, probes: &Probes) -> Result<Self, InstallError> {
        let plan = &trial.plan;
        let context = Arc::new(Shared {
            trial: trial.clone(),
            sinks: sinks.clone(),
            brokers: bootstrap(plan),
            watches: ProgramObservers::default(),
            probes: probes.clone(),
            exchanges: Arc::default(),
            security: Arc::new(Security::new(plan).map_err(InstallError::Certificate)?),
        });
        if plan.has_programs() {
            trial.machines.recorder.watch(Arc::new(context.watches.clone()));
        }
        Ok(Programs { context })
    }

    /// Installs every real producer and group member of the plan on its machine, without starting it.
    ///
    /// # Errors
    /// Fails if the certificates or the thread-switching agent cannot be made.
    pub fn add(trial: &Context, sinks: &Sinks, probes: &Probes) -> Result<Self, InstallError> {
        let (plan, programs) = (&trial.plan, Programs::new(trial, sinks, probes)?);
        for (name, producer) in &plan.producers {
            let Some(command) = &producer.program else { continue };
            programs.install_client(RealProgram {
                restart_after: producer.app.restart_after,
                has_unique_records: producer.unique,
                ..programs.program(name, command, &producer.env)
            })?;
        }
        for (name, group) in &plan.groups {
            let Some(command) = &group.program else { continue };
            for (index, member) in group.members.iter().enumerate() {
                programs.install_client(RealProgram {
                    index: index + 1,
                    role: Role::Member(name.as_str().into()),
                    has_unique_records: group.unique,
                    restart_after: group.app.restart_after,
                    ..programs.program(member, command, &group.env)
                })?;
            }
        }
        Ok(programs)
    }

    /// Returns the program of a server, which still has to be installed.
    pub(crate) fn server(
        &self,
        name: &str,
        command: &Command,
        plan: &ServerPlan,
    ) -> Arc<RealProgram> {
        Arc::new(RealProgram {
            role: Role::Server { has_kind: plan.kind.is_some() },
            restart_after: Some(SERVER_RESTART),
            ..self.program(name, command, &plan.env)
        })
    }

    /// Runs a command on a new machine of this name, as a client would, for at most `limit` in virtual time.
    ///
    /// # Errors
    /// As [`run_command`], or if the machine's directories cannot be created.
    pub(crate) async fn run_command(
        &self,
        node: &str,
        command: &Command,
        limit: Duration,
    ) -> Result<CommandOutput, String> {
        let real = self.program(node, command, &Environment::new());
        let context = Arc::clone(&self.context);
        let adapt = move |env| with_host_names(env, &context.trial.plan, &context.trial.machines);
        run_command(&self.context.trial.machines.world, real.prepare()?, real.hosts(), limit, adapt)
            .await
    }

    /// Tells the sinks that the trial has ended.
    pub fn finish(&self) {
        self.context.watches.finish();
    }

    /// Adds the machine of a real program, which runs `program` at each start.
    ///
    /// # Errors
    /// Fails if the thread-switching agent cannot be built.
    pub(crate) fn install(&self, real: &RealProgram, program: Program) -> Result<(), InstallError> {
        real.current_version()?;
        let Context { plan, machines, .. } = &self.context.trial;
        machines.add(real.node.clone(), program);
        if is_disk_at_risk(plan, &real.node) {
            retrial_processes::mount_disk(machines, &real.node, None);
        }
        machines.set_grace_period(&real.node, plan.grace_period(&real.node));
        Ok(())
    }

    fn install_client(&self, real: RealProgram) -> Result<(), InstallError> {
        let real = Arc::new(real);
        let shared = Arc::clone(&real);
        self.install(
            &real,
            Arc::new(move |env, start| Box::pin(Arc::clone(&shared).run(env, start))),
        )
    }

    fn program(&self, node: &str, command: &Command, environment: &Environment) -> RealProgram {
        RealProgram {
            context: Arc::clone(&self.context),
            node: node.into(),
            command: command.clone(),
            index: 1,
            environment: environment.clone(),
            role: Role::Producer,
            has_unique_records: false,
            restart_after: None,
            failures: Lock::new(0),
        }
    }
}
